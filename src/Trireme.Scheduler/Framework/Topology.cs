namespace Trireme.Scheduler.Framework;

/// <summary>The nodes of a snapshot divided into numbered domains: those that have the same value of a label.</summary>
internal sealed class Topology
{
    /// <summary>That of a label which no node has.</summary>
    public static readonly Topology None = new([], _ => null);

    private readonly int[] _domainAt;

    /// <param name="nodes">In the snapshot's order.</param>
    /// <param name="valueOf">Names the domain of a node; null for none.</param>
    public Topology(List<NodeInfo> nodes, Func<NodeInfo, string?> valueOf)
    {
        var numbers = new Dictionary<string, int>(StringComparer.Ordinal);
        _domainAt = [.. nodes.Select(n => valueOf(n) is not { } value ? -1 : numbers.TryAdd(value, numbers.Count) ? numbers.Count - 1 : numbers[value])];
        Count = numbers.Count;
    }

    /// <summary>How many domains there are.</summary>
    public int Count { get; }

    public static Topology OfLabel(List<NodeInfo> nodes, string key) => new(nodes, n => n.Labels.GetValueOrDefault(key));

    /// <summary>-1 for a node without the label, which is in no domain.</summary>
    public int DomainOf(NodeInfo node) => Count == 0 ? -1 : _domainAt[node.Position];

    public bool Has(NodeInfo node) => DomainOf(node) >= 0;
}

/// <summary>A sum for each domain of a topology.</summary>
internal readonly struct DomainCounts(Topology topology, long[] counts)
{
    public Topology Topology => topology;

    /// <summary>That of the node's domain; 0 for a node that is in none.</summary>
    public long At(NodeInfo node) => topology.DomainOf(node) is >= 0 and var domain ? counts[domain] : 0;

    /// <summary>Adds to the domain of the node, if it is in one.</summary>
    public void Add(NodeInfo node, long amount)
    {
        if (topology.DomainOf(node) is >= 0 and var domain)
        {
            counts[domain] += amount;
        }
    }

    /// <summary>Marks the domain of the node; true when there is one, and it had no mark.</summary>
    public bool Mark(NodeInfo node) => topology.DomainOf(node) is >= 0 and var domain && counts[domain]++ == 0;
}
