using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.PodTopologySpread;

/// <summary>One DoNotSchedule constraint of a pod, counted out: which domains can take one more. Holds for one cycle.</summary>
internal sealed class SkewLimit
{
    private readonly SpreadConstraint _constraint;
    private readonly string _namespace;
    private readonly CountedNodes _nodes;
    private readonly DomainCounts _pods;
    private readonly int _self;
    private readonly bool _tooFewDomains;

    // The counts of the two emptiest domains: a trial changes one domain, so the emptiest of the others is among them.
    private readonly long _lowest = long.MaxValue;
    private readonly long _secondLowest = long.MaxValue;

    public SkewLimit(SpreadConstraint constraint, PodInfo pod, Topology topology, CountedNodes nodes, Snapshot snapshot)
    {
        (_constraint, _namespace, _nodes) = (constraint, pod.Namespace, nodes);
        _pods = nodes.CountPods(topology);
        _self = constraint.Selector.Matches(pod.Group.Labels) ? 1 : 0;

        // A domain is one only if it has a node that counts. Nodes come zone by zone in turn, so for zones the first few tell.
        var seen = snapshot.Layout.NewCounts(topology);
        var all = snapshot.Nodes;
        var domains = 0;
        for (var i = 0; i < all.Length && domains < topology.Count; i++)
        {
            if (nodes.Contains(all[i]) && seen.Mark(all[i]))
            {
                domains++;
                var count = _pods.At(all[i]);
                (_lowest, _secondLowest) = (Math.Min(_lowest, count), Math.Min(_secondLowest, Math.Max(_lowest, count)));
            }
        }

        _tooFewDomains = domains < Math.Max(1, constraint.MinDomains);
    }

    public Topology Topology => _pods.Topology;

    /// <summary>Whether another pod would be counted on the node.</summary>
    public bool Counts(PodInfo other, NodeInfo node) =>
        other.Namespace == _namespace && !other.Group.Terminating && _constraint.Selector.Matches(other.Group.Labels) && _nodes.Contains(node);

    /// <summary>Whether the skew stays within its bound with the pod on the node, and <paramref name="onTrial"/> more there that count.</summary>
    public bool Allows(NodeInfo node, int onTrial)
    {
        var before = _pods.At(node);
        var count = before + onTrial;
        var emptiest = _tooFewDomains ? 0 : Math.Min(count, before == _lowest ? _secondLowest : _lowest);
        return count + _self - emptiest <= _constraint.MaxSkew;
    }
}
