using Trireme.Api.Models.Core.V1;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class NodeSupplyRule() : Rule(
    "node-supply",
    "Nodes that a cloud may take back go together, and what makes new nodes cannot do so from one of its own.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        (from nodes in cluster.Nodes.Where(n => !n.IsServer).GroupBy(_ => true)
         where nodes.All(IsSpot)
         select new Finding(Level.Warning, Subject.Of("the nodes"), "all are spot capacity", "every workload", "until the cloud has some again", new("Keep some nodes on demand")))
        .Concat(
            from workload in cluster.Workloads
            where workload.Spec.Runs("karpenter") && workload.Serving.Count > 0 && cluster.Placement.Eligible(workload, null).All(n => n.Label("karpenter.sh/nodepool") is not null)
            select new Finding(Level.Critical, Subject.Of(workload), "it can run only on nodes that it has made", "new nodes", UntilSomebodyActs, new("Give it a node group of its own")));

    private static bool IsSpot(Node node) =>
        (node.Metadata.Labels ?? []).Any(l => l.Value is "spot" or "SPOT" || l is { Key: "cloud.google.com/gke-spot" or "cloud.google.com/gke-preemptible", Value: "true" });
}
