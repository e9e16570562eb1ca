using System.Runtime.InteropServices;
using System.Text;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Scheduler.Framework;

/// <summary>What follows from the labels and the order of a snapshot's nodes, in arrays by position; they change seldom, and pod after pod asks the same.</summary>
/// <param name="nodes">The snapshot's own list.</param>
internal sealed class NodeLayout(List<NodeInfo> nodes)
{
    /// <summary>How many selections and counts are kept: more than are in use at one time, and a few megabytes at most.</summary>
    private const int MaxKept = 64;

    private readonly Dictionary<string, int> _nodesWithKey = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Topology> _topologies = new(StringComparer.Ordinal);
    private readonly Dictionary<string, SelectedNodes> _selections = new(StringComparer.Ordinal);
    private readonly List<long[]> _counts = [];
    private int _countsInUse;
    private Topology? _hosts;

    /// <summary>Each node that has a host name as a domain of its own, even where two have the same.</summary>
    public Topology Hosts => _hosts ??= new Topology(nodes, n => n.Labels.ContainsKey(WellKnownLabels.Hostname) ? n.Name : null);

    /// <summary>The domains of a label. A key that no node has costs nothing, however many a pod makes up.</summary>
    public Topology TopologyOf(string key) => !_nodesWithKey.ContainsKey(key) ? Topology.None
        : _topologies.TryGetValue(key, out var known) ? known
        : _topologies[key] = Topology.OfLabel(nodes, key);

    /// <summary>The nodes that a pod's node selector and required node affinity allow; null when it has neither.</summary>
    public SelectedNodes? SelectedBy(PodInfo pod)
    {
        if (pod.NodeAffinity.IsEmpty)
        {
            return null;
        }

        if (_selections.Count >= MaxKept)
        {
            _selections.Clear();
        }

        var demands = new PodSpec { NodeSelector = pod.Pod.Spec?.NodeSelector, Affinity = new Affinity { NodeAffinity = pod.Pod.Spec?.Affinity?.NodeAffinity } };
        return CollectionsMarshal.GetValueRefOrAddDefault(_selections, Encoding.UTF8.GetString(ModelJson.ToUtf8(demands)), out _) ??= new SelectedNodes(pod.NodeAffinity, nodes.Count);
    }

    /// <summary>Zero for each domain. Lent until the snapshot is updated: one array per pod and topology would be most of what scheduling allocates.</summary>
    public DomainCounts NewCounts(Topology topology)
    {
        if (topology.Count == 0 || _countsInUse == MaxKept)
        {
            return new DomainCounts(topology, new long[topology.Count]);
        }

        if (_countsInUse == _counts.Count)
        {
            _counts.Add([]);
        }

        ref var counts = ref CollectionsMarshal.AsSpan(_counts)[_countsInUse++];
        counts = counts.Length < topology.Count ? new long[topology.Count] : counts;
        Array.Clear(counts, 0, topology.Count);
        return new DomainCounts(topology, counts);
    }

    public void TakeBackCounts() => _countsInUse = 0;

    /// <summary>A node has other labels, or has come or gone with its own.</summary>
    public void Relabel(Dictionary<string, string> before, Dictionary<string, string> after)
    {
        foreach (var key in after.Keys)
        {
            CollectionsMarshal.GetValueRefOrAddDefault(_nodesWithKey, key, out _)++;
        }

        foreach (var key in before.Keys)
        {
            if (--_nodesWithKey[key] == 0)
            {
                _nodesWithKey.Remove(key);
            }
        }

        Forget();
    }

    /// <summary>What was worked out does not hold any more.</summary>
    public void Forget()
    {
        _topologies.Clear();
        _selections.Clear();
        _hosts = null;
    }
}

/// <summary>The nodes that a selection allows; each is asked when it is first looked at.</summary>
internal sealed class SelectedNodes(NodeSelection selection, int nodes) : ICycleStateData
{
    private readonly bool?[] _allowed = new bool?[nodes];

    public bool Contains(NodeInfo node) => _allowed[node.Position] ??= selection.Matches(node.Name, node.Labels);

    // Pods that come and go change nothing about it.
    public ICycleStateData Clone() => this;
}
