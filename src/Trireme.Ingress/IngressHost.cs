using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api.Balancers;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Component.Lifetime;
using Trireme.Component.Metrics;
using Trireme.Component.Reachability;
using Trireme.Ingress.Access;
using Trireme.Ingress.Acme;
using Trireme.Ingress.Backends;
using Trireme.Ingress.Planning;
using Trireme.Ingress.Publishing;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Serving;
using Trireme.Ingress.Watching;
using Trireme.Primitives;

namespace Trireme.Ingress;

/// <summary>One replica of the proxy for Ingresses and Gateways. All serve, each by its own copy of the objects, and go on with it while no API server answers, also after a restart.</summary>
/// <remarks>
/// <code>
/// Watching ──► Planning ──► doors with their Routing ──► Serving ──► Backends ◄── EndpointSlices
///                  └──► Publishing: this replica's slices; and by the elected one Services, statuses, events
/// </code>
/// Without an Ingress or a Gateway of ours it holds a few silent watches and nothing else: no port, no lease, no copy of Services.
/// </remarks>
public sealed class IngressHost
{
    private const string NotKnown = "the configuration has not synced yet";

    private static readonly TimeSpan s_tick = TimeSpan.FromMilliseconds(125);
    private static readonly TimeSpan s_again = TimeSpan.FromSeconds(2);

    // For the node's proxy to notice that this replica is not ready, and another node to announce the address.
    private static readonly TimeSpan s_addressMove = TimeSpan.FromSeconds(1);

    // For a watch that never comes to its first list, as of a kind whose conversion webhook is dead: the rest is served without it.
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(30);

    private readonly IngressOptions _options;
    private readonly IApiClient _client;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Wakeup _changed;
    private readonly SavedObjects _saved;
    private readonly ClusterView _view;
    private readonly FrontServiceMemory _frontServices = new();
    private readonly Upstreams _upstreams;
    private readonly Stock _stock;
    private readonly AccessLog _accessLog;
    private readonly RequestHandler _handler;
    private readonly OpenDoors _doors;
    private readonly EventRecorder _events;
    private readonly EventRecorder _retryEvents;
    private readonly EjectionReporter _ejections;
    private readonly ReplicaSlices _slices;
    private readonly ChoreList _ownChores;
    private readonly Leader _leader;
    private readonly HealthPort _health;
    private readonly long _started;
    private volatile string? _whyNotReady = NotKnown;
    private long? _incompleteSince;
    private Plan _plan = new();

    private IngressHost(IngressOptions options, IApiClient client, ILoggerFactory loggers, TimeProvider time, CancellationToken ended)
    {
        (_options, _client, _time, _logger, _changed) = (options, client, time, loggers.CreateLogger("Ingress"), new Wakeup(time));
        var metrics = new MetricsRegistry();
        (_saved, _started) = (new SavedObjects(options.StateFolder, options.SecretsKeyFile, options.ApiPatience, _logger, time, ended), time.GetTimestamp());
        var context = new WatchContext(client, _changed, _saved, loggers, time, ended);
        var verdicts = new VerdictFile(options.VerdictPath, time);
        _upstreams = new Upstreams(service => _view!.Slices.Under(service.ToString()), options.NodeAddress.AddressFamily, options.Locate, time) { Verdicts = verdicts };
        _view = new ClusterView(context, _upstreams.Refresh);
        _events = new EventRecorder(client, "trireme-ingress", options.NodeName, _logger, time);
        _retryEvents = new EventRecorder(client, "trireme-ingress", options.NodeName, _logger, time);
        _ejections = new EjectionReporter(_events, _retryEvents, metrics);
        _stock = new Stock(context, _upstreams, metrics, _events) { Auth = new AuthClient(options, _view, _upstreams, _logger, time) };
        _accessLog = new AccessLog(options.AccessLog, metrics, time);
        _handler = new RequestHandler(_upstreams.Handler, new RouteMeter(metrics, "none"), _accessLog, time);
        _doors = new OpenDoors(options.Locate(new IPEndPoint(options.NodeAddress, 0)).Address, new LocalPorts(options.StateFolder, _logger), _handler, options.ShutdownGrace, loggers, time);
        _slices = new ReplicaSlices(options.NodeName, options.NodeAddress, _doors.Find);
        _ownChores = new ChoreList(_events, _logger, time);
        _leader = new Leader(client, options.Election, new ReplicaWatch(options.NodeName, options.Locate, verdicts, _logger, time), _events, _logger, time)
        {
            Issuer = options.Acme is { } acme ? new CertificateIssuer(acme, new Lego(acme, AcmeFolder(options)), _events, _logger, time) : null,
        };
        _health = new HealthPort(options.HealthPort, () => _whyNotReady, metrics, loggers, time);

        ProcessMetrics.AddTo(metrics);
        var endpoints = metrics.Gauge("trireme_ingress_endpoints", "Number of backend endpoints, by whether they receive requests", "healthy");
        var ejectedEndpoints = metrics.Gauge("trireme_ingress_ejected_endpoints", "Number of backend endpoints that are ejected as outliers");
        metrics.OnScrape(() =>
        {
            var ejected = _upstreams.FindEjected();
            ejectedEndpoints.With().Set(ejected.Count);
            endpoints.With("true").Set(_upstreams.Targets.Count(t => t.IsHealthy && !ejected.Contains(t)));
            endpoints.With("false").Set(_upstreams.Targets.Count(t => !t.IsHealthy || ejected.Contains(t)));
        });
    }

    /// <summary>Serves until cancelled. Then it says that it is not ready, serves on for <see cref="IngressOptions.ShutdownDelay"/>, and lets the requests end that run.</summary>
    public static async Task RunAsync(IngressOptions options, IApiClient client, ILoggerFactory loggers, TimeProvider time, CancellationToken cancellationToken)
    {
        // Endpoints are followed to the last request.
        using var ended = new CancellationTokenSource();
        var host = new IngressHost(options, client, loggers, time, ended.Token);
        try
        {
            await host.ServeAsync(cancellationToken);
        }
        finally
        {
            await ended.CancelAsync();
            await host._accessLog.FlushAsync();
            host._upstreams.Dispose();
        }
    }

    private static string AcmeFolder(IngressOptions options) =>
        options.StateFolder is { } state ? Path.Combine(state, "acme") : Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());

    private async Task ServeAsync(CancellationToken cancellationToken)
    {
        await using var health = new Switch(_health.RunAsync, _logger);
        await using var tending = new Switch(TendAsync, _logger);
        await using var campaign = new Switch(_leader.RunAsync, _logger);
        await Loops.RunTogetherAsync(cancellationToken, _events.RunAsync, _retryEvents.RunAsync, _saved.RunAsync, token => _ownChores.RunAsync(_client, token), async token =>
        {
            while (true)
            {
                var began = _time.GetTimestamp();
                var isSettled = await ReplanAsync(token);
                health.Set(_plan.Fronts.Count > 0 || _view.OwnServices.All.Count > 0);
                tending.Set(_plan.Fronts.Count > 0);
                campaign.Set(_plan.Fronts.Count > 0 || _plan.Chores.Count > 0);

                // Whoever changes his objects without a pause gets at most half a processor's time for it.
                await Task.Delay(TimeSpan.FromMilliseconds(Math.Clamp(_time.GetElapsedTime(began).TotalMilliseconds, 10, 500)), _time, token);
                await _changed.WaitAsync(isSettled ? Timeout.InfiniteTimeSpan : s_again, token);
            }
        });
        campaign.Set(false);
        await DrainAsync();
    }

    private Task TendAsync(CancellationToken cancellationToken) => Loops.RunTogetherAsync(
        cancellationToken,
        token => Loops.EveryAsync(s_tick, _time, _ => _accessLog.FlushAsync(), token),
        token => Loops.EveryAsync(
            s_tick,
            _time,
            round =>
            {
                _upstreams.Probe(round);
                _upstreams.ReviewOutliers(_ejections);
                return Task.CompletedTask;
            },
            token));

    /// <returns>Whether there is nothing to do until an object changes.</returns>
    private async Task<bool> ReplanAsync(CancellationToken cancellationToken)
    {
        using var round = LoopWatch.Begin();
        Plan plan;
        var isRecalled = _saved.IsInUse;
        try
        {
            plan = MakePlan();
            isRecalled |= _saved.IsInUse;
        }
        catch (Exception e) when (e is not OperationCanceledException)
        {
            _logger.LogError(e, "Failed to rebuild routes, keeping the previous configuration");
            return false;
        }

        // Half a picture would answer 404 to what another replica serves, or lack a certificate for a moment.
        _incompleteSince = plan.IsComplete ? null : _incompleteSince ?? _time.GetTimestamp();
        if (!_view.Services.IsKnown || !_view.Slices.IsKnown || (_incompleteSince is { } since && _time.GetElapsedTime(since) < (_doors.Count == 0 ? s_patience : s_again)))
        {
            return false;
        }

        if (isRecalled && _doors.Count == 0)
        {
            _logger.LogWarning("The API server has not responded yet, serving the saved configuration");
        }

        var areOpen = await _doors.SetAsync([.. plan.Fronts.SelectMany(f => f.Doors)], plan.IsComplete, cancellationToken);
        _plan = plan;
        _stock.Auth.OwnPorts = [.. OwnPortsOf(plan)];
        _stock.Sweep();
        _whyNotReady = _doors.Count > 0 ? null : !areOpen ? "no port can be opened" : plan.IsComplete ? null : NotKnown;
        if (plan.IsComplete || plan.Fronts.Count > 0)
        {
            _saved.Follow(isWanted: plan.Fronts.Count > 0);
        }

        // What was saved may be weeks old: nothing is written by it, and traffic is asked for only if the rest does not come.
        _ownChores.Set(!isRecalled || _time.GetElapsedTime(_started) > s_patience ? _slices.Chores(plan, isLeaving: false) : []);
        _leader.Follow(plan.IsComplete && !isRecalled ? plan : new Plan());
        return areOpen && plan.IsComplete && !isRecalled;
    }

    private IEnumerable<OwnPort> OwnPortsOf(Plan plan) =>
        from front in plan.Fronts
        from door in front.Doors
        let open = _doors.Find(door)
        where open is not null
        select new OwnPort(door, [.. AuthAddresses.Parse(front.Addresses.Select(a => a.Ip))], open.Value.Port, front.Gateway is null);

    private Plan MakePlan()
    {
        // Asked before the objects are read: a list that arrives in between must not count as seen.
        var plan = new Plan
        {
            IsComplete = _view.FollowDefinitions() && _view.IngressClasses.IsKnown && _view.Ingresses.IsKnown && _view.OwnServices.IsKnown && _view.HostRecords.IsKnown,
            SeenIngresses = _view.Ingresses.All,
            SeenGateways = _view.Gateways.All,
        };
        var references = new References(_view, _stock, plan);
        var (ingresses, gateways) = (IngressPlanner.Ours(_view, references), GatewayPlanner.Ours(_view));
        var isNeeded = ingresses.Count + gateways.Count > 0;

        // The plan does not wait for the switches: the state that an older version saved lacks them.
        _upstreams.Switches.Update(_view.Switches.Set(isNeeded).Get(null, ClusterView.OwnNamespace)?.Metadata);
        plan.IsComplete &= _view.Services.Set(isNeeded).IsKnown & _view.Slices.Set(isNeeded).IsKnown & _view.Namespaces.Set(gateways.Count > 0).IsKnown;
        _view.BeginPlan();
        var claims = new HostClaims(ingresses, gateways, _view, plan);
        IngressPlanner.AddAll(ingresses, claims, _view, references, _stock, plan);
        new GatewayPlanner(_view, references, _stock, plan, _time.GetUtcNow()).Add(gateways);
        if (_options.Acme is { } acme && plan.CertificateUses.Count > 0)
        {
            new CertificatePlanner(acme, _view, claims, references, plan).Add(gateways);
            ChallengePlanner.Add(plan, acme.Server);
        }

        plan.IsComplete &= _view.Nodes.Set(plan.NeedsNodes).IsKnown;
        _frontServices.Observe(plan);
        plan.Chores.AddRange(FrontServices.Chores(plan, _view, _frontServices));
        _view.EndPlan(plan.Services);
        return plan;
    }

    private async Task DrainAsync()
    {
        _handler.Drain();
        var movesAddress = _plan.Fronts.Exists(front => front.Service?.Assignment()?.Reason == LoadBalancers.FromPool
            && front.Slices.Any(slice => Front.IsReady(slice) && slice.Endpoints![0].NodeName != _options.NodeName));
        await (movesAddress ? _doors.Handover.EmptyAsync() : Task.CompletedTask);
        _whyNotReady = "the process is stopping";
        if (_doors.Count > 0)
        {
            // Clients that were held back repeat their SYN within the delay.
            using var delay = new CancellationTokenSource(_options.ShutdownDelay + (movesAddress ? s_addressMove : TimeSpan.Zero), _time);
            _ownChores.Set(_slices.Chores(_plan, isLeaving: true));
            var leaving = _ownChores.RunAsync(_client, delay.Token);
            if (movesAddress)
            {
                await Task.Delay(s_addressMove, _time);
                _doors.Handover.Resume();
            }

            await leaving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await _doors.CloseAsync();
    }
}
