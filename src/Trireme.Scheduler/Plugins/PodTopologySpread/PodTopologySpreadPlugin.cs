using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.PodTopologySpread;

/// <summary>Spreads pods over the domains of a topology (KEP-895): DoNotSchedule bounds the skew here, ScheduleAnyway ranks nodes in the Score half.</summary>
internal sealed partial class PodTopologySpreadPlugin(IClusterLister lister)
    : IPreFilterPlugin, IPreFilterExtensions, IFilterPlugin, IPreScorePlugin, IScorePlugin, IEnqueueExtensions
{
    private const string PluginName = "PodTopologySpread";

    private static readonly CycleStateKey<FilterState> s_filterKey = new();

    private static readonly SchedulingStatus s_skewTooLarge =
        SchedulingStatus.Unschedulable(PluginName, "node(s) didn't match pod topology spread constraints");

    private static readonly SchedulingStatus s_missingLabel = SchedulingStatus.Unresolvable(
        PluginName, "node(s) didn't match pod topology spread constraints (missing required label)");

    public string Name => PluginName;

    public IReadOnlyList<ClusterEventWithHint> EventsToRegister { get; } =
    [
        new(new ClusterEvent(EventResource.AssignedPod, EventAction.Add | EventAction.Delete | EventAction.UpdatePodLabel), AfterPodChanged),
        new(new ClusterEvent(EventResource.PendingPod, EventAction.UpdatePodLabel)),
        new(new ClusterEvent(EventResource.Node, EventAction.Add | EventAction.Delete | EventAction.UpdateNodeLabel | EventAction.UpdateNodeTaint), AfterNodeChanged),
    ];

    public PreFilterResult PreFilter(CycleState state, PodInfo pod, Snapshot snapshot)
    {
        var constraints = Array.FindAll(pod.SpreadConstraints, c => c.Required);
        if (constraints.Length == 0)
        {
            return PreFilterResult.Skip;
        }

        var topologies = TopologiesOf(constraints, snapshot);
        var limits = constraints.Select((c, i) => new SkewLimit(c, pod, topologies[i], new CountedNodes(c, pod, topologies, snapshot), snapshot));
        state.Write(s_filterKey, new FilterState([.. limits], new int[constraints.Length]));
        return PreFilterResult.Success;
    }

    public SchedulingStatus Filter(CycleState state, PodInfo pod, NodeInfo node)
    {
        var (limits, onTrial) = state.Read(s_filterKey)!;
        for (var i = 0; i < limits.Length; i++)
        {
            if (!limits[i].Topology.Has(node))
            {
                return s_missingLabel;
            }

            if (!limits[i].Allows(node, onTrial[i]))
            {
                return s_skewTooLarge;
            }
        }

        return SchedulingStatus.Success;
    }

    public void AddPod(CycleState state, PodInfo podToSchedule, PodInfo podToAdd, NodeInfo node) => Update(state, podToAdd, node, 1);

    public void RemovePod(CycleState state, PodInfo podToSchedule, PodInfo podToRemove, NodeInfo node) => Update(state, podToRemove, node, -1);

    private static void Update(CycleState state, PodInfo other, NodeInfo node, int change)
    {
        var (limits, onTrial) = state.Read(s_filterKey)!;
        for (var i = 0; i < limits.Length; i++)
        {
            onTrial[i] += limits[i].Counts(other, node) ? change : 0;
        }
    }

    private static Topology[] TopologiesOf(SpreadConstraint[] constraints, Snapshot snapshot) => Array.ConvertAll(constraints, c => snapshot.Layout.TopologyOf(c.TopologyKey));

    private static bool HasAllKeys(NodeInfo node, SpreadConstraint[] constraints)
    {
        foreach (var constraint in constraints)
        {
            if (!node.Labels.ContainsKey(constraint.TopologyKey))
            {
                return false;
            }
        }

        return true;
    }

    private static QueueingHint AfterPodChanged(PodInfo pod, in ClusterChange change)
    {
        var (before, after) = (change.OldPod, change.NewPod);
        if ((before ?? after)?.Namespace != pod.Namespace)
        {
            return QueueingHint.Skip;
        }

        // An update counts only when it makes a pod start or stop being counted.
        foreach (var constraint in pod.SpreadConstraints)
        {
            var counted = before is { IsTerminating: false } && constraint.Selector.Matches(before.Group.Labels);
            var counts = after is { IsTerminating: false } && constraint.Selector.Matches(after.Group.Labels);
            if (constraint.Required && counted != counts)
            {
                return QueueingHint.Queue;
            }
        }

        return QueueingHint.Skip;
    }

    private static QueueingHint AfterNodeChanged(PodInfo pod, in ClusterChange change)
    {
        var required = Array.FindAll(pod.SpreadConstraints, c => c.Required);
        return (change.OldNode is not null && HasAllKeys(change.OldNode, required))
            || (change.NewNode is not null && HasAllKeys(change.NewNode, required))
            ? QueueingHint.Queue
            : QueueingHint.Skip;
    }

    /// <param name="Limits">One for each constraint.</param>
    /// <param name="OnTrial">For each, how many pods that count were added to the node of a trial; negative when removed.</param>
    private sealed record FilterState(SkewLimit[] Limits, int[] OnTrial) : ICycleStateData
    {
        ICycleStateData ICycleStateData.Clone() => this with { OnTrial = [.. OnTrial] };
    }
}
