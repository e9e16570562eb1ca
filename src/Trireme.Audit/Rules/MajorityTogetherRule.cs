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
        where needed > 1 && workload.Serving.Count > 2 && !cluster.Health.IsCatchingUp(workload)
        let nodes = workload.Serving.CountBy(p => p.Spec?.NodeName ?? "").ToDictionary()
        from domain in cluster.Domains
        let here = domain.Machines.Sum(name => nodes.GetValueOrDefault(name))
        let left = workload.Serving.Count - here
        where here > 1 && left > 0 && left < needed

        // A budget is written for drains, which take one machine at a time.
        select new Finding(
            domain.IsMachine || (workload.Kind == "StatefulSet" && left <= workload.Replicas / 2) ? Level.Warning : Level.Info, Subject.Of(workload),
            $"{here} of its {workload.Serving.Count} ready replicas hang on {domain}", $"the {needed} that its budget, or a vote, needs", cluster.Outage(workload),
            Mend.Spread(cluster, workload, domain.Kind == "zone"));
}
