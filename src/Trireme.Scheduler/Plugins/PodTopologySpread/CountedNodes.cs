using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.PodTopologySpread;

/// <summary>The nodes whose pods count for one constraint of a pod. Holds for one cycle.</summary>
/// <param name="constraint">Says whether the pod's node affinity and tolerations matter.</param>
/// <param name="pod">The pod that is to be spread.</param>
/// <param name="needed">A node must be in a domain of each.</param>
/// <param name="snapshot">The cluster.</param>
internal sealed class CountedNodes(SpreadConstraint constraint, PodInfo pod, Topology[] needed, Snapshot snapshot)
{
    private readonly SelectedNodes? _selected = constraint.HonorAffinity ? snapshot.Layout.SelectedBy(pod) : null;
    private readonly Tolerations? _tolerations = constraint.HonorTaints ? pod.Tolerations : null;

    /// <summary>Whether the node has the label of each topology.</summary>
    public static bool IsInAll(NodeInfo node, Topology[] topologies)
    {
        foreach (var topology in topologies)
        {
            if (!topology.Has(node))
            {
                return false;
            }
        }

        return true;
    }

    public bool Contains(NodeInfo node) => IsInAll(node, needed) && _selected?.Contains(node) != false && _tolerations?.FirstUntolerated(node.Taints) is null;

    /// <summary>The pods on these nodes that the constraint selects, by domain.</summary>
    public DomainCounts CountPods(Topology topology)
    {
        var counts = snapshot.Layout.NewCounts(topology);
        foreach (var pods in snapshot.Pods.Matching(pod.Namespace, constraint.Selector).Where(p => !p.Group.Terminating))
        {
            foreach (var (node, count) in pods)
            {
                if (Contains(node))
                {
                    counts.Add(node, count);
                }
            }
        }

        return counts;
    }
}
