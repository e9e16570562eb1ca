using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.InterPodAffinity;

/// <summary>Sums per domain, for any number of topology keys. Holds for one cycle.</summary>
internal sealed class TopologyCounts(NodeLayout layout) : ICycleStateData
{
    private DomainCounts[] _topologies = [];

    /// <summary>Whether nothing was added to any domain.</summary>
    public bool IsEmpty { get; private set; } = true;

    /// <summary>Adds what each node has, times a weight, to its domain; a node without the label is in none.</summary>
    public void Add(string topologyKey, Placement placement, int weight = 1)
    {
        if (layout.TopologyOf(topologyKey) is not { Count: > 0 } topology)
        {
            return;
        }

        var index = Array.FindIndex(_topologies, t => t.Topology == topology);
        if (index < 0)
        {
            index = _topologies.Length;
            _topologies = [.. _topologies, layout.NewCounts(topology)];
        }

        var counts = _topologies[index];
        foreach (var (node, amount) in placement)
        {
            counts.Add(node, amount * weight);
            IsEmpty &= !topology.Has(node);
        }
    }

    /// <summary>The sum over the domains that the node is in.</summary>
    public long SumAt(NodeInfo node)
    {
        long sum = 0;
        foreach (var counts in _topologies)
        {
            sum += counts.At(node);
        }

        return sum;
    }

    // Never changed once it is in the cycle's state.
    public ICycleStateData Clone() => this;
}
