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
        select new Finding(
            loss.Domain.IsMachine ? Level.Warning : Level.Info, Subject.Of(loss.Domain.ToString()), $"the other nodes have no room for {loss.WithoutRoom.Count} of its pods",
            $"pods of {loss.WithoutRoom.Listed()}, or lesser ones in their place", "until it is repaired, or a node is added",
            Mend.Run("Add a node, or lower requests to what is used", "kubectl top pods -A"));
}
