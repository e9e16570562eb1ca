using Trireme.Api.Models.Core.V1;

namespace Trireme.Scheduler.Framework;

/// <summary>A node with the pods on it, summed up.</summary>
/// <remarks>The cache changes its own under its lock; those in a <see cref="Snapshot"/> are copies that change only between two cycles.</remarks>
internal sealed class NodeInfo
{
    private static readonly Dictionary<string, string> s_noLabels = [];

    private PodInfo[] _pods = [];

    // Shared between copies: replaced as a whole, never changed.
    private HostPort[] _usedPorts = [];
    private int? _lowestPriority;

    /// <summary>A node without pods; <paramref name="node"/> may be null while pods are known whose node is not.</summary>
    public NodeInfo(string name, Node? node = null)
    {
        Name = name;
        SetNode(node);
    }

    public string Name { get; private set; }

    /// <summary>In the cache: grows with each change.</summary>
    public long Generation { get; set; }

    /// <summary>In a snapshot: its index in <see cref="Snapshot.Nodes"/>.</summary>
    public int Position { get; set; }

    /// <summary>In a snapshot: the pods that wait for room that is being made here. Replaced as a whole, never changed.</summary>
    public PodInfo[] Nominated { get; set; } = [];

    /// <summary>Null when the node object is not (any longer) there.</summary>
    public Node? Node { get; private set; }

    public Dictionary<string, string> Labels { get; private set; } = s_noLabels;

    public Taint[] Taints { get; private set; } = [];

    public bool IsUnschedulable { get; private set; }

    public Resource Allocatable { get; private set; }

    public Resource Requested { get; private set; }

    /// <summary>Requests with a default where a container asks for nothing: for scores only.</summary>
    public long NonZeroMilliCpu { get; private set; }

    /// <inheritdoc cref="NonZeroMilliCpu"/>
    public long NonZeroMemory { get; private set; }

    public int PodCount { get; private set; }

    /// <summary>A pod that comes or goes moves at most one other to another place.</summary>
    public ReadOnlySpan<PodInfo> Pods => new(_pods, 0, PodCount);

    /// <summary>That of the least important pod; the highest possible on an empty node.</summary>
    public int LowestPriority => _lowestPriority ??= _pods.Take(PodCount).Select(p => p.Priority).DefaultIfEmpty(int.MaxValue).Min();

    /// <summary>Takes the node object, or with null forgets it; pods may still be there for a while.</summary>
    public void SetNode(Node? node)
    {
        Node = node;
        Labels = node?.Metadata.Labels ?? s_noLabels;
        Taints = node?.Spec?.Taints?.ToArray() ?? [];
        IsUnschedulable = node?.Spec?.Unschedulable == true;
        Allocatable = Resource.From(node?.Status?.Allocatable);
    }

    /// <summary>Takes over the node object and the pods of another.</summary>
    public void CopyFrom(NodeInfo other)
    {
        Node = other.Node;
        Labels = other.Labels;
        Taints = other.Taints;
        IsUnschedulable = other.IsUnschedulable;
        Allocatable = other.Allocatable;
        Requested = other.Requested;
        NonZeroMilliCpu = other.NonZeroMilliCpu;
        NonZeroMemory = other.NonZeroMemory;
        _usedPorts = other._usedPorts;
        _lowestPriority = null;
        if (_pods.Length < other.PodCount)
        {
            _pods = new PodInfo[other._pods.Length];
        }

        other.Pods.CopyTo(_pods);
        _pods.AsSpan(other.PodCount, Math.Max(0, PodCount - other.PodCount)).Clear();
        PodCount = other.PodCount;
    }

    /// <summary>Stands for a node of the snapshot from now on, so that pods can be added and removed by way of trial.</summary>
    public void StandFor(NodeInfo other)
    {
        CopyFrom(other);
        Name = other.Name;
        Position = other.Position;
        Nominated = other.Nominated;
    }

    public void AddPod(PodInfo pod)
    {
        if (PodCount == _pods.Length)
        {
            Array.Resize(ref _pods, Math.Max(4, 2 * PodCount));
        }

        _pods[PodCount++] = pod;
        if (pod.HostPorts.Length > 0)
        {
            _usedPorts = [.. _usedPorts, .. pod.HostPorts];
        }

        Count(pod, 1);
    }

    /// <summary>Removes a pod that is here, in the version that was added.</summary>
    public void RemovePod(PodInfo pod)
    {
        var index = PodCount - 1;
        while (!ReferenceEquals(_pods[index], pod))
        {
            index--;
        }

        _pods[index] = _pods[--PodCount];
        _pods[PodCount] = null!;
        if (pod.HostPorts.Length > 0)
        {
            _usedPorts = [.. _pods.Take(PodCount).SelectMany(p => p.HostPorts)];
        }

        Count(pod, -1);
    }

    /// <summary>Whether none of the ports is taken.</summary>
    public bool HasFree(HostPort[] ports)
    {
        foreach (var port in ports)
        {
            foreach (var used in _usedPorts)
            {
                if (used.ConflictsWith(port))
                {
                    return false;
                }
            }
        }

        return true;
    }

    public override string ToString() => Name;

    private void Count(PodInfo pod, int sign)
    {
        Requested = Requested.Plus(pod.Requests, sign);
        NonZeroMilliCpu += sign * pod.NonZeroMilliCpu;
        NonZeroMemory += sign * pod.NonZeroMemory;
        _lowestPriority = null;
    }
}
