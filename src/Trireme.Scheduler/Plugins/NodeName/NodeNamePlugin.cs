using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.NodeName;

/// <summary>A pod that already names a node goes nowhere else.</summary>
internal sealed class NodeNamePlugin : IPreFilterPlugin, IFilterPlugin, IEnqueueExtensions
{
    private static readonly SchedulingStatus s_mismatch =
        SchedulingStatus.Unresolvable("NodeName", "node(s) didn't match the requested node name");

    public string Name => "NodeName";

    public IReadOnlyList<ClusterEventWithHint> EventsToRegister { get; } =
    [
        new(new ClusterEvent(EventResource.Node, EventAction.Add)),
    ];

    public PreFilterResult PreFilter(CycleState state, PodInfo pod, Snapshot snapshot) => pod.NodeName is null ? PreFilterResult.Skip : PreFilterResult.Success;

    public SchedulingStatus Filter(CycleState state, PodInfo pod, NodeInfo node) =>
        pod.NodeName == node.Name ? SchedulingStatus.Success : s_mismatch;
}
