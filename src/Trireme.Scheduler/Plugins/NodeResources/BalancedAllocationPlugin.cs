using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.NodeResources;

/// <summary>Prefers nodes on which the pod brings the use of CPU and memory closer to a like degree, so that neither is left over alone.</summary>
internal sealed class BalancedAllocationPlugin : IPreScorePlugin, IScorePlugin
{
    public string Name => "NodeResourcesBalancedAllocation";

    /// <summary>A pod that asks for neither balances nothing.</summary>
    public SchedulingStatus PreScore(CycleState state, PodInfo pod, ReadOnlySpan<NodeInfo> nodes, Snapshot snapshot) =>
        pod.Requests is { MilliCpu: 0, Memory: 0 } ? SchedulingStatus.Skip : SchedulingStatus.Success;

    /// <summary>75 where the pod changes nothing about the balance, up to 100 where it mends it, down to 50 where it spoils it.</summary>
    public long Score(CycleState state, PodInfo pod, NodeInfo node)
    {
        const long Half = NodeScore.Max / 2;
        var (cpu, memory) = (node.Requested.MilliCpu, node.Requested.Memory);
        var gain = Balance(node, cpu + pod.Requests.MilliCpu, memory + pod.Requests.Memory) - Balance(node, cpu, memory);
        return Half + ((Half + gain) / 2);
    }

    private static long Balance(NodeInfo node, long milliCpu, long memory)
    {
        if (node.Allocatable.MilliCpu <= 0 || node.Allocatable.Memory <= 0)
        {
            return NodeScore.Max;
        }

        // The standard deviation of two values is half their distance.
        var distance = Math.Abs(Fraction(milliCpu, node.Allocatable.MilliCpu) - Fraction(memory, node.Allocatable.Memory));
        return (long)((1 - (distance / 2)) * NodeScore.Max);
    }

    private static double Fraction(long requested, long allocatable) => (double)Math.Min(requested, allocatable) / allocatable;
}
