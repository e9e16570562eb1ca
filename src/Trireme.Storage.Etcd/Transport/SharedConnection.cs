using System.Collections.Concurrent;
using Trireme.Primitives;

namespace Trireme.Storage.Etcd.Transport;

/// <summary>The connection to one member that all clients of a process with the same credentials use.</summary>
/// <remarks>Most clients make a few calls, and a TLS handshake costs more than all of them. Thread-safe.</remarks>
internal sealed class SharedConnection : HttpMessageHandler
{
    private const double ReplacementsPerSecond = 1.0 / 30;

    // Never emptied: an unused entry closes its socket after a minute, and a cluster has few addresses.
    private static readonly ConcurrentDictionary<Key, SharedConnection> s_all = new();

    private readonly Lock _lock = new();
    private readonly RateLimiter _replacements;
    private readonly TlsCredentials? _tls;
    private readonly Key _key;
    private HttpMessageInvoker? _current;
    private (DateTime, DateTime, DateTime)? _credentials;

    private SharedConnection(Key key)
    {
        _tls = key.Tls is { } files ? new TlsCredentials(files) : null;
        _key = key;
        _replacements = new RateLimiter(ReplacementsPerSecond, burst: 1, key.Time);
    }

    /// <summary>A connection that uses the certificates that are on disk now. It must not be disposed.</summary>
    public static SharedConnection To(Uri endpoint, EtcdOptions options, TimeProvider time)
    {
        var wanted = new Key(endpoint, options.Tls, options.ConnectTimeout ?? options.AttemptTimeout, time);
        var shared = s_all.GetOrAdd(wanted, static key => new(key));
        shared.FollowCredentials();
        return shared;
    }

    /// <summary>Reconnects after a timeout, unless that was just tried: then the member is only slow.</summary>
    public void ReportTimeout()
    {
        if (_replacements.TryAcquire())
        {
            Retire();
        }
    }

    protected override Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        HttpMessageInvoker current;
        lock (_lock)
        {
            current = _current ??= new HttpMessageInvoker(EtcdChannel.CreateHandler(_tls, _key.ConnectTimeout));
        }

        return current.SendAsync(request, cancellationToken);
    }

    protected override void Dispose(bool disposing)
    {
        _current?.Dispose();
        base.Dispose(disposing);
    }

    // Requests that have picked the old connection may still wait for its handshake. Open streams outlive this.
    private async Task DisposeLaterAsync(HttpMessageInvoker old)
    {
        await Task.Delay(2 * PeerConnection.ProcessTimeout, _key.Time);
        old.Dispose();
    }

    private void FollowCredentials()
    {
        lock (_lock)
        {
            var credentials = _tls?.Stamp;
            if (credentials != _credentials)
            {
                _credentials = credentials;
                Retire();
            }
        }
    }

    private void Retire()
    {
        lock (_lock)
        {
            if (_current is { } old)
            {
                _current = null;
                _ = DisposeLaterAsync(old);
            }
        }
    }

    private readonly record struct Key(Uri Endpoint, EtcdTlsFiles? Tls, TimeSpan ConnectTimeout, TimeProvider Time);
}
