using System.Diagnostics.Metrics;
using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Component.Kernel;
using Trireme.Component.Lifetime;
using Trireme.Component.Reachability;
using Trireme.Primitives;
using Trireme.Proxy.Nftables;
using Trireme.Proxy.Overlay;
using Trireme.Proxy.PodNetwork;
using Trireme.Proxy.Services;

namespace Trireme.Proxy;

/// <summary>Keeps the rules, routes and pod network of one node equal to what the API says.</summary>
/// <remarks>
/// One sync, in order: (1) read the copies and tell objects what they ask for in vain, (2) look whether somebody else removed what is in force, when it is time for that, (3) routes to other nodes'
/// pods, (4) the runtime's network configuration, (5) rules, (6) forget UDP flows that lead elsewhere than a new one would, (7) write what is in force to
/// disk. No step waits for the success of another; after a failure all is tried again after a pause.
/// Before the first list from the API arrives the state from disk is applied, so that a node that restarts while no API server can be reached
/// serves as it did before.
/// </remarks>
public sealed class Proxier(
    ProxyOptions options, IInformerFactory informers, IHostTools host, IEventRecorder events, TimeProvider time, ILogger<Proxier> logger)
{
    /// <summary>With more rules than these the disk gets them at checks only: they are written as a whole.</summary>
    private const int SavedAtOnce = 200;

    /// <summary>So many syncs in a row may be refused by the kernel before load balancers are told.</summary>
    private const int ToleratedRefusals = 3;

    // What is known of the rules in the kernel; 0 before the first look.
    private const int Yes = 1, No = 2;

    private static readonly TimeSpan s_retryPeriod = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_maxRetryPeriod = TimeSpan.FromSeconds(10);

    /// <summary>How often it syncs without a change, for the files that <see cref="Kernel"/> does not cover.</summary>
    private static readonly TimeSpan s_checkPeriod = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan s_minCheckPeriod = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_verdictPeriod = TimeSpan.FromMilliseconds(200);

    private static readonly Histogram<double> s_syncs = Meters.Shared.CreateHistogram<double>("kubeproxy_sync_proxy_rules_duration_seconds", "s", "SyncProxyRules latency in seconds");

    private readonly ISharedInformer<Service> _services = informers.For<Service>();
    private readonly ISharedInformer<EndpointSlice> _slices = informers.For<EndpointSlice>();
    private readonly ISharedInformer<Node> _nodes = informers.For<Node>();
    private readonly RouteTable _routes = new(host);
    private readonly SavedState _saved = new(options.StateFolder, host);
    private readonly RuleCache _cache = new(options.NodeName);
    private readonly Wakeup _wakeup = new(time);
    private HashSet<(string? Uid, string Message)> _refusals = [];
    private volatile IReadOnlyList<ServicePortRule>? _rules;
    private WantedRules? _applied;
    private string? _dnsError;
    private bool _isTampered;
    private bool _unsaved;
    private bool _haveInputsChanged;
    private int _refused;
    private long _resyncedAt = time.GetTimestamp();
    private volatile int _hasRules;
    private volatile bool _synced;

    /// <summary>Null once rules from the API are in force; before that, what is awaited.</summary>
    public string? NotReadyReason => _synced ? null : "rules from the API are not applied yet";

    /// <summary>Whose ranges get no plain route, and who knows the pods' MTU; null for nobody.</summary>
    public OverlayKeeper? Overlay { get; init; }

    /// <summary>Reports what other programs change.</summary>
    public KernelMonitor Kernel { get; init; } = KernelMonitor.Disabled;

    /// <summary>The addresses to avoid. Call <see cref="Wake"/> when they change.</summary>
    internal Func<AddressVerdicts> Verdicts { get; init; } = () => AddressVerdicts.None;

    /// <summary>Changes the routes over broken links. The result is not saved.</summary>
    internal Func<IReadOnlyDictionary<IPNetwork, IPAddress>, IReadOnlyDictionary<IPNetwork, IPAddress>> WithRelays { get; init; } = routes => routes;

    /// <summary>Raised after <see cref="Rules"/> were brought up to date.</summary>
    internal event Action? Synced;

    /// <summary>The rules that were last put in force; null before the first.</summary>
    internal IReadOnlyList<ServicePortRule>? Rules => _rules;

    /// <summary>Whether the kernel's rules follow the API.</summary>
    internal bool IsServing => _synced && Volatile.Read(ref _refused) <= ToleratedRefusals;

    /// <summary>Whether the kernel has rules at all, if only those from the disk or from before a refusal; null before the first look.</summary>
    /// <remarks>Less than <see cref="IsServing"/> on purpose: a silent API, or a rule that the kernel refuses, strikes all machines alike, and old rules serve better than none.</remarks>
    internal bool? HasRules => _hasRules is var known and not 0 ? known == Yes : null;

    private DriftWatch ServiceTable => field ??= Kernel.WatchTable(Ruleset.Table);

    private DriftWatch DnsTable => field ??= Kernel.WatchTable(NodeLocalDns.Table);

    private DriftWatch Routing => field ??= Kernel.WatchRouting();

    private bool HasDrift => ServiceTable.HasDrift || DnsTable.HasDrift || Routing.HasDrift;

    /// <summary>Syncs on every change until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await host.EnableForwardingAsync(cancellationToken);
        await RestoreAsync(cancellationToken);
        await Loops.RunTogetherAsync(cancellationToken, FollowAsync, stop => Loops.EveryAsync(KernelMonitor.PollInterval, time, WatchKernelAsync, stop));
    }

    internal void Wake() => _wakeup.Call();

    private async Task RestoreAsync(CancellationToken cancellationToken)
    {
        _ = Routing.TakeDrift();
        await LeadToLocalDnsAsync(cancellationToken);
        if (await _saved.RestoreAsync(ServiceTable, cancellationToken) is { } restored)
        {
            logger.LogInformation("Restored the last known rules and routes from disk: {Result}", restored);
        }

        _hasRules = await host.HasRulesAsync(cancellationToken) ? Yes : No;
    }

    private async Task FollowAsync(CancellationToken cancellationToken)
    {
        Overlay?.Changed += _wakeup.Call;
        _services.AddEventHandler(OnChange<Service>());
        _slices.AddEventHandler(OnChange<EndpointSlice>());
        _nodes.AddEventHandler(new ResourceEventHandler<Node>(_ => _wakeup.Call(), OnNodeUpdate, _ => _wakeup.Call()));
        await WaitForApiAsync(cancellationToken);
        await _routes.ReadAsync(cancellationToken);
        var pauses = new Backoff(s_retryPeriod, s_maxRetryPeriod);
        var checkedAt = time.GetTimestamp();
        string? last = null;
        while (true)
        {
            var began = time.GetTimestamp();
            var isCheck = UntilCheck() < Polling.Tick;
            var complaint = await SyncAsync(isCheck, cancellationToken);
            s_syncs.Record(time.GetElapsedTime(began).TotalSeconds);
            checkedAt = isCheck ? began : checkedAt;
            if (complaint is null)
            {
                pauses.Reset();
            }
            else if (complaint != last)
            {
                logger.LogWarning("Failed to sync, will retry: {Reason}", complaint);
            }

            last = complaint;
            await Task.Delay(options.MinSyncPeriod, time, cancellationToken);

            // What cannot be done (a route to a gateway that is not there) is tried again ever less often; changes do not wait for that.
            var pause = TimeSpan.FromTicks(Math.Clamp(UntilCheck().Ticks, 0, (complaint is null ? s_checkPeriod : pauses.Next()).Ticks));
            await _wakeup.WaitAsync(Polling.Align(pause), cancellationToken);
        }

        TimeSpan UntilCheck() => s_checkPeriod - time.GetElapsedTime(checkedAt);
    }

    /// <summary>That may take long, and meanwhile the disk is all that rules can be made again from.</summary>
    private async Task WaitForApiAsync(CancellationToken cancellationToken)
    {
        var known = Task.WhenAll(_services.WaitForSyncAsync(cancellationToken), _slices.WaitForSyncAsync(cancellationToken), _nodes.WaitForSyncAsync(cancellationToken));
        Task<RuleInputs?>? saved = null;
        var checkedAt = time.GetTimestamp();
        AddressVerdicts? applied = null;
        while (await Task.WhenAny(known, Task.Delay(s_verdictPeriod, time, cancellationToken)) != known && !cancellationToken.IsCancellationRequested)
        {
            if (options.ReconcileNetwork && time.GetElapsedTime(checkedAt) >= s_minCheckPeriod)
            {
                checkedAt = time.GetTimestamp();
                if (HasDrift || (_hasRules == Yes && !Kernel.IsReliable && !await host.HasRulesAsync(cancellationToken)))
                {
                    await RestoreAsync(cancellationToken);
                }
            }

            // Only for a new verdict: the kernel's rules may be newer than the disk's.
            var verdicts = Verdicts();
            if (await (saved ??= _saved.ReadInputsAsync(cancellationToken)) is { } inputs && verdicts.ToString() != (applied ?? inputs.Verdicts).ToString()
                && await ApplySavedAsync(inputs with { Verdicts = verdicts }, cancellationToken))
            {
                applied = verdicts;
            }
        }

        await known;
    }

    private async Task<bool> ApplySavedAsync(RuleInputs inputs, CancellationToken cancellationToken)
    {
        var (rules, wanted, _, _) = Plan(inputs);
        var error = await ApplyAsync(wanted, rules.Count, cancellationToken);
        _applied = null; // A restore from the disk may replace them.
        if (error is not null)
        {
            logger.Log(_refused == 1 ? LogLevel.Warning : LogLevel.Debug, "Failed to sync, will retry: {Reason}", error);
            await Task.Delay(s_retryPeriod, time, cancellationToken);
            return false;
        }

        await MoveFlowsAsync(rules, cancellationToken);
        _unsaved = _saved.Save(wanted.Whole, inputs, routes: null) is not null;
        return true;
    }

    private (IReadOnlyList<ServicePortRule> Rules, WantedRules Wanted, PodRanges Ranges, IReadOnlyList<Refusal> Refusals) Plan(RuleInputs inputs)
    {
        var machines = ReservedAddresses.Of(options, inputs.Nodes, inputs.Slices.FirstOrDefault(s => s.Metadata is { Namespace: "default", Name: "kubernetes" }));
        var zone = ZoneOf(inputs.Nodes.FirstOrDefault(n => n.Metadata.Name == options.NodeName));
        var (rules, refusals) = _cache.Build(inputs.Services, inputs.Slices, machines, zone, inputs.Verdicts);
        rules = NodeLocalDns.WithFallBack(rules, options.ServiceCidr.First); // also where it is off: pods may be older than that
        var ranges = PodRanges.Of(options.PodNetwork ? inputs.Nodes : [], options.NodeName, options.ClusterCidr);
        var doors = BackDoors.Of(rules, machines.Machines);
        if (!options.ServiceProxy)
        {
            // The table stays, for masquerading and for the ports that may be reached only through a Service.
            (rules, refusals) = ([], []);
        }

        return (rules, new WantedRules(rules, some => Ruleset.Build(some, options.ClusterCidr, options.ServiceProxy ? options.ServiceCidr : null, ranges.Own, doors)), ranges, refusals);
    }

    /// <summary>Records the rules as applied, and moves existing flows off the backends that they no longer have.</summary>
    private async Task MoveFlowsAsync(IReadOnlyList<ServicePortRule> rules, CancellationToken cancellationToken)
    {
        var before = _rules;
        _rules = rules;
        Synced?.Invoke();
        if (before is null || StaleFlows.Differ(before, rules))
        {
            foreach (var flow in StaleFlows.Of(await host.ReadFlowsAsync(cancellationToken), before ?? [], rules))
            {
                await host.ForgetFlowsAsync(flow, cancellationToken);
            }
        }
    }

    private async Task WatchKernelAsync(CancellationToken cancellationToken)
    {
        if (HasDrift)
        {
            _wakeup.Call();
        }

        if (options.ReconcileNetwork && !host.IsForwarding())
        {
            logger.LogWarning("Another process changed this node's {What}: restoring them", "sysctls");
            await host.EnableForwardingAsync(cancellationToken);
        }
    }

    /// <summary>One sync. Null when all of it succeeded, else what did not.</summary>
    private async Task<string?> SyncAsync(bool isCheck, CancellationToken cancellationToken)
    {
        using var round = LoopWatch.Begin();
        // (1)
        // Endpoints that are in no rule today may be needed after a verdict.
        _unsaved |= isCheck && Interlocked.Exchange(ref _haveInputsChanged, false);
        var inputs = new RuleInputs(_services.Indexer.List(), _slices.Indexer.List(), _nodes.Indexer.List(), Verdicts());
        var (rules, wanted, ranges, ofServices) = Plan(inputs);
        var routes = NodeRoutes.Build(ranges.Others.Where(o => Overlay?.Carries(o.Range) != true));
        Report(ofServices.Concat(ranges.Refusals));

        // (2)
        if (options.ReconcileNetwork)
        {
            await CheckAsync(isCheck, cancellationToken);
        }

        // (3), (4), (5)
        var ofRoutes = await _routes.SyncAsync(WithRelays(routes), cancellationToken);
        var ofNetwork = ranges.Own is { } own ? WriteNetworkConfig(own) : null;
        var ofRules = await ApplyAsync(wanted, rules.Count, cancellationToken);

        // (6), (7)
        string? ofDisk = null;
        if (ofRules is null)
        {
            await MoveFlowsAsync(rules, cancellationToken);
            _synced = true;
            if (!_saved.Holds(routes) || (_unsaved && (isCheck || rules.Count <= SavedAtOnce)))
            {
                ofDisk = _saved.Save(wanted.Whole, inputs, routes);
                _unsaved = ofDisk is not null;
            }
        }

        string?[] complaints = [ofRules, ofRoutes, ofNetwork, ofDisk];
        return complaints.Any(c => c is not null) ? string.Join("; ", complaints.Where(c => c is not null)) : null;
    }

    /// <summary>Each refusal is told once, until it is gone and comes again.</summary>
    private void Report(IEnumerable<Refusal> refusals)
    {
        var now = new HashSet<(string?, string)>();
        foreach (var refusal in refusals)
        {
            var key = (refusal.About.Metadata.Uid, refusal.Message);
            if (now.Add(key) && !_refusals.Contains(key))
            {
                events.Event(refusal.About, "Warning", refusal.Reason, refusal.Message);
            }
        }

        _refusals = now;
    }

    private async Task LeadToLocalDnsAsync(CancellationToken cancellationToken)
    {
        if (!options.NodeLocalDns)
        {
            _ = DnsTable.TakeDrift();
            return;
        }

        var routeError = await host.ApplyRoutesAsync(NodeLocalDns.Route(options.ServiceCidr.First), cancellationToken);
        routeError = routeError?.Contains("File exists", StringComparison.Ordinal) == true ? null : routeError;
        var error = routeError ?? await DnsTable.EnsureAsync(NodeLocalDns.Script(options.ClusterCidr, options.ServiceCidr.First), script => host.ApplyRulesAsync(script, cancellationToken));
        if (error is not null && error != _dnsError)
        {
            logger.LogWarning("Failed to redirect pods to node-local DNS, so they use the cluster DNS replicas: {Reason}", error);
        }

        _dnsError = error;
    }

    private async Task CheckAsync(bool isPeriodic, CancellationToken cancellationToken)
    {
        var isResync = isPeriodic && (!Kernel.IsReliable || time.GetElapsedTime(_resyncedAt) >= Kernel.ResyncInterval);
        _resyncedAt = isResync ? time.GetTimestamp() : _resyncedAt;
        if (ServiceTable.TakeDrift() || (isResync && _applied is not null && !await host.HasRulesAsync(cancellationToken)))
        {
            logger.LogWarning("Another process changed this node's {What}: restoring them", "rules");
            (_applied, _isTampered) = (null, true);
        }

        var routingChanged = Routing.TakeDrift();
        if (routingChanged || DnsTable.HasDrift || (isPeriodic && _dnsError is not null))
        {
            await LeadToLocalDnsAsync(cancellationToken);
        }

        if ((routingChanged || isResync || (isPeriodic && !_routes.IsKnown)) && await _routes.ReadAsync(cancellationToken))
        {
            logger.LogWarning("Another process changed this node's {What}: restoring them", "routes");
        }
    }

    private async Task<string?> ApplyAsync(WantedRules wanted, int count, CancellationToken cancellationToken)
    {
        var script = await ScriptAsync(wanted, cancellationToken);
        if (script.Length > 0)
        {
            Failpoints.Reach(Moment.BeforeRules);
            if (await ServiceTable.WriteAsync(() => host.ApplyRulesAsync(script, cancellationToken)) is { } complaint)
            {
                // Someone may have changed the table under us: the next attempt makes it anew.
                _applied = null;
                _refused++;
                _hasRules = await host.HasRulesAsync(cancellationToken) ? Yes : No;
                return complaint;
            }

            Failpoints.Reach(Moment.AfterRules);
            _unsaved = true;
            logger.LogDebug("Applied rules of {Count} service ports in {Bytes} bytes", count, script.Length);
        }

        _applied = wanted;
        _isTampered = false;
        _refused = 0;
        _hasRules = Yes;
        return null;
    }

    /// <summary>The difference to what is in force; over what an earlier process left, everything but the clients that stay with a backend.</summary>
    private async Task<string> ScriptAsync(WantedRules wanted, CancellationToken cancellationToken)
    {
        if (_applied is not null)
        {
            return wanted.ToScriptFrom(_applied);
        }

        var present = _refused > 0 || _isTampered ? [] : await host.ReadDefinitionsAsync(cancellationToken);
        return present.Count > 0 ? wanted.Whole().ToScriptOver(present) : wanted.Whole().ToScript();
    }

    /// <summary>Null when the configuration is there, else why not.</summary>
    private string? WriteNetworkConfig(AddressRanges podCidr)
    {
        if (options.CniConfigFolder is not { } folder)
        {
            return null;
        }

        try
        {
            var path = Path.Combine(folder, CniConfig.FileName);
            var content = CniConfig.Build(podCidr, options.CniStateFolder, options.Mtu > 0 ? options.Mtu : Overlay?.PodMtu ?? 0);
            var present = File.Exists(path) ? File.ReadAllBytes(path) : [];
            content = OtherCniPlugins.KeepChained(content, present);
            if (present.AsSpan().SequenceEqual(content))
            {
                return null;
            }

            AtomicFile.Write(path, content, durable: false);
            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return $"failed to write the network configuration: {e.Message}";
        }
    }

    private ResourceEventHandler<T> OnChange<T>() => ResourceEventHandler.When<T>(_ => true, () =>
    {
        Volatile.Write(ref _haveInputsChanged, true);
        _wakeup.Call();
    });

    private static string? ZoneOf(Node? node) => node?.Metadata.Labels?.GetValueOrDefault(WellKnownLabels.Zone);

    // A node's heartbeat changes it every few seconds; only its range, zone and addresses matter here.
    private void OnNodeUpdate(Node before, Node after)
    {
        if (before.Spec?.PodCIDR != after.Spec?.PodCIDR || ZoneOf(before) != ZoneOf(after) || !AddressesOf(before).SequenceEqual(AddressesOf(after)))
        {
            _wakeup.Call();
        }

        static IEnumerable<string?> AddressesOf(Node node) => (node.Status?.Addresses ?? []).Select(a => a.Address);
    }
}
