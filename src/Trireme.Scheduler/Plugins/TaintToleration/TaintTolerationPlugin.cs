using Trireme.Api.Models.Core.V1;
using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.TaintToleration;

/// <summary>A node with an untolerated NoSchedule or NoExecute taint is out; one with few untolerated PreferNoSchedule taints is better.</summary>
internal sealed class TaintTolerationPlugin : IFilterPlugin, IPreScorePlugin, IScorePlugin, IEnqueueExtensions
{
    /// <summary>It does not name the taint: who may read a pod may not be allowed to read nodes.</summary>
    private static readonly SchedulingStatus s_untolerated = SchedulingStatus.Unresolvable("TaintToleration", "node(s) had untolerated taint(s)");

    public string Name => "TaintToleration";

    public IReadOnlyList<ClusterEventWithHint> EventsToRegister { get; } =
    [
        new(new ClusterEvent(EventResource.Node, EventAction.Add | EventAction.UpdateNodeTaint), AfterNodeChanged),
        new(new ClusterEvent(EventResource.PendingPod, EventAction.UpdatePodToleration)),
    ];

    public SchedulingStatus Filter(CycleState state, PodInfo pod, NodeInfo node) =>
        node.Taints.Length == 0 || pod.Tolerations.FirstUntolerated(node.Taints) is null ? SchedulingStatus.Success : s_untolerated;

    public SchedulingStatus PreScore(CycleState state, PodInfo pod, ReadOnlySpan<NodeInfo> nodes, Snapshot snapshot)
    {
        foreach (var node in nodes)
        {
            if (Array.Exists(node.Taints, t => t.Effect == TaintEffect.PreferNoSchedule))
            {
                return SchedulingStatus.Success;
            }
        }

        // Every node would get the same score.
        return SchedulingStatus.Skip;
    }

    public long Score(CycleState state, PodInfo pod, NodeInfo node) => pod.Tolerations.CountDisliked(node.Taints);

    public void NormalizeScores(CycleState state, PodInfo pod, ReadOnlySpan<NodeInfo> nodes, Span<long> scores) =>
        NodeScore.Normalize(scores, reverse: true);

    private static QueueingHint AfterNodeChanged(PodInfo pod, in ClusterChange change)
    {
        if (change.NewNode is null)
        {
            return QueueingHint.Queue;
        }

        var tolerated = change.OldNode is not null && pod.Tolerations.FirstUntolerated(change.OldNode.Taints) is null;
        return !tolerated && pod.Tolerations.FirstUntolerated(change.NewNode.Taints) is null ? QueueingHint.Queue : QueueingHint.Skip;
    }
}
