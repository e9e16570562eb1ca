using Trireme.Api.Documents;
using Trireme.Api.Models.Policy.V1;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class BudgetBlocksRule() : Rule(
    "budget-blocks",
    "A budget that never allows an eviction stops every drain and upgrade, until somebody does without it. The autoscaler's minimum counts.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from budget in cluster.All<PodDisruptionBudget>()
        let workloads = cluster.Under(budget).ToList()
        let least = workloads.Sum(w => w.Least)

        // Operators hold drains up on purpose, while they move a leader.
        where least > 0 && workloads.TrueForAll(w => w.IsScaled) && budget.Metadata.OwnerReferences is null or []
            && (budget.Spec?.MaxUnavailable?.Scaled(least, roundUp: true) == 0 || budget.Spec?.MinAvailable?.Scaled(least, roundUp: true) >= least)
        select new Finding(
            Level.Warning, Subject.Of(budget), $"of {least} replicas it lets none go", "drains, and so updates of nodes", UntilSomebodyActs,
            least > 1 && workloads.Exists(w => w.Kind == "StatefulSet") ? new("If it needs them all, give it one more; else let one go")
                : Mend.Set("Let one go", budget, "spec", ApiNode.Parse("""{"minAvailable":null,"maxUnavailable":1}""")));
}
