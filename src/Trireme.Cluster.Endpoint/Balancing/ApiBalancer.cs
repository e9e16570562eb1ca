using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Cluster.Pki;
using Trireme.Component.Health;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Balancing;

/// <summary>
/// The machine's balancer over all API servers: probes them, learns their list from the API, keeps it on disk, and forwards
/// connections. With it nothing on the machine depends on one server's address.
/// </summary>
internal sealed class ApiBalancer : IDisposable
{
    private const string SlicePath = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes?resourceVersion=0";

    // How often the list is read again. A server that joined gets connections this much later; one that died is noticed by the probes.
    private static readonly TimeSpan s_learnInterval = TimeSpan.FromSeconds(5);

    // With three ready servers and none that is in doubt, no failure depends on knowing of another at once.
    private static readonly TimeSpan s_learnIntervalAtRest = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_learnTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_credentialInterval = TimeSpan.FromSeconds(5);

    private readonly MachineDirectory _directory;
    private readonly EndpointBook _endpoints;
    private readonly MachineConfig _config;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly ConnectionForwarder _balancer;
    private readonly BackendProber _prober;
    private readonly HaltWatch _halts;
    private volatile HttpClient? _http;
    private volatile IPAddress? _virtualIP;
    private (DateTime Certificate, DateTime Authority) _credentialTimes;

    public ApiBalancer(MachineDirectory directory, EndpointBook endpoints, MachineConfig config, HandedSockets inherited, Random random, TimeProvider time, ILogger logger)
    {
        _directory = directory;
        _endpoints = endpoints;
        _config = config;
        _time = time;
        _logger = logger;
        Pool = new BackendPool(random);
        _virtualIP = config.VirtualIP;
        UpdatePool();
        _halts = new HaltWatch(time);
        _balancer = new ConnectionForwarder(Pool, Listeners(_virtualIP), inherited, _halts, time, logger);
        _prober = new BackendProber(Pool, ProbeAsync, FollowAsync, time, logger);
        LoadCredentials();
    }

    /// <summary>URL under which components of this machine reach the API.</summary>
    public static Uri LocalUrl { get; } = new($"https://127.0.0.1:{Ports.Balancer}");

    public BackendPool Pool { get; }

    /// <summary>Runs until cancelled.</summary>
    /// <exception cref="SocketException">One of the balancer's addresses is in use.</exception>
    public Task RunAsync(CancellationToken cancellationToken) => Loops.RunTogetherAsync(cancellationToken, _balancer.RunAsync, _prober.RunAsync, LearnAsync);

    /// <summary>Leaves all connections to the program that this process executes next; nothing is served from then on.</summary>
    /// <param name="process">Names this process apart from all others since boot.</param>
    /// <exception cref="IOException">There is no room to say which they are. They end with this process.</exception>
    public async Task HandOverAsync(string process) => (await _balancer.HandOverAsync()).Leave(_directory, process);

    /// <summary>Takes the list of servers again, after it has changed.</summary>
    public void UpdatePool()
    {
        // The virtual address leads to a balancer, in the end to this one: it is no server.
        var known = _endpoints.Known.ApiServerAddresses().Where(a => !a.Address.Equals(_virtualIP));
        Pool.Update(_config.IsServer ? known.Append(new IPEndPoint(_config.AdvertiseAddress, Ports.ApiServer)) : known);
    }

    /// <summary>Serves another virtual IP, or none, in place of the former one.</summary>
    /// <exception cref="SocketException">Another program listens there.</exception>
    public void MoveTo(IPAddress? virtualIP)
    {
        _balancer.Replace(Listeners(virtualIP));
        _virtualIP = virtualIP;
        UpdatePool();
    }

    public void Dispose()
    {
        _halts.Dispose();
        _http?.Dispose();
    }

    private List<BalancerListener> Listeners(IPAddress? virtualIP)
    {
        var own = _config.IsServer ? new IPEndPoint(_config.AdvertiseAddress, Ports.ApiServer) : null;
        var local = new BalancerListener(new IPEndPoint(IPAddress.Loopback, Ports.Balancer), own);
        return _config.IsServer && virtualIP is not null ? [local, new(new IPEndPoint(virtualIP, Ports.ApiServer), null)] : [local];
    }

    private async Task<bool> ProbeAsync(IPEndPoint address, CancellationToken cancellationToken)
    {
        var http = _http ?? throw new InvalidOperationException("this machine has no client certificate yet");
        using var response = await http.GetAsync(new Uri($"https://{address}/readyz"), HttpCompletionOption.ResponseHeadersRead, cancellationToken);
        return response.StatusCode == HttpStatusCode.OK;
    }

    // Only a server that has answered a probe is followed, so there is a client.
    private IAsyncEnumerable<bool> FollowAsync(IPEndPoint address, CancellationToken cancellationToken) =>
        ReadinessStream.ReadAsync(_http!, new Uri($"https://{address}"), cancellationToken);

    private async Task LearnAsync(CancellationToken cancellationToken)
    {
        long? checkedCredentials = null;
        long? learnedAt = null;
        while (!cancellationToken.IsCancellationRequested)
        {
            if (_http is null || checkedCredentials is not { } last || _time.GetElapsedTime(last) > s_credentialInterval - Polling.Tick)
            {
                LoadCredentials();
                checkedCredentials = _time.GetTimestamp();
            }

            var isAtRest = Pool.Backends is { Count: >= 3 } all && all.All(b => b.Health == BackendHealth.Ready)
                && learnedAt is { } then && _time.GetElapsedTime(then) < s_learnIntervalAtRest - Polling.Tick;
            var learned = isAtRest
                || (Pool.Backends.FirstOrDefault(b => b.Health == BackendHealth.Ready) is { } backend && await LearnFromAsync(backend, cancellationToken));
            learnedAt = learned && !isAtRest ? _time.GetTimestamp() : learnedAt;
            var delay = learned ? s_learnInterval : TimeSpan.FromMilliseconds(_http is null ? 50 : 500);
            await Polling.NextAsync(delay, _time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task<bool> LearnFromAsync(Backend backend, CancellationToken cancellationToken)
    {
        try
        {
            using var timeout = new CancellationTokenSource(s_learnTimeout, _time);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
            var slice = ModelJson.Read<EndpointSlice>(await _http!.GetByteArrayAsync(new Uri($"https://{backend.Address}{SlicePath}"), either.Token));
            var port = slice.Ports?.FirstOrDefault(p => p.Name == "https")?.Port ?? Ports.ApiServer;
            var listed = (slice.Endpoints ?? [])
                .SelectMany(e => e.Addresses ?? [])
                .Select(a => IPAddress.TryParse(a, out var address) ? new IPEndPoint(address, port) : null)
                .OfType<IPEndPoint>()
                .ToList();
            if (listed.Count > 0)
            {
                Remember(listed);
            }

            return true;
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException or System.Text.Json.JsonException)
        {
            if (!cancellationToken.IsCancellationRequested)
            {
                _logger.LogDebug(e, "Reading the list of API servers from {Address} failed", backend.Address);
            }

            return false;
        }
    }

    private void Remember(List<IPEndPoint> listed)
    {
        var now = _time.GetUtcNow();
        var known = _endpoints.Known;
        var next = _endpoints.Change(k => k.IsOutdatedBy(listed, now) ? k.WithApiServers(listed, now) : k);
        if (!next.ApiServers.Keys.Order().SequenceEqual(known.ApiServers.Keys.Order()))
        {
            _logger.LogInformation("API servers are now {Servers}", string.Join(", ", next.ApiServers.Keys));
            UpdatePool();
        }
    }

    private void LoadCredentials()
    {
        var certificate = Path.Combine(_directory.Pki, _config.IsServer ? ServerCertificates.Supervisor : ServerCertificates.KubeletClient);
        var authority = Path.Combine(_directory.Pki, "ca.crt");
        var times = (File.GetLastWriteTimeUtc(certificate + ".crt"), File.GetLastWriteTimeUtc(authority));
        if (times == _credentialTimes || PemKeyPair.TryLoad(certificate) is not { } client || !File.Exists(authority))
        {
            return;
        }

        try
        {
            var handler = ServerCredentials.CreateHandler(File.ReadAllText(authority), client);
            PeerConnection.Configure(handler, handler.ConnectTimeout);
            var connect = handler.ConnectCallback!;
            handler.ConnectCallback = async (context, stop) =>
            {
                var stream = (NetworkStream)await connect(context, stop);
                SocketOptions.KeepAlive(stream.Socket, idleSeconds: 3, intervalSeconds: 1); // a stream's reader sends nothing that could time out
                return stream;
            };
            var http = new HttpClient(handler)
            {
                DefaultRequestVersion = HttpVersion.Version11,
                Timeout = Timeout.InfiniteTimeSpan,
            };
            http.DefaultRequestHeaders.UserAgent.ParseAdd(ProductVersion.UserAgent("supervisor"));

            // The old client is not disposed: probes may be using it. Its idle connections close by themselves.
            _http = http;
            _credentialTimes = times;
        }
        catch (ConfigurationException e)
        {
            _logger.LogWarning("Client certificate {Path} cannot be used: {Reason}", certificate, e.Message);
        }
    }
}
