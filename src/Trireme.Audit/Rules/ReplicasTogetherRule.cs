using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class ReplicasTogetherRule() : Rule(
    "replicas-together",
    "Replicas count where they are ready, not where they were meant to be. Nothing moves them apart again after a machine has come back.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        where workload.Least > 1 && !cluster.Vital.Contains(workload) && workload.Kind != "DaemonSet" && !cluster.HasStandIn(workload)
        let domain = cluster.Holding([workload])

        // Of one that is left because the others are broken, replicas-down says more.
        where domain is not null && (workload.Serving.Count > 1 || cluster.Health.TroubleOf(workload) is null)
        select new Finding(
            Level.Warning, Subject.Of(workload), $"{workload.Serving.Count} of {workload.Replicas} replicas are ready, and hang on {domain}", "all of it", cluster.Outage(workload),
            workload.Serving.Count < workload.Replicas ? Mend.Kubectl("See what holds the others up", "describe", workload.Pods.Except(workload.Serving).FirstOrDefault() ?? workload.Object)
                : Mend.Spread(cluster, workload, domain.Kind == "zone"));
}
