using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class MajorityTogetherRule() : Rule(
    "majority-together",
    "Replicas that vote need most of them. A StatefulSet of three or more is taken for such, and so is whatever has a budget with `minAvailable`.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        let needed = cluster.BudgetsOf(workload).Where(b => cluster.Under(b).Count() == 1).Max(b => b.Spec?.MinAvailable?.Scaled(workload.Replicas, roundUp: true))
            ?? (workload is { Kind: "StatefulSet", Replicas: > 2 } ? (workload.Replicas / 2) + 1 : 0)
        from pods in workload.Serving.GroupBy(p => p.Spec?.NodeName)
        let left = workload.Serving.Count - pods.Count()
        where pods.Count() > 1 && left > 0 && left < needed
        select new Finding(
            Level.Warning, Subject.Of(workload), $"{pods.Count()} of its {workload.Serving.Count} ready replicas hang on {pods.Key}", $"the {needed} that its budget, or a vote, needs",
            cluster.Outage(workload), Mend.Spread(cluster, workload, overZones: false));
}
