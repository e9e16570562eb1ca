using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class CapacityRule() : Rule(
    "capacity",
    "The pods of a lost machine or zone need room on the others: processors, memory, devices, addresses. They are placed one by one, for free room in crumbs is none.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from loss in cluster.Losses
        where loss.WithoutRoom.Count > 0
        group loss by loss.Domain.Kind into losses
        select new Finding(
            losses.First().Domain.IsMachine && !cluster.ControlPlane.Grows ? Level.Warning : Level.Info, Subject.Of($"room for a lost {losses.Key}"),
            $"without any one of {losses.Select(l => l.Domain.Name).Listed()}, up to {losses.Max(l => l.WithoutRoom.Count)} pods find none",
            $"pods of {losses.SelectMany(l => l.WithoutRoom).Listed()}, or lesser ones in their place", "until it is repaired, or a node is added",
            Mend.Run("Add a node, or lower requests to what is used", "kubectl top pods -A"));
}
