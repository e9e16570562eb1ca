using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Client;
using Trireme.Component.Reachability;
using Trireme.Ingress.Http1;

namespace Trireme.Ingress.Backends;

/// <summary>The ports of Services that routes lead to, kept equal to their EndpointSlices, and the connections to them. Thread-safe.</summary>
internal sealed class Upstreams : IDisposable
{
    /// <summary>The default limit of response headers.</summary>
    public const int HeaderKiB = 64;

    private const int MaxTargets = 2000;
    private const int ProbesPerRound = 256;

    private readonly Lock _lock = new();
    private readonly Dictionary<NamespacedName, Dictionary<string, Upstream>> _services = [];
    private readonly ConcurrentDictionary<IPEndPoint, Target> _targets = new();
    private readonly Func<NamespacedName, IEnumerable<EndpointSlice>> _slices;
    private readonly Func<IPEndPoint, IPEndPoint> _dial;
    private readonly AddressFamily _family;
    private readonly TimeProvider _time;
    private readonly Random _random = new();
    private int _nextProbe;

    /// <param name="slices">Those of a Service.</param>
    /// <param name="family">Of pods with two addresses the one of this family is taken.</param>
    /// <param name="dial">Where an endpoint is reached.</param>
    /// <param name="time">Clock of the targets' health.</param>
    public Upstreams(Func<NamespacedName, IEnumerable<EndpointSlice>> slices, AddressFamily family, Func<IPEndPoint, IPEndPoint> dial, TimeProvider time)
    {
        (_slices, _family, _dial, _time) = (slices, family, dial, time);
        Handler = NewHandler(ConnectAsync);
    }

    /// <summary>Sends to the <see cref="Target.Origin"/> of a target.</summary>
    public HttpMessageHandler Handler { get; }

    public required VerdictFile Verdicts { get; init; }

    public IngressSwitches Switches { get; } = new();

    public IEnumerable<Target> Targets => _targets.Select(t => t.Value).Where(t => t.Users > 0);

    /// <summary>A connection pool that changes nothing in requests and responses.</summary>
    public static SocketsHttpHandler NewHandler(Func<SocketsHttpConnectionContext, CancellationToken, ValueTask<Stream>> connect) => new SocketsHttpHandler
    {
        UseProxy = false,
        UseCookies = false,
        AllowAutoRedirect = false,
        ActivityHeadersPropagator = null,
        EnableMultipleHttp2Connections = true,
        MaxResponseHeadersLength = HeaderKiB,

        // Gunicorn closes an idle connection after 2 s, and a body on its way cannot be sent again. The pool checks once a second.
        PooledConnectionIdleTimeout = TimeSpan.FromMilliseconds(800),

        // Bytes pass as they are.
        RequestHeaderEncodingSelector = static (_, _) => Encoding.Latin1,
        ResponseHeaderEncodingSelector = static (_, _) => Encoding.Latin1,
        ConnectCallback = connect,
        PlaintextStreamFilter = static (context, _) => ValueTask.FromResult(GuardAgainstResends(context)),
    };

    /// <summary>A pool for backends that cannot use <see cref="Handler"/>.</summary>
    public SocketsHttpHandler NewHandler(BackendTls? tls, int headerKiB)
    {
        var handler = NewHandler(async (context, token) =>
        {
            var stream = await ConnectAsync(context, token);
            var protocol = context.InitialRequestMessage.Version.Major == 2 ? SslApplicationProtocol.Http2 : SslApplicationProtocol.Http11;
            return tls is null ? stream : await tls.HandshakeAsync(stream, protocol, _time, token);
        });
        handler.MaxResponseHeadersLength = headerKiB;
        return handler;
    }

    public ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellationToken)
    {
        var address = new IPEndPoint(IPAddress.Parse(context.DnsEndPoint.Host), context.DnsEndPoint.Port);
        return (_targets.GetValueOrDefault(address) ?? Make(address)).ConnectAsync(cancellationToken);
    }

    /// <summary>Begins to follow a port, by its name.</summary>
    public Upstream Add(NamespacedName service, string port)
    {
        lock (_lock)
        {
            var ports = _services.TryGetValue(service, out var known) ? known : _services[service] = [];
            var upstream = ports[port] = new Upstream(service.ToString(), _time, _random, Switches);
            Fill(service, port, upstream);
            return upstream;
        }
    }

    /// <summary>Requests that are under way keep the targets that it had.</summary>
    public void Remove(NamespacedName service, string port)
    {
        lock (_lock)
        {
            _services[service].Remove(port, out var upstream);
            Count(upstream!, -1);
            if (_services[service].Count == 0)
            {
                _services.Remove(service);
            }
        }
    }

    /// <summary>The slices of a Service have changed.</summary>
    public void Refresh(NamespacedName service)
    {
        lock (_lock)
        {
            foreach (var (port, upstream) in _services.GetValueOrDefault(service) ?? [])
            {
                Count(upstream, -1);
                Fill(service, port, upstream);
            }
        }
    }

    /// <summary>Starts the probes that are due, of a crowd those whose turn it is, and forgets the targets that nobody uses.</summary>
    public void Probe(CancellationToken cancellationToken)
    {
        List<Target> due = [];
        lock (_lock)
        {
            foreach (var (address, target) in _targets)
            {
                if (target is { Users: 0, Waiting: 0 })
                {
                    _targets.TryRemove(address, out _);
                }
                else if (target.IsProbeDue)
                {
                    due.Add(target);
                }
            }
        }

        for (var i = 0; i < Math.Min(due.Count, ProbesPerRound); i++)
        {
            _nextProbe = (_nextProbe + 1) % due.Count;
            _ = due[_nextProbe].ProbeAsync(cancellationToken);
        }
    }

    /// <summary>Ejects and readmits replicas, and reports retries.</summary>
    public void ReviewOutliers(EjectionReporter reporter)
    {
        lock (_lock)
        {
            foreach (var (service, ports) in _services)
            {
                foreach (var upstream in ports.Values)
                {
                    if (upstream.Outliers.Review() is { } notice)
                    {
                        reporter.Report(service, notice);
                    }

                    if (upstream.Retries.TakeDue() is { } retries)
                    {
                        reporter.Report(service, retries);
                    }

                    if (upstream.Outliers.ReviewReleases() is { } release)
                    {
                        reporter.Report(service, release);
                    }
                }
            }
        }
    }

    public HashSet<Target> FindEjected()
    {
        lock (_lock)
        {
            return [.. _services.Values.SelectMany(ports => ports.Values).SelectMany(upstream => upstream.Outliers.Ejected).Select(member => member.Target)];
        }
    }

    public void Dispose() => Handler.Dispose();

    // HTTP/2 resends only the streams that the backend says it has not processed.
    private static Stream GuardAgainstResends(SocketsHttpPlaintextStreamFilterContext context)
    {
        var stream = context.PlaintextStream;
        var transport = stream is BackendTlsStream tls ? tls.Transport : stream;
        return context.NegotiatedHttpVersion.Major == 1 && transport is NetworkStream network ? new ResendGuard(stream, network.Socket) : stream;
    }

    private static void Count(Upstream upstream, int by)
    {
        foreach (var target in upstream.Targets)
        {
            target.Users += by;
        }
    }

    private Target Make(IPEndPoint address) => new(address, _dial(address), Verdicts, _time);

    private Target TargetAt(IPEndPoint address, ObjectReference? pod, bool isReady)
    {
        var target = _targets.GetOrAdd(address, Make);
        target.IsLeaving = !isReady;
        target.Pod = pod is { Kind: "Pod", Name.Length: > 0 } ? pod : null;
        return target;
    }

    private void Fill(NamespacedName service, string port, Upstream upstream)
    {
        // Slices of names are passed over: a name could lead to what only this machine reaches.
        var found = (
            from slice in _slices(service)
            where slice.AddressType is "IPv4" or "IPv6"
            let number = slice.Ports?.Find(p => (p.Name ?? "") == port && p.Protocol is null or "TCP")?.Port
            where number is > 0 and <= ushort.MaxValue
            from endpoint in slice.Endpoints ?? []
            let isReady = endpoint.Conditions?.Ready != false
            where isReady || endpoint.Conditions is { Terminating: true, Serving: not false }
            let address = IPAddress.TryParse(endpoint.Addresses?.FirstOrDefault(), out var parsed) ? parsed : null
            where address is not null && IsOutside(address)
            orderby isReady descending
            select (Address: new IPEndPoint(address, number.GetValueOrDefault()), IsReady: isReady, Pod: endpoint.TargetRef)).ToList();
        var hasOwnFamily = found.Exists(e => e.Address.AddressFamily == _family);
        var targets = found.Where(e => !hasOwnFamily || e.Address.AddressFamily == _family).DistinctBy(e => e.Address).Take(MaxTargets)
            .ToLookup(e => e.IsReady, e => TargetAt(e.Address, e.Pod, e.IsReady));
        upstream.Set([.. targets[true]], [.. targets[false]]);
        Count(upstream, 1);
    }

    // The API refuses these too. But this process runs on a server's own network, and does not rest on that.
    public static bool IsOutside(IPAddress address) =>
        !IPAddress.IsLoopback(address) && !address.IsIPv4MappedToIPv6 && !address.IsIPv6LinkLocal && !address.Equals(IPAddress.IPv6Any)
        && address.GetAddressBytes() is not ([0, _, _, _] or [169, 254, _, _]);
}
