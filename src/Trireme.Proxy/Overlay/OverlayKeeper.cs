using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Validation;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Component.Kernel;
using Trireme.Primitives;
using Trireme.Proxy.PodNetwork;

namespace Trireme.Proxy.Overlay;

/// <summary>Keeps the tunnels to nodes in other networks, and knows how large the packets of pods may be.</summary>
/// <remarks>
/// One round: (1) plan from the Nodes, or keep the plan from disk while the API has not answered, (2) make the kernel so, (3) tell the others what this node offers,
/// (4) try the tunnels, and apply what that shows. A loop of its own: waiting for a ping holds no service back. See docs/decisions/overlay.md.
/// </remarks>
public sealed class OverlayKeeper
{
    private static readonly TimeSpan s_checkPeriod = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan s_probePeriod = TimeSpan.FromSeconds(5);

    private readonly ProxyOptions _options;
    private readonly IApiClient _asNode;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly WireGuardDevice _wireGuard;
    private readonly TunnelProbe _probe;
    private readonly string? _file;
    private readonly Dictionary<IPNetwork, long> _carriedUntil = [];
    private volatile HashSet<IPNetwork> _carried = [];
    private volatile SilentRoutes _silent = new([]);
    private volatile Action? _wake;
    private volatile int _podMtu;
    private OverlayPlan? _plan;
    private OverlayOffer? _offer;
    private int _linkMtu;
    private int _eagerRounds;
    private bool _isPlanned;
    private string? _applied = "";
    private string _saved = "";

    /// <param name="options">How to run.</param>
    /// <param name="asNode">The API, under the identity of the node.</param>
    /// <param name="time">Clock.</param>
    /// <param name="logger">Log.</param>
    public OverlayKeeper(ProxyOptions options, IApiClient asNode, TimeProvider time, ILogger<OverlayKeeper> logger)
        : this(options, asNode, "trireme-wg", TimeSpan.FromSeconds(1), time, logger)
    {
    }

    internal OverlayKeeper(ProxyOptions options, IApiClient asNode, string wireGuard, TimeSpan patience, TimeProvider time, ILogger logger)
    {
        (_options, _asNode, _time, _logger) = (options, asNode, time, logger);
        _wireGuard = new WireGuardDevice(wireGuard, options.StateFolder);
        _probe = new TunnelProbe(patience, time);
        _file = options.StateFolder is null ? null : Path.Combine(options.StateFolder, "overlay");
        Restore();
    }

    /// <summary>Raised when <see cref="PodMtu"/> or what <see cref="Carries"/> says has changed.</summary>
    public event Action? Changed;

    /// <summary>Largest packet for pods; 0 when it is the usual one, or not known yet.</summary>
    public int PodMtu => _podMtu;

    /// <summary>Reports what other programs change.</summary>
    public KernelMonitor Kernel { get; init; } = KernelMonitor.Disabled;

    /// <summary>False behaves as a machine without WireGuard does.</summary>
    internal bool MayEncrypt { get; init; } = true;

    private DriftWatch Table => field ??= Kernel.WatchTable(TunnelRules.Table);

    private bool HasDoubt => HasTunnels(_plan) && _probe.HasDoubt;

    private TunnelDevices Devices => field ??= new(_wireGuard, Table);

    /// <summary>Whether a range of pods is reached through a tunnel, and must have no plain route.</summary>
    public bool Carries(IPNetwork range) => _carried.Contains(range);

    /// <summary>Has the next round measure the path MTU of the tunnels again.</summary>
    internal void RequestMeasurement() => _probe.RequestMeasurement();

    /// <summary>Takes the failure detector's evidence for the next round. For any thread.</summary>
    internal void Report(SilentRoutes silent)
    {
        if (!silent.IsSame(_silent))
        {
            _silent = silent;
            _wake?.Invoke();
        }
    }

    /// <summary>Does rounds until cancelled. The tunnels stay then.</summary>
    public async Task RunAsync(ISharedInformer<Node> nodes, CancellationToken cancellationToken)
    {
        var wakeup = new Wakeup(_time);
        var haveNodesChanged = false;
        nodes.AddEventHandler(new ResourceEventHandler<Node>(_ => Wake(), OnUpdate, _ => Wake()));
        _wake = Wake;
        _ = WakeWhenSyncedAsync();
        var checkedAt = _time.GetTimestamp();
        var routing = Kernel.WatchRouting();
        string? last = null;
        while (true)
        {
            // A round starts processes. Changes to WireGuard's peers and VXLAN's entries are not announced, but they silence a tunnel.
            var isAtRest = last is null && _plan is not null && IsUpToDate() && !Table.HasDrift && !HasDoubt;
            var complaint = isAtRest ? await ProbeAtRestAsync(cancellationToken) : null;
            if (!isAtRest || HasDoubt)
            {
                _ = Interlocked.Exchange(ref haveNodesChanged, false);
                var hasDrift = Table.TakeDrift() | routing.TakeDrift();
                var isCheck = hasDrift || _time.GetElapsedTime(checkedAt) >= (_plan is null ? s_checkPeriod : s_probePeriod) - TimeSpan.FromSeconds(1);
                checkedAt = isCheck ? _time.GetTimestamp() : checkedAt;
                complaint = await RoundAsync(nodes.HasSynced ? nodes.Indexer.List() : null, isCheck, cancellationToken);
            }

            if (complaint is not null && complaint != last)
            {
                _logger.LogWarning("Failed to sync the tunnels to other nodes, will retry: {Reason}", complaint);
            }

            last = complaint;
            await Task.Delay(_options.MinSyncPeriod * 4, _time, cancellationToken);

            // The other end of a new tunnel is made a moment after ours.
            var needsRounds = complaint is not null || _plan is not null;
            var pause = needsRounds ? s_probePeriod : s_checkPeriod;
            do
            {
                await wakeup.WaitAsync(Polling.Align(_eagerRounds > 0 ? TimeSpan.FromSeconds(1) : pause), cancellationToken);
            }
            while (!needsRounds && IsUpToDate());
        }

        bool IsUpToDate() => _isPlanned && _eagerRounds == 0 && !Volatile.Read(ref haveNodesChanged) && !routing.HasDrift
            && Kernel.IsReliable && _time.GetElapsedTime(checkedAt) < Kernel.ResyncInterval;

        void Wake()
        {
            Volatile.Write(ref haveNodesChanged, true);
            wakeup.Call();
        }

        async Task WakeWhenSyncedAsync()
        {
            await nodes.WaitForSyncAsync(cancellationToken);
            Wake();
        }

        // A node's heartbeat changes it every few seconds.
        void OnUpdate(Node before, Node after)
        {
            if (before.Spec?.PodCIDR != after.Spec?.PodCIDR || !Equals(OverlayPlan.AddressOf(before), OverlayPlan.AddressOf(after)) || OfferIn(before) != OfferIn(after))
            {
                Wake();
            }
        }
    }

    /// <summary>One round. Null when all of it succeeded, else what did not.</summary>
    /// <param name="nodes">All nodes; null while they are not known.</param>
    /// <param name="isCheck">Whether to make again what others may have removed.</param>
    /// <param name="cancellationToken">Stops.</param>
    internal async Task<string?> RoundAsync(IReadOnlyCollection<Node>? nodes, bool isCheck, CancellationToken cancellationToken)
    {
        try
        {
            var own = nodes?.FirstOrDefault(n => n.Metadata.Name == _options.NodeName);
            _isPlanned = own is not null && await PlanAsync(own, nodes!, cancellationToken);
            var complaint = await ApplyAsync(isCheck, cancellationToken);
            var ofOffer = _isPlanned ? await OfferAsync(own!, cancellationToken) : null;
            _eagerRounds = Math.Max(0, _eagerRounds - 1);
            return await ProbeAsync(complaint, cancellationToken) ?? ofOffer;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or SocketException)
        {
            return e.Message;
        }
    }

    private async Task<string?> ProbeAtRestAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await ProbeAsync(complaint: null, cancellationToken);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or SocketException)
        {
            return e.Message;
        }
    }

    /// <returns>The complaint, unless the probe changed the plan and applied it again.</returns>
    private async Task<string?> ProbeAsync(string? complaint, CancellationToken cancellationToken)
    {
        if (!HasTunnels(_plan))
        {
            return complaint;
        }

        var before = _plan!;
        _plan = await _probe.TryAsync(before, cancellationToken);
        Tell(before, _plan);
        return _plan.ToText() == before.ToText() ? complaint : await ApplyAsync(isCheck: false, cancellationToken);
    }

    private static bool HasTunnels(OverlayPlan? plan) => plan?.Peers.Any(p => p.Way != Way.Plain) == true;

    private static string? OfferIn(Node node) => node.Metadata.Annotations?.GetValueOrDefault(OverlayOffer.Annotation);

    private void Restore()
    {
        try
        {
            if (File.Exists(_file))
            {
                (_saved, _applied) = (File.ReadAllText(_file), null);
                _plan = _options.Overlay == OverlayMode.Never ? null : OverlayPlan.Parse(_saved);
                _ = Publish();
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _logger.LogWarning("Failed to read the saved tunnels: {Reason}", e.Message);
        }
    }

    /// <summary>False when the node has no range or address just now: then all stays as it is.</summary>
    private async Task<bool> PlanAsync(Node own, IReadOnlyCollection<Node> nodes, CancellationToken cancellationToken)
    {
        var ranges = PodRanges.Of(nodes, _options.NodeName, _options.ClusterCidr);
        if (ranges.Own is not { All: var ownRanges } || OverlayPlan.AddressOf(own) is not { } address)
        {
            return false;
        }

        var device = (await IpListing.ReadAsync("ip", ["address", "show", "to", address.ToString()], cancellationToken)).Find(l => l.Addresses().Any(a => a.Text("local") is not null));
        if (device.Number("mtu") is not { } mtu || !AddressRules.TryParseAround($"{address}/{device.Addresses().Min(a => a.Number("prefixlen"))}", out var link))
        {
            return false;
        }

        _linkMtu = mtu;
        var dropsPods = _options.Overlay != OverlayMode.Never && LinkDropsPods(own, link, ranges.Others);
        if (_options.Overlay == OverlayMode.Never || (_options.Overlay == OverlayMode.Auto && !dropsPods && !OverlayPlan.IsNeeded(address, link, ranges.Others)))
        {
            (_offer, _plan) = (null, null);
            return true;
        }

        // Whether there is WireGuard is asked once in a process: an offer that wavers would move all peers to and fro.
        _offer = new OverlayOffer(link, _options.Overlay == OverlayMode.Always, _offer is null && MayEncrypt ? await _wireGuard.PrepareAsync(cancellationToken) : _offer?.Key)
        {
            LinkDropsPods = dropsPods,
        };
        var known = (address.Equals(_plan?.Address) ? _plan.Peers : []).ToLookup(p => p.Identity, p => p.PathMtu);
        var peers = OverlayPlan.Choose(address, _offer, ranges.Others).ConvertAll(p => p with { PathMtu = known[p.Identity].FirstOrDefault() });
        _eagerRounds = peers.Exists(p => p.Way != Way.Plain && !known.Contains(p.Identity)) ? 10 : _eagerRounds;
        _plan = new OverlayPlan(address, ownRanges, mtu, peers);
        return true;
    }

    // Working tunnels end the evidence, so the finding stays: in the Node for the next process, and in memory for a Node that is recreated.
    private bool LinkDropsPods(Node own, IPNetwork link, IEnumerable<(Node Node, IPNetwork Range)> others)
    {
        if (_offer?.LinkDropsPods == true || OverlayOffer.Of(own)?.LinkDropsPods == true)
        {
            return true;
        }

        // One working neighbour shows that the link is not at fault. The silent one will then find that out about itself.
        var neighbours = others.Where(o => !Carries(o.Range) && OverlayPlan.AddressOf(o.Node) is { } address && link.Contains(address)).ToList();
        var silent = neighbours.Exists(o => _silent.Works(o.Range)) ? null : neighbours.Find(o => _silent.HasNeverWorked(o.Range, WasJustTunnelled(o.Range))).Node;
        if (silent is not null)
        {
            _logger.LogWarning("{Node} answers, but the network drops its pods' addresses: trying tunnels on this subnet too", silent.Metadata.Name);
        }

        return silent is not null;

        bool WasJustTunnelled(IPNetwork range) => _carriedUntil.TryGetValue(range, out var left) && _time.GetElapsedTime(left) < TimeSpan.FromMinutes(2);
    }

    private async Task<string?> ApplyAsync(bool isCheck, CancellationToken cancellationToken)
    {
        var text = _plan?.ToText() ?? "";
        string? complaint = null;
        if (text != _applied || (isCheck && _options.ReconcileNetwork && _plan is not null))
        {
            complaint = _plan is null ? await Devices.RemoveAsync(cancellationToken) : await Devices.ApplyAsync(_plan, cancellationToken);
            _applied = complaint is null ? text : null;
        }

        // At checks too: a pod may have been made with the configuration of a moment before.
        if ((Publish() || (isCheck && _podMtu > 0)) && _options is { CniConfigFolder: not null, Mtu: 0 })
        {
            await PodLinks.SetMtuAsync(_podMtu > 0 ? _podMtu : OverlayPlan.UsualMtu, cancellationToken);
        }

        return complaint ?? Save(text);
    }

    /// <summary>Lets the proxier know. True when the pods' MTU is another.</summary>
    private bool Publish()
    {
        var carried = (_plan?.Peers ?? []).Where(p => p.IsTunnelled).SelectMany(p => p.Ranges).ToHashSet();
        var mtu = (_plan?.PodMtu() ?? _linkMtu) is var found and < OverlayPlan.UsualMtu ? found : 0;
        var (isResized, isMoved) = (mtu != _podMtu, !carried.SetEquals(_carried));
        foreach (var range in _carried.Except(carried))
        {
            _carriedUntil[range] = _time.GetTimestamp();
        }

        (_carried, _podMtu) = (carried, mtu);
        if (isResized || isMoved)
        {
            Changed?.Invoke();
        }

        return isResized;
    }

    private string? Save(string text)
    {
        try
        {
            if (_file is not null && text != _saved)
            {
                AtomicFile.Write(_file, Encoding.UTF8.GetBytes(text), durable: true);
                _saved = text;
            }

            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return $"failed to save tunnels: {e.Message}";
        }
    }

    private async Task<string?> OfferAsync(Node own, CancellationToken cancellationToken)
    {
        if (OfferIn(own) == _offer?.ToString())
        {
            return null;
        }

        var patch = $$$"""{"metadata":{"annotations":{"{{{OverlayOffer.Annotation}}}":{{{(_offer is null ? "null" : $"\"{_offer}\"")}}} } } }""";
        using var late = new CancellationTokenSource(s_probePeriod, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancellationToken);
        try
        {
            await _asNode.PatchAsync<Node>(null, _options.NodeName, Patch.Merge(Encoding.UTF8.GetBytes(patch)), null, either.Token);
            return null;
        }
        catch (Exception e) when (e is ApiException or ApiUnavailableException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            return $"failed to publish the tunnel settings: {e.Message}";
        }
    }

    private void Tell(OverlayPlan before, OverlayPlan after)
    {
        foreach (var (was, peer) in before.Peers.Zip(after.Peers))
        {
            if (peer.PathMtu > 0 && peer.PathMtu != was.PathMtu)
            {
                _logger.LogInformation("Routing to pods on {Machine} through {Way}, path MTU {Bytes}", peer.Address, peer.Way, peer.PathMtu);
            }
            else if (peer.Way != Way.Plain && peer.PathMtu == 0 && (was.PathMtu > 0 || _eagerRounds == 1))
            {
                _logger.LogWarning("The tunnel to {Machine} is not responding: check that no firewall blocks the {Way} UDP port", peer.Address, peer.Way);
            }
        }
    }
}
