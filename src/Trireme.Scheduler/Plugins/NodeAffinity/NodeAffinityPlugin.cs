using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.NodeAffinity;

/// <summary><c>nodeSelector</c> and required node affinity choose nodes; preferred terms rank them by the sum of their weights.</summary>
internal sealed class NodeAffinityPlugin : IPreFilterPlugin, IFilterPlugin, IPreScorePlugin, IScorePlugin, IEnqueueExtensions
{
    private static readonly SchedulingStatus s_mismatch =
        SchedulingStatus.Unresolvable("NodeAffinity", "node(s) didn't match Pod's node affinity/selector");

    private static readonly SchedulingStatus s_conflict =
        SchedulingStatus.Unresolvable("NodeAffinity", "pod affinity terms conflict");

    private static readonly CycleStateKey<SelectedNodes> s_key = new();

    public string Name => "NodeAffinity";

    public IReadOnlyList<ClusterEventWithHint> EventsToRegister { get; } =
    [
        new(new ClusterEvent(EventResource.Node, EventAction.Add | EventAction.UpdateNodeLabel), AfterNodeChanged),
    ];

    public PreFilterResult PreFilter(CycleState state, PodInfo pod, Snapshot snapshot)
    {
        if (pod.NodeAffinity.IsEmpty)
        {
            return PreFilterResult.Skip;
        }

        // Each pod of a DaemonSet names another node: what is found out for one is of no use to the next.
        if (pod.NodeAffinity.NodeNames() is { } names)
        {
            return names.Count == 0 ? new PreFilterResult(s_conflict) : new PreFilterResult(SchedulingStatus.Success, names);
        }

        state.Write(s_key, snapshot.Layout.SelectedBy(pod)!);
        return PreFilterResult.Success;
    }

    public SchedulingStatus Filter(CycleState state, PodInfo pod, NodeInfo node) =>
        state.Read(s_key)?.Contains(node) ?? pod.NodeAffinity.Matches(node.Name, node.Labels) ? SchedulingStatus.Success : s_mismatch;

    public SchedulingStatus PreScore(CycleState state, PodInfo pod, ReadOnlySpan<NodeInfo> nodes, Snapshot snapshot) =>
        !pod.NodeAffinity.HasPreferences ? SchedulingStatus.Skip : SchedulingStatus.Success;

    public long Score(CycleState state, PodInfo pod, NodeInfo node) => pod.NodeAffinity.Preference(node.Name, node.Labels);

    public void NormalizeScores(CycleState state, PodInfo pod, ReadOnlySpan<NodeInfo> nodes, Span<long> scores) =>
        NodeScore.Normalize(scores, reverse: false);

    private static QueueingHint AfterNodeChanged(PodInfo pod, in ClusterChange change)
    {
        if (change.NewNode is null)
        {
            return QueueingHint.Queue;
        }

        var matched = change.OldNode is not null && pod.NodeAffinity.Matches(change.OldNode.Name, change.OldNode.Labels);
        return !matched && pod.NodeAffinity.Matches(change.NewNode.Name, change.NewNode.Labels) ? QueueingHint.Queue : QueueingHint.Skip;
    }
}
