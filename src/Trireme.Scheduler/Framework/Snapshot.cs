using System.Runtime.InteropServices;
using Trireme.Api.Selectors;

namespace Trireme.Scheduler.Framework;

/// <summary>The cluster as one scheduling cycle sees it. Updated in place between cycles by the scheduler's cache; not thread-safe.</summary>
/// <remarks>
/// No plugin needs to look at every pod: where pods, their terms and images are is kept in indices that follow each change. What follows from the nodes'
/// labels is in <see cref="Layout"/>, worked out when it is first asked for, and anew after a node has come, gone or got other labels.
/// </remarks>
internal sealed class Snapshot
{
    private readonly Dictionary<string, NodeInfo> _byName = new(StringComparer.Ordinal);
    private readonly List<NodeInfo> _nodes = [];

    public Snapshot() => Layout = new NodeLayout(_nodes);

    /// <summary>The generation up to which the cache's changes are in here.</summary>
    public long Generation { get; private set; }

    /// <summary>The generation in which nodes last came, went or changed places.</summary>
    public long OrderGeneration { get; private set; }

    /// <summary>All nodes that exist, zone by zone in turn.</summary>
    public ReadOnlySpan<NodeInfo> Nodes => CollectionsMarshal.AsSpan(_nodes);

    public int Count => _nodes.Count;

    public NodeLayout Layout { get; }

    public PodIndex Pods { get; } = new();

    /// <summary>The terms of the pods on the nodes; each counts as one.</summary>
    public TermIndex RequiredAffinity { get; } = new();

    /// <inheritdoc cref="RequiredAffinity"/>
    public TermIndex RequiredAntiAffinity { get; } = new();

    /// <summary>Their preferred terms; each counts with its weight, which is negative for anti-affinity.</summary>
    public TermIndex PreferredAffinity { get; } = new();

    public ImageIndex Images { get; } = new();

    /// <summary>Null when there is no such node.</summary>
    public NodeInfo? Find(string name) => _byName.GetValueOrDefault(name);

    /// <summary>Takes over a node as the cache has it now. A new one has no place before <see cref="Arrange"/>.</summary>
    public void Put(NodeInfo newer)
    {
        ref var node = ref CollectionsMarshal.GetValueRefOrAddDefault(_byName, newer.Name, out _);
        Change(node ??= new NodeInfo(newer.Name), newer);
    }

    /// <summary>Brings the nodes into this order, and drops those that are not named.</summary>
    public void Arrange(IEnumerable<string> names, long generation)
    {
        foreach (var node in _byName.Values)
        {
            node.Position = -1;
        }

        _nodes.Clear();
        foreach (var name in names)
        {
            var node = _byName[name];
            node.Position = _nodes.Count;
            _nodes.Add(node);
        }

        foreach (var gone in _byName.Values.Where(n => n.Position < 0).ToList())
        {
            Change(gone, new NodeInfo(gone.Name));
            _byName.Remove(gone.Name);
        }

        Layout.Forget();
        OrderGeneration = generation;
    }

    /// <summary>Ends an update, and with it the cycle before: the counts that were made in that one are void.</summary>
    public void Complete(long generation)
    {
        Generation = generation;
        Layout.TakeBackCounts();
    }

    private void Change(NodeInfo node, NodeInfo newer)
    {
        if (!ReferenceEquals(node.Node, newer.Node))
        {
            Images.Change(node, node.Node, newer.Node);
            if (!LabelSets.AreSame(node.Labels, newer.Labels))
            {
                Layout.Relabel(node.Labels, newer.Labels);
            }
        }

        // Most pods are where they were. One that has only moved is counted in and out, which comes to nothing.
        var before = node.Pods;
        var after = newer.Pods;
        for (var i = 0; i < Math.Max(before.Length, after.Length); i++)
        {
            var (was, now) = (i < before.Length ? before[i] : null, i < after.Length ? after[i] : null);
            if (!ReferenceEquals(was, now))
            {
                Index(now, node, 1);
                Index(was, node, -1);
            }
        }

        node.CopyFrom(newer);
    }

    private void Index(PodInfo? pod, NodeInfo node, int sign)
    {
        if (pod is null)
        {
            return;
        }

        Pods.Add(pod.Group, node, sign);
        foreach (var term in pod.RequiredAffinity)
        {
            RequiredAffinity.Add(term, node, sign);
        }

        foreach (var term in pod.RequiredAntiAffinity)
        {
            RequiredAntiAffinity.Add(term, node, sign);
        }

        foreach (var (term, weight) in pod.PreferredAffinity)
        {
            PreferredAffinity.Add(term, node, sign * weight);
        }
    }
}
