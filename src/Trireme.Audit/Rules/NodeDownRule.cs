using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class NodeDownRule() : Rule(
    "node-down",
    "A node that is away is redundancy that has been spent.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from node in cluster.Nodes
        where !node.IsUp
        select new Finding(
            Level.Warning, Subject.Of(node), "it is not ready", "its pods, and the room for the next loss", UntilRepair, Mend.Kubectl("Start or replace it", "describe", node));
}
