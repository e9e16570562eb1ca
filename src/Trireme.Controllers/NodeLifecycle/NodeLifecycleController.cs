using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;
using Trireme.Primitives;

namespace Trireme.Controllers.NodeLifecycle;

/// <summary>Notices nodes that no longer answer, says so in their conditions and taints, and takes their pods out of Services.</summary>
/// <remarks>
/// Every few seconds: 1. look at all signs of life (<see cref="NodeHealth"/>). 2. A silent node's conditions turn Unknown. For a node, as
/// soon as its conditions change: 3. set the taints that they call for (<see cref="NodeTaints"/>); NoExecute at a limited rate, and only if its pods may be
/// evicted (<see cref="NodeDisruption"/>). 4. Mark its pods not ready, unless no node is well. Evicting is <see cref="TaintEvictionController"/>'s.
/// Nodes that answer but report problems are handled by <see cref="ProblemResponder"/>.
/// </remarks>
internal sealed class NodeLifecycleController : Controller
{
    public const string ByNode = "node";
    private const string LeaseNamespace = "kube-node-lease";

    // Conditions that only the kubelet can vouch for.
    private static readonly string[] s_kubeletConditions = ["Ready", "MemoryPressure", "DiskPressure", "PIDPressure"];

    private readonly ISharedInformer<Node> _nodes;
    private readonly ISharedInformer<Lease> _leases;
    private readonly ISharedInformer<Pod> _pods;
    private readonly IEventRecorder _events;
    private readonly NodeHealth _health;
    private readonly NodeDisruption _disruption;
    private readonly NodeFailureMonitor _failures;
    private readonly ProblemResponder _responder;
    private readonly RateLimiter _evictionRate;
    private readonly RateLimiter _slowEvictionRate;

    public NodeLifecycleController(ControllerContext context, NodeDisruption disruption)
        : base("node-lifecycle-controller", context, 4)
    {
        _disruption = disruption;
        disruption.AwaitJudge();
        _health = new NodeHealth(context.Options.NodeMonitorGracePeriod, context.TimeProvider);

        // A whole zone of a small cluster may be given up at once; in a large one a node every ten seconds, as upstream.
        _evictionRate = new RateLimiter(0.1, 5, context.TimeProvider);
        _slowEvictionRate = new RateLimiter(0.01, 1, context.TimeProvider);
        _events = context.EventRecorder("node-controller");
        _nodes = context.Informers.For<Node>();
        _pods = context.Informers.For<Pod>();

        // A watch of their own: heartbeats must not wait behind what anybody writes to other Leases.
        _leases = context.Informers.Filtered<Lease>(LeaseNamespace, new ListOptions());
        _failures = disruption.Failures = new NodeFailureMonitor(context, _leases, OnSuspect);
        _responder = new ProblemResponder(context, disruption, Logger);
        AddNodeIndex(_pods);
        _nodes.AddEventHandler(new ResourceEventHandler<Node>(Enqueue, OnNodeUpdated));
    }

    /// <summary>The key of the responder's step. It runs in a worker, so that evictions never delay the check of heartbeats.</summary>
    internal static NamespacedName Problems { get; } = new("cluster", "problems");

    /// <summary>The Leases of nodes, as far as it has heard of them.</summary>
    internal IIndexer<Lease> Leases => _leases.Indexer;

    /// <summary>Adds the index of pods by node.</summary>
    public static void AddNodeIndex(ISharedInformer<Pod> pods)
    {
        pods.Indexer.AddIndex(ByNode, static pod => string.IsNullOrEmpty(pod.Spec?.NodeName) ? [] : [pod.Spec.NodeName]);
    }

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (key == Problems)
        {
            await _responder.StepAsync(cancellationToken);
            return ReconcileResult.Done;
        }

        if (_nodes.Indexer.Get(null, key.Name) is not { Metadata.DeletionTimestamp: null } node)
        {
            return ReconcileResult.Done;
        }

        var result = new ReconcileResult(_failures.NextCheck(key.Name));
        await ConfirmFailureAsync(node, cancellationToken);
        var hasFailed = _failures.FailureOf(node) is not null;
        if (hasFailed && NeedsUnknown(node))
        {
            // The update queues the node again; the delay is for a conflict.
            await SetUnknownAsync(node, cancellationToken);
            return ReconcileResult.After(TimeSpan.FromMilliseconds(250));
        }

        // 3. The rate limit guards against misread silence, which a confirmed failure rules out.
        var measures = _disruption.MeasuresFor(node);
        var mayEvict = measures >= PodMeasures.EvictSlowly;
        if (mayEvict && !hasFailed && !HasNoExecute(node) && !(measures == PodMeasures.Evict ? _evictionRate : _slowEvictionRate).TryAcquire())
        {
            mayEvict = false;
            result = ReconcileResult.After(TimeSpan.FromSeconds(2));
        }

        if (NodeTaints.Wanted(node, mayEvict, Time.GetUtcNow()) is { } taints)
        {
            await Client.PatchAsync<Node>(null, key.Name, TaintsPatch(node, taints), null, cancellationToken);
        }
        else if (hasFailed)
        {
            _disruption.AnnounceFailure(node);
        }

        // 4. A running kubelet would write its own status back. Services avoid its pods by the node's taint instead.
        if (measures >= PodMeasures.MarkNotReady && !ProblemResponse.ExplainsNotReady(node))
        {
            await MarkPodsNotReadyAsync(node, cancellationToken);
        }

        return result;
    }

    // What this process did not see as leader it does not hold against a node.
    protected override void OnTermStarted() => ForgetObservations();

    protected override async Task RunBackgroundAsync(CancellationToken cancellationToken)
    {
        using var watch = Context.Options.WatchHalts(Time);
        var halts = 0;
        await EveryAsync(
            Context.Options.NodeMonitorPeriod,
            async stop =>
            {
                if (Context.Options.NodeOutages is { } outages)
                {
                    _health.Outages = await outages(stop);
                }

                if (watch.Halts is var now && now != halts)
                {
                    // A process that stood still saw nothing; what did not reach it is no silence of the nodes'.
                    halts = now;
                    ForgetObservations();
                }

                await MonitorAsync(stop);
            },
            cancellationToken);

        // What held in this term says nothing about the beginning of the next.
        _disruption.Update(null, Time.GetTimestamp());
        _responder.Reset();
    }

    /// <summary>One look at all nodes.</summary>
    internal async Task MonitorAsync(CancellationToken cancellationToken)
    {
        // 1.
        var nodes = _nodes.Indexer.List();
        _health.Retain(name => _nodes.Indexer.Get(null, name) is not null);
        foreach (var node in nodes)
        {
            _health.Observe(node.Metadata.Name!, NodeDisruption.ZoneOf(node), SignOf(node), node.Readiness() is not "False");
        }

        var verdicts = _health.Judge();

        // Machines that start minutes apart have not failed, and tolerations count from the end of that wait.
        var isClusterOff = Context.Options.IsClusterOff();
        verdicts = isClusterOff ? verdicts with { IsMassFailure = true } : verdicts;
        if (_disruption.Update(verdicts, Time.GetTimestamp()) && !isClusterOff)
        {
            Logger.LogWarning("{State}", verdicts.IsMassFailure
                ? "No node is healthy: assuming that nodes cannot reach the API server, and suspending pod eviction"
                : "Nodes are responding again");
        }

        if (verdicts.IsMassFailure)
        {
            // Nodes that cannot reach the API cannot report a recovery either.
            _responder.Reset();
        }

        if (_responder.HasWork)
        {
            Queue.Add(Problems);
        }

        // 2.
        var lost = new List<Node>();
        foreach (var node in nodes)
        {
            var isSilent = verdicts.Silent.Contains(node.Metadata.Name!);
            if (isSilent && NeedsUnknown(node))
            {
                lost.Add(node);
            }
            else if (isSilent || node.Readiness() is "False" || _failures.FailureOf(node) is not null)
            {
                // Again and again: what was held back by the rate or by a mass failure is due some time.
                Enqueue(node);
            }
        }

        await Batches.ForEachAsync(lost, node => SetUnknownAsync(node, cancellationToken));
    }

    private void ForgetObservations()
    {
        _health.Clear();
        _responder.Reset();
    }

    private void OnSuspect(string name)
    {
        if (_nodes.Indexer.Get(null, name) is { } node)
        {
            Enqueue(node);
        }
    }

    private async Task ConfirmFailureAsync(Node node, CancellationToken cancellationToken)
    {
        if (await _failures.ConfirmAsync(node.Metadata.Name!, cancellationToken) is { } failure)
        {
            Logger.LogWarning("Node {Node} has failed: {Evidence}", node.Metadata.Name, failure);
            _events.Event(node, "Warning", "NodeFailed", $"Node {node.Metadata.Name} has failed: {failure}");
            Context.Metrics.CountNodeFailure();
        }
    }

    private SignOfLife SignOf(Node node)
    {
        var lease = _leases.Indexer.Get(LeaseNamespace, node.Metadata.Name!);

        // SetUnknownAsync must leave this value unchanged, or its own write would restart the grace period.
        var heartbeat = node.Status?.Conditions?.Find(c => c.Type == "Ready")?.LastHeartbeatTime
            ?? node.Metadata.CreationTimestamp;
        return new SignOfLife(node.Metadata.Uid, lease?.Spec?.RenewTime, heartbeat);
    }

    private static bool NeedsUnknown(Node node) =>
        Array.Exists(s_kubeletConditions, type => node.Status?.Conditions?.Find(c => c.Type == type) is { } condition ? condition.Status != "Unknown" : type == "Ready");

    private async Task SetUnknownAsync(Node node, CancellationToken cancellationToken)
    {
        var now = Time.GetUtcNow();
        var changed = node.Clone();
        var conditions = (changed.Status ??= new NodeStatus()).Conditions ??= [];
        foreach (var type in s_kubeletConditions)
        {
            var condition = conditions.Find(c => c.Type == type);
            if (condition?.Status == "Unknown" || (condition is null && type != "Ready"))
            {
                continue;
            }

            var never = condition is null;
            if (condition is null)
            {
                conditions.Add(condition = new NodeCondition { Type = type, LastHeartbeatTime = node.Metadata.CreationTimestamp });
            }

            condition.Status = "Unknown";
            condition.Reason = never ? "NodeStatusNeverUpdated" : "NodeStatusUnknown";
            condition.Message = never ? "Kubelet never posted node status." : "Kubelet stopped posting node status.";
            condition.LastTransitionTime = now;
        }

        try
        {
            await Client.UpdateStatusAsync(changed, cancellationToken);
            Logger.LogWarning("Node {Node} stopped sending heartbeats, its conditions are now Unknown", node.Metadata.Name);
            _events.Event(node, "Normal", "NodeNotReady", $"Node {node.Metadata.Name} status is now: NodeNotReady");
        }
        catch (ApiException e) when (e.IsConflict || e.IsNotFound)
        {
            // It changed meanwhile, which may well be a sign of life: the next look decides.
            Logger.LogDebug("Node {Node}: {Reason}", node.Metadata.Name, e.Message);
        }
    }

    private async Task MarkPodsNotReadyAsync(Node node, CancellationToken cancellationToken)
    {
        foreach (var pod in _pods.Indexer.ByIndex(ByNode, node.Metadata.Name!))
        {
            if (!pod.IsReady())
            {
                continue;
            }

            var condition = pod.Condition("Ready")!.Clone();
            condition.Status = "False";
            condition.LastTransitionTime = Time.GetUtcNow();
            try
            {
                await Client.PatchStatusAsync(new PodStatusPatch(pod, condition) { ThisVersionOnly = true }, cancellationToken);
                _events.Event(pod, "Warning", "NodeNotReady", "Node is not ready");
            }
            catch (ApiException e) when (e.IsNotFound)
            {
                // Gone is not ready enough.
            }
        }
    }

    private void OnNodeUpdated(Node old, Node now)
    {
        if (!SameConditions(old, now) || old.Spec?.Unschedulable != now.Spec?.Unschedulable || (old.Spec?.Taints?.Count ?? 0) != (now.Spec?.Taints?.Count ?? 0))
        {
            Enqueue(now);
        }
    }

    private static bool SameConditions(Node old, Node now)
    {
        static IEnumerable<(string?, string?)> Of(Node node) => (node.Status?.Conditions ?? []).Select(c => (c.Type, c.Status));
        return Of(old).SequenceEqual(Of(now));
    }

    private static bool HasNoExecute(Node node) => node.Spec?.Taints?.Exists(t => t.Effect == "NoExecute" && NodeTaints.IsHealth(t)) == true;

    internal static Patch TaintsPatch(Node node, List<Taint> taints) => Patch.Merge(GuardedPatch.Of(node.Metadata, thisVersionOnly: true, beside: writer =>
    {
        writer.WriteStartObject("spec"u8);
        writer.WriteStartArray("taints"u8);
        taints.ForEach(t => t.Write(writer));
        writer.WriteEndArray();
        writer.WriteEndObject();
    }));
}
