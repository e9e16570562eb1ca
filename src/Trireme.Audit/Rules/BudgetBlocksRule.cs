using Trireme.Api.Documents;
using Trireme.Api.Models.Policy.V1;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class BudgetBlocksRule() : Rule(
    "budget-blocks",
    "A PodDisruptionBudget that never allows an eviction blocks drains and upgrades. Autoscaled workloads are counted at their minimum.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from budget in cluster.All<PodDisruptionBudget>()
        let workloads = cluster.Under(budget).ToList()
        let least = workloads.Sum(w => w.Least)

        // Operators hold drains up on purpose, while they move a leader.
        where least > 0 && workloads.TrueForAll(w => w.IsScaled) && budget.Metadata.OwnerReferences is null or []
            && (budget.Spec?.MaxUnavailable?.Scaled(least, roundUp: true) == 0 || budget.Spec?.MinAvailable?.Scaled(least, roundUp: true) >= least)
        where !(budget.Spec?.MinAvailable is { IsString: false } needed && needed.Scaled(least, roundUp: true) == least && workloads.TrueForAll(cluster.Failover.SurgesInDrains))
        select new Finding(
            Level.Warning, Subject.Of(budget), $"allows no eviction at a replica count of {least}", "node drains and upgrades", UntilSomebodyActs,
            least > 1 && workloads.Exists(w => w.Kind == "StatefulSet") ? new("Add a replica if all are required; otherwise allow one eviction")
                : Mend.Set("Allow one eviction", budget, "spec", ApiNode.Parse("""{"minAvailable":null,"maxUnavailable":1}""")));
}
