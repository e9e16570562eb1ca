using System.Net.Http.Headers;
using System.Net.Security;
using System.Text;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Client.Configuration;
using Trireme.Primitives;

namespace Trireme.Client.Transport;

/// <summary>Connections to the servers under the newest credentials: files are looked at every few seconds, and a replaced one starts a new generation of connections.</summary>
/// <remarks>Requests under way, watches too, finish on the connections they began on, and so does one that was just about to be sent.</remarks>
internal sealed class ConnectionPool : IDisposable
{
    private static readonly TimeSpan s_recheck = TimeSpan.FromSeconds(5);

    // A peer that vanished without closing (power cut, partition, SIGSTOP) is given up after delay + timeout.
    private static readonly TimeSpan s_pingDelay = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_pingTimeout = TimeSpan.FromSeconds(3);

    // The machine's own balancer closes connections to a server that fails. Frequent pings would only keep three
    // processes awake, and replace every connection just when the machine is overloaded.
    private static readonly TimeSpan s_balancedPingInterval = TimeSpan.FromSeconds(30);

    // A request that took the old connections before they were replaced has long been sent by then.
    private static readonly TimeSpan s_farewell = TimeSpan.FromMinutes(1);

    private readonly ApiClientOptions _options;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly CancellationTokenSource _disposed = new();
    private readonly Lock _lock = new();

    // When new connections are silent too, the servers are overloaded, and more TLS handshakes would keep them so.
    private readonly RateLimiter _replacements;

    // Guarded by _lock.
    private HttpMessageInvoker _invoker;
    private (DateTime Authority, DateTime Certificate, DateTime Key, DateTime Token) _versions;
    private AuthenticationHeaderValue? _authorization;
    private long _checkedAt;

    public ConnectionPool(ApiClientOptions options, TimeProvider time, ILogger logger)
    {
        _options = options;
        _time = time;
        _logger = logger;
        _replacements = new RateLimiter(ratePerSecond: 0.1, burst: 3, time);
        _versions = Versions();
        _authorization = ReadToken();
        _invoker = Open();
        _checkedAt = time.GetTimestamp();
    }

    /// <summary>Connections and the Authorization header (null with none) for the next request.</summary>
    public (HttpMessageInvoker Invoker, AuthenticationHeaderValue? Authorization) Get()
    {
        lock (_lock)
        {
            if (_time.GetElapsedTime(_checkedAt) >= s_recheck)
            {
                _checkedAt = _time.GetTimestamp();
                Reload();
            }

            return (_invoker, _authorization);
        }
    }

    /// <summary>Checks the credential files now.</summary>
    public void Refresh()
    {
        lock (_lock)
        {
            Reload();
        }
    }

    /// <summary>Opens new connections in place of those on which an answer did not come; those of another generation stay.</summary>
    public void Replace(HttpMessageInvoker silent)
    {
        lock (_lock)
        {
            if (_disposed.IsCancellationRequested || !ReferenceEquals(_invoker, silent) || !_replacements.TryAcquire())
            {
                return;
            }

            try
            {
                Renew();
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                _logger.LogWarning(e, "Client credentials could not be read, keeping the existing connections");
            }
        }
    }

    public void Dispose()
    {
        _disposed.Cancel();
        lock (_lock)
        {
            _invoker.Dispose();
            _disposed.Dispose();
        }
    }

    /// <summary>After how much silence a connection is pinged, and how long the answer may take.</summary>
    internal static (TimeSpan Delay, TimeSpan Timeout) PingsOf(ApiClientOptions options) => options switch
    {
        { Pings: false } => (Timeout.InfiniteTimeSpan, s_pingTimeout),
        _ when IsBalanced(options) => (s_balancedPingInterval, s_balancedPingInterval),
        _ => (s_pingDelay, s_pingTimeout),
    };

    /// <summary>How long connecting may take, with the TLS handshake.</summary>
    internal static TimeSpan ConnectTimeoutOf(ApiClientOptions options) => options switch
    {
        { ConnectTimeout: { } chosen } => chosen,

        // A starved server would keep working on handshakes that their clients have given up.
        _ when IsBalanced(options) => PeerConnection.ProcessTimeout,
        { Proxy: not null } => TimeSpan.FromSeconds(10),
        { Servers.Count: > 1 } => TimeSpan.FromSeconds(1),
        _ => TimeSpan.FromSeconds(3),
    };

    private static bool IsBalanced(ApiClientOptions options) => options.Servers is [{ IsLoopback: true, Port: Ports.Balancer }];

    /// <summary>The caller holds the lock.</summary>
    private void Renew()
    {
        var old = _invoker;
        _invoker = Open();
        _ = RetireAsync(old);
    }

    private async Task RetireAsync(HttpMessageInvoker old)
    {
        await Task.Delay(s_farewell, _time, _disposed.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        old.Dispose();
    }

    private void Reload()
    {
        try
        {
            var versions = Versions();
            if (versions == _versions)
            {
                return;
            }

            _authorization = ReadToken();
            if ((versions.Authority, versions.Certificate, versions.Key) != (_versions.Authority, _versions.Certificate, _versions.Key))
            {
                Renew();
                _logger.LogInformation("Client credentials were replaced, new connections use them");
            }

            _versions = versions;
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            // Half-written files: certificate and key are replaced one after the other. The next check sees both.
            _logger.LogWarning(e, "Client credentials could not be read, keeping the previous ones");
        }
    }

    private (DateTime Authority, DateTime Certificate, DateTime Key, DateTime Token) Versions() => (
        _options.CertificateAuthority?.Version ?? default,
        _options.ClientCertificate?.Version ?? default,
        _options.ClientKey?.Version ?? default,
        _options.TokenFile is { } file ? File.GetLastWriteTimeUtc(file) : default);

    private AuthenticationHeaderValue? ReadToken()
    {
        var token = _options.TokenFile is { } file ? File.ReadAllText(file).Trim() : _options.Token;
        var basic = _options.BasicCredentials is { } credentials ? new AuthenticationHeaderValue("Basic", credentials) : null;
        return string.IsNullOrEmpty(token) ? basic : new AuthenticationHeaderValue("Bearer", token);
    }

    private HttpMessageInvoker Open()
    {
        if (_options.Connections is { } connections)
        {
            return new HttpMessageInvoker(connections());
        }

        var tls = new SslClientAuthenticationOptions();
        if (_options.InsecureSkipTlsVerify)
        {
            tls.CertificateChainPolicy = OfflineChain.TrustingNone();
#pragma warning disable CA5359 // asked for by the user's kubeconfig
            tls.RemoteCertificateValidationCallback = static (_, _, _, _) => true;
#pragma warning restore CA5359
        }
        else if (_options.CertificateAuthority is { } authority)
        {
            tls.CertificateChainPolicy = OfflineChain.Trusting(authority.ReadCertificates());
        }

        if (_options.ClientCertificate is { } certificate)
        {
            tls.ClientCertificateContext = SslStreamCertificateContext.Create(certificate.ReadPair(_options.ClientKey ?? certificate), null, offline: true);
        }

        var (pingDelay, pingTimeout) = PingsOf(_options);
        return new HttpMessageInvoker(new SocketsHttpHandler
        {
            UseProxy = _options.Proxy is not null,
            Proxy = _options.Proxy,
            RequestHeaderEncodingSelector = _options.Impersonation.Count > 0 ? static (_, _) => Encoding.UTF8 : null,
            UseCookies = false,
            AllowAutoRedirect = false,
            EnableMultipleHttp2Connections = true,
            InitialHttp2StreamWindowSize = 1 << 20,
            ConnectTimeout = ConnectTimeoutOf(_options),
            KeepAlivePingDelay = pingDelay,
            KeepAlivePingTimeout = pingTimeout,
            KeepAlivePingPolicy = HttpKeepAlivePingPolicy.Always,
            PooledConnectionIdleTimeout = TimeSpan.FromMinutes(2),
            SslOptions = tls,
        });
    }
}
