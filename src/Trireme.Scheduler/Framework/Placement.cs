using System.Runtime.InteropServices;

namespace Trireme.Scheduler.Framework;

/// <summary>How much of something each node of a snapshot has; nodes with nothing are left out.</summary>
internal class Placement
{
    private readonly Dictionary<NodeInfo, long> _amounts = [];

    public bool IsEmpty => _amounts.Count == 0;

    /// <summary>Adds to what the node has; a negative amount takes away.</summary>
    public void Add(NodeInfo node, long amount)
    {
        if ((CollectionsMarshal.GetValueRefOrAddDefault(_amounts, node, out _) += amount) == 0)
        {
            _amounts.Remove(node);
        }
    }

    public Dictionary<NodeInfo, long>.Enumerator GetEnumerator() => _amounts.GetEnumerator();
}

/// <summary>How many pods of a group each node has.</summary>
internal sealed class PlacedGroup(PodLabelGroup group) : Placement
{
    public PodLabelGroup Group { get; } = group;
}

/// <summary>What a term counts for on each node, summed over the pods there that have it.</summary>
internal sealed class PlacedTerm(AffinityTerm term) : Placement
{
    public AffinityTerm Term { get; } = term;
}
