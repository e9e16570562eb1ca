using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.NodeLifecycle;

/// <summary>Deletes pods from nodes whose NoExecute taints they do not tolerate, or no longer: each after the seconds that its tolerations grant.</summary>
/// <remarks>
/// The seconds count from when this process first saw the taint, on standby too, or from the end of a mass failure; clocks of other machines play no part.
/// Nobody is evicted for a node's silence as long as that may mean something else (<see cref="NodeDisruption"/>). A pod that a lost node never acknowledged
/// has nothing to wait for and goes at once, where Kubernetes would let it hang for the five minutes of its default toleration.
/// </remarks>
internal sealed class TaintEvictionController : Controller
{
    private static readonly TimeSpan s_lookAgain = TimeSpan.FromSeconds(5);

    private readonly ISharedInformer<Node> _nodes;
    private readonly ISharedInformer<Pod> _pods;
    private readonly IEventRecorder _events;
    private readonly NodeDisruption _disruption;
    private readonly PodWorkloads _workloads;
    private readonly VolumeFailover _volumeFailover;

    // First sight of each NoExecute taint, by node and key; written by informer handlers, read by workers.
    private readonly Lock _lock = new();
    private readonly Dictionary<string, Dictionary<string, long>> _seen = [];

    public TaintEvictionController(ControllerContext context, NodeDisruption disruption)
        : base("taint-eviction-controller", context, 4)
    {
        _disruption = disruption;
        _workloads = new PodWorkloads(context);
        _volumeFailover = new VolumeFailover(context, disruption);
        _events = context.EventRecorder("taint-eviction-controller");
        _nodes = context.Informers.For<Node>();
        _pods = context.Informers.For<Pod>();
        NodeLifecycleController.AddNodeIndex(_pods);
        disruption.NodeFailed += EnqueuePods;
        _nodes.AddEventHandler(new ResourceEventHandler<Node>(
            OnNode,
            (old, now) =>
            {
                if (!Keys(old).SequenceEqual(Keys(now)))
                {
                    OnNode(now);
                }
            },
            gone => Forget(gone.Metadata.Name!, [])));
        _pods.AddEventHandler(new ResourceEventHandler<Pod>(
            OnPod,
            (old, now) =>
            {
                if (old.Spec?.NodeName != now.Spec?.NodeName || (old.Spec?.Tolerations?.Count ?? 0) != (now.Spec?.Tolerations?.Count ?? 0))
                {
                    OnPod(now);
                }
            }));
    }

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (_pods.Indexer.Get(key.Namespace, key.Name) is not { Metadata.DeletionTimestamp: null } pod
            || string.IsNullOrEmpty(pod.Spec?.NodeName)
            || _nodes.Indexer.Get(null, pod.Spec.NodeName) is not { } node)
        {
            return ReconcileResult.Done;
        }

        var isHeld = _disruption.MeasuresFor(node) == PodMeasures.None && NoExecute(node).Any(NodeTaints.IsHealth);
        var left = Until(node, pod, isHeld);
        var failure = left > TimeSpan.Zero ? await FastFailoverCauseAsync(node, pod, cancellationToken) : null;
        var mayMove = left > TimeSpan.Zero && _volumeFailover.VolumesOf(pod).Count > 0;
        var moves = mayMove && await MovesWithVolumesAsync(pod, cancellationToken);
        if (failure is null && !moves && (left is null || left > TimeSpan.Zero))
        {
            return new ReconcileResult(left).Or(isHeld || mayMove ? s_lookAgain : null);
        }

        if (failure is not null && WaitForImportantPods(node, pod) is { Ticks: > 0 } headStart)
        {
            return ReconcileResult.After(headStart);
        }

        _events.Event(pod, "Normal", "TaintManagerEviction", $"Marking for deletion Pod {key}");
        await NoteDisruptionAsync(pod, cancellationToken);
        await Client.DeleteAsync<Pod>(key.Namespace, key.Name, new DeleteRequest(PreconditionUid: pod.Metadata.Uid), cancellationToken);
        if (failure is not null)
        {
            var message = $"Replacing the stateless pod because node {node.Metadata.Name} has failed: {failure}";
            _events.Event(pod, "Warning", "FastFailover", message);
            Context.Metrics.CountFastEviction();
        }
        else if (moves)
        {
            var message = $"Moving the pod and its replicated volumes because node {node.Metadata.Name} is unreachable";
            _events.Event(pod, "Warning", "VolumeFailover", message);
            Context.Metrics.CountFastEviction();
        }

        return ReconcileResult.Done;
    }

    private TimeSpan WaitForImportantPods(Node node, Pod pod) => HeadStart.Remaining(
        pod, _pods.Indexer.ByIndex(NodeLifecycleController.ByNode, node.Metadata.Name!), Time.GetElapsedTime(FirstSeen(node.Metadata.Name!, WellKnownTaints.Unreachable)));

    /// <summary>The failure for which the pod is replaced before its toleration ends, or null.</summary>
    private async Task<NodeFailure?> FastFailoverCauseAsync(Node node, Pod pod, CancellationToken cancellationToken)
    {
        // The taints come first: they keep the replacement off this node.
        var hasFailed = Keys(node).Contains(WellKnownTaints.Unreachable) && _disruption.FailureOf(node) is not null;
        var applies = hasFailed && await _workloads.MayLeaveAtOnceAsync(pod, claimsCanMove: false, cancellationToken);

        // The node may have returned during that request.
        return applies ? _disruption.FailureOf(node) : null;
    }

    // A pod that stays would keep the volume attached, and the other's eviction would gain nothing.
    private async Task<bool> MovesWithVolumesAsync(Pod pod, CancellationToken cancellationToken)
    {
        var sharers = _pods.Indexer.ByIndex(NodeLifecycleController.ByNode, pod.Spec!.NodeName!)
            .Where(other => other.Metadata.Uid != pod.Metadata.Uid && other.IsActive() && _volumeFailover.ShareExclusiveVolume(pod, other));
        foreach (var member in sharers.Append(pod))
        {
            if (!await MayLeaveWithVolumesAsync(member, cancellationToken))
            {
                return false;
            }
        }

        return true;
    }

    private async Task<bool> MayLeaveWithVolumesAsync(Pod pod, CancellationToken cancellationToken)
    {
        var mayOverlap = _workloads.CachedPolicyOf(pod).Overlap is null;
        return _volumeFailover.CanLeave(pod, mayOverlap)
            && await _workloads.MayLeaveAtOnceAsync(pod, claimsCanMove: true, cancellationToken)
            && _volumeFailover.CanLeave(pod, mayOverlap);
    }

    /// <summary>How long the pod may stay; null for ever.</summary>
    private TimeSpan? Until(Node node, Pod pod, bool exceptHealth)
    {
        TimeSpan? shortest = null;
        var tolerations = new Tolerations(pod.Spec!.Tolerations);
        foreach (var taint in NoExecute(node).Where(t => !exceptHealth || !NodeTaints.IsHealth(t)))
        {
            var granted = tolerations.Grace(taint);
            if (granted is null)
            {
                continue;
            }

            // The kubelet of a node that then fell silent never said that it took the pod: there is no work to wait for.
            if (taint.Key == WellKnownTaints.Unreachable && pod.Status?.StartTime is null)
            {
                granted = TimeSpan.Zero;
            }

            var since = FirstSeen(node.Metadata.Name!, taint.Key!);
            since = NodeTaints.IsHealth(taint) ? _disruption.CountsFrom(node.Metadata.Name!, since) : since;
            var left = granted.Value - Time.GetElapsedTime(since);
            shortest = shortest is { } other && other < left ? other : left;
        }

        return shortest;
    }

    private async Task NoteDisruptionAsync(Pod pod, CancellationToken cancellationToken)
    {
        var condition = new PodCondition
        {
            Type = PodConditionType.DisruptionTarget,
            Status = "True",
            Reason = "DeletionByTaintManager",
            Message = "Taint manager: deleting due to NoExecute taint",
            LastTransitionTime = Time.GetUtcNow(),
        };
        try
        {
            await Client.PatchStatusAsync(new PodStatusPatch(pod, condition) { ThisVersionOnly = true }, cancellationToken);
        }
        catch (ApiException e) when (e.IsConflict || e.IsNotFound)
        {
            // The condition explains; the deletion is what counts.
        }
    }

    private void OnNode(Node node)
    {
        var keys = Keys(node).ToList();
        Forget(node.Metadata.Name!, keys);
        keys.ForEach(k => FirstSeen(node.Metadata.Name!, k));
        if (keys.Count > 0)
        {
            EnqueuePods(node);
        }
    }

    private void EnqueuePods(Node node)
    {
        // Replacements are created in this order, and the scheduler can only rank those that exist.
        foreach (var pod in _pods.Indexer.ByIndex(NodeLifecycleController.ByNode, node.Metadata.Name!).OrderByDescending(p => p.Spec?.Priority ?? 0))
        {
            Enqueue(pod);
        }
    }

    private void OnPod(Pod pod)
    {
        if (pod.Spec?.NodeName is { Length: > 0 } name && _nodes.Indexer.Get(null, name) is { } node && NoExecute(node).Any())
        {
            Enqueue(pod);
        }
    }

    private long FirstSeen(string node, string key)
    {
        lock (_lock)
        {
            if (!_seen.TryGetValue(node, out var taints))
            {
                _seen[node] = taints = [];
            }

            taints.TryAdd(key, Time.GetTimestamp());
            return taints[key];
        }
    }

    private void Forget(string node, List<string> except)
    {
        lock (_lock)
        {
            if (_seen.Remove(node, out var taints) && except.Count > 0)
            {
                _seen[node] = taints.Where(t => except.Contains(t.Key)).ToDictionary();
            }
        }
    }

    private static IEnumerable<Taint> NoExecute(Node node) => (node.Spec?.Taints ?? []).Where(t => t.Effect == "NoExecute");

    private static IEnumerable<string> Keys(Node node) => NoExecute(node).Select(t => t.Key!).Order(StringComparer.Ordinal);
}
