using Trireme.Api;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.NodeLifecycle;

/// <summary>Feeds <see cref="FailureEvidence"/> from the informers, and verifies its verdicts. Thread-safe.</summary>
/// <remarks>Informers also run on standby, so a new leader can act on what it saw before its term.</remarks>
internal sealed class NodeFailureMonitor
{
    private readonly Lock _lock = new();
    private readonly FailureEvidence _evidence = new();

    // What the evidence includes. An informer's cache is ahead of its handlers.
    private readonly Dictionary<string, Lease> _leases = new(StringComparer.Ordinal);
    private readonly Dictionary<string, DateTimeOffset?> _statusHeartbeats = new(StringComparer.Ordinal);
    private readonly ControllerContext _context;
    private readonly ISharedInformer<Namespace> _namespaces;
    private readonly Action<string> _onSuspect;
    private readonly long _started;

    public NodeFailureMonitor(ControllerContext context, ISharedInformer<Lease> leases, Action<string> onSuspect)
    {
        _context = context;
        _onSuspect = onSuspect;
        _started = context.TimeProvider.GetTimestamp();
        _namespaces = context.Informers.For<Namespace>();
        context
            .Informers.For<Node>()
            .AddEventHandler(new ResourceEventHandler<Node>(node => OnNode(node, node), OnNode, OnNodeDeleted));
        leases.AddEventHandler(
            new ResourceEventHandler<Lease>(lease => OnLease(lease, lease), OnLease, OnLeaseDeleted)
        );
    }

    private TimeSpan Now => _context.TimeProvider.GetElapsedTime(_started);

    private bool IsEnabled =>
        FailoverSwitches.Of(_namespaces.Indexer.Get(null, FailoverSwitches.NamespaceName)?.Metadata).FastFailover;

    private bool MayAct => IsEnabled && !_context.Options.IsAutomationPaused();

    /// <summary>The node's confirmed failure, while the evidence holds and fast failover may act on it.</summary>
    public NodeFailure? FailureOf(Node node)
    {
        var name = node.Metadata.Name!;
        NodeFailure? failure;
        lock (_lock)
        {
            var isSeen = _statusHeartbeats.GetValueOrDefault(name) == StatusHeartbeat(node);
            failure = isSeen && _evidence.IsConfirmed(name) ? _evidence.Judge(name, Now) : null;
        }

        return failure is not null && MayAct ? failure : null;
    }

    /// <summary>When to call <see cref="ConfirmAsync"/> again even if nothing happens; null for never.</summary>
    public TimeSpan? NextCheck(string node)
    {
        lock (_lock)
        {
            return _evidence.NextCheck(node, Now);
        }
    }

    /// <summary>Confirms a node's failure if the evidence suffices. Returns each failure once.</summary>
    public async Task<NodeFailure?> ConfirmAsync(string node, CancellationToken cancellationToken)
    {
        Lease? seen;
        lock (_lock)
        {
            var isDue = !_evidence.IsConfirmed(node) && _evidence.Judge(node, Now) is not null;
            seen = isDue ? _leases.GetValueOrDefault(node) : null;
        }

        if (seen is null || !MayAct)
        {
            return null;
        }

        // The watch may have stalled just before the node's next renewal.
        var stored = await _context
            .Client.Confirmed()
            .FindAsync<Lease>(seen.Metadata.Namespace, node, cancellationToken);
        lock (_lock)
        {
            return stored?.Spec?.RenewTime == seen.Spec?.RenewTime ? _evidence.Confirm(node, Now) : null;
        }
    }

    /// <summary>Whether this version of a Lease is part of the evidence.</summary>
    internal bool HasSeen(Lease lease)
    {
        lock (_lock)
        {
            return _leases.GetValueOrDefault(lease.Metadata.Name!)?.Spec?.RenewTime == lease.Spec?.RenewTime;
        }
    }

    private static DateTimeOffset? StatusHeartbeat(Node node) =>
        node.Status?.Conditions?.Find(condition => condition.Type == NodeConditionType.Ready)?.LastHeartbeatTime;

    private void OnNode(Node old, Node node)
    {
        var name = node.Metadata.Name!;
        var isServer = node.Metadata.Labels?.ContainsKey(WellKnownLabels.ControlPlane) == true;

        // A returning kubelet may post its status before it renews its Lease.
        var postedStatus = node.Readiness() != "Unknown" && StatusHeartbeat(old) != StatusHeartbeat(node);
        lock (_lock)
        {
            if (old.Metadata.Uid != node.Metadata.Uid)
            {
                _evidence.Remove(name);
            }

            _statusHeartbeats[name] = StatusHeartbeat(node);
            _evidence.Observe(name, isServer, PeerReports.Of(node.Metadata), Now, PeerReports.SideOf(node.Metadata));
            if (postedStatus)
            {
                _evidence.Heartbeat(name, Now);
            }
        }

        AnnounceSuspects();
    }

    private void OnLease(Lease old, Lease lease)
    {
        lock (_lock)
        {
            _leases[lease.Metadata.Name!] = lease;
            if (old.Spec?.RenewTime != lease.Spec?.RenewTime)
            {
                _evidence.Heartbeat(lease.Metadata.Name!, Now);
            }
        }

        AnnounceSuspects();
    }

    private void OnNodeDeleted(Node node)
    {
        lock (_lock)
        {
            _statusHeartbeats.Remove(node.Metadata.Name!);
            _evidence.Remove(node.Metadata.Name!);
        }
    }

    private void OnLeaseDeleted(Lease lease)
    {
        lock (_lock)
        {
            _leases.Remove(lease.Metadata.Name!);
        }
    }

    private void AnnounceSuspects()
    {
        if (!IsEnabled)
        {
            return;
        }

        List<string> suspects;
        lock (_lock)
        {
            suspects = _evidence.Suspects(Now);
        }

        suspects.ForEach(_onSuspect);
    }
}
