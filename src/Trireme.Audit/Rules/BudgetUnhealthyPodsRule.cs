using Trireme.Api.Models.Policy.V1;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class BudgetUnhealthyPodsRule() : Rule(
    "budget-unhealthy-pods",
    "By default a budget also protects pods that do not work, so that a broken workload holds up drains (KEP-3017).")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from budget in cluster.All<PodDisruptionBudget>()
        where budget.Spec?.UnhealthyPodEvictionPolicy is null && cluster.Under(budget).Any(w => w is { Kind: "Deployment", Least: > 1 })
        select new Finding(
            Level.Info, Subject.Of(budget), "it has no unhealthyPodEvictionPolicy", "drains", "while its pods are not ready",
            Mend.Set("Let those go", budget, "spec.unhealthyPodEvictionPolicy", "AlwaysAllow"));
}
