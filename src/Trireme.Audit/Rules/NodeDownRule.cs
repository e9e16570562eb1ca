using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class NodeDownRule() : Rule(
    "node-down",
    "A node that is away, or cordoned, is redundancy that has been spent.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from node in cluster.Nodes
        where (!node.IsUp || node.Spec?.Unschedulable == true) && cluster.IsSettled(node)
        let isOneOfFew = node.IsUp && cluster.Nodes.Count(n => n.Spec?.Unschedulable == true) * 3 < cluster.Nodes.Count
        select new Finding(
            isOneOfFew ? Level.Info : Level.Warning, Subject.Of(node), node.IsUp ? "it is cordoned" : "it is not ready", "the room for the next loss", UntilSomebodyActs,
            node.IsUp ? Mend.Kubectl("Take it back when its maintenance is over", "uncordon", node) : Mend.Kubectl("Start or replace it", "describe", node));
}
