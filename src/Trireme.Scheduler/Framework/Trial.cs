namespace Trireme.Scheduler.Framework;

/// <summary>Copies of one node and of the cycle's state, on which pods are added and removed to see whether a pod would fit then. Used again for node after node.</summary>
internal sealed class Trial(IFrameworkHandle framework)
{
    private PodInfo? _pod;

    public CycleState State { get; } = new();

    public NodeInfo Node { get; } = new("");

    /// <summary>Starts anew from the node as it is.</summary>
    public void Begin(CycleState state, PodInfo podToSchedule, NodeInfo node)
    {
        _pod = podToSchedule;
        State.CopyFrom(state);
        Node.StandFor(node);
    }

    public void Add(PodInfo other)
    {
        Node.AddPod(other);
        framework.RunPreFilterAddPod(State, _pod!, other, Node);
    }

    public void Remove(PodInfo other)
    {
        Node.RemovePod(other);
        framework.RunPreFilterRemovePod(State, _pod!, other, Node);
    }
}
