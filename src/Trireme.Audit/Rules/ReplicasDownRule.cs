using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class ReplicasDownRule() : Rule(
    "replicas-down",
    "A replica that crashes, finds no node, never gets ready or is never made stands in for nobody. A start may take five minutes, and what its probes ask for on top.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        where workload is { Replicas: > 0, Kind: not ("DaemonSet" or "Pod") }
        let trouble = cluster.Health.TroubleOf(workload)
        where trouble is not null
        let services = cluster.ServicesOf(workload).Select(s => s.Name).Listed()
        select new Finding(
            AwaitsNodes(cluster, workload) ? Level.Info : Level.Warning, Subject.Of(workload), $"{workload.Serving.Count} of {workload.Replicas} replicas are ready: {trouble}",
            workload.Serving.Count > 0 ? "the reserve for the next loss" : services.Length > 0 ? $"Service {services}" : "its work", "now, and " + UntilSomebodyActs,
            Mend.Kubectl("See why", "describe", workload.Pods.FirstOrDefault(p => cluster.Health.TroubleOf(p) is not null) ?? workload.Object));

    // One for each node, and more for nodes to come: so cluster DNS is installed, by Trireme too.
    private static bool AwaitsNodes(ClusterModel cluster, Workload workload) => workload.Serving.Count >= Math.Clamp(cluster.Nodes.Count, 1, 2) && workload.Pods.Count > workload.Serving.Count
        && workload.Pods.Except(workload.Serving).All(p => p.Spec?.NodeName is null or "") && workload.Serving.All(p => cluster.Health.TroubleOf(p) is null)
        && cluster.Placement.IsEverywhere(workload);
}
