using Trireme.Api.Disruption;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class BudgetIdleRule() : Rule(
    "budget-idle",
    "A budget that selects nothing, or sets no number, looks like protection.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from budget in cluster.All<PodDisruptionBudget>()
        let isEmpty = budget.Spec is null or { MinAvailable: null, MaxUnavailable: null }
        where isEmpty || (cluster.Knows<Pod>() && !cluster.Under(budget).Any() && !cluster.In<Pod>(budget.Namespace).Any(p => DisruptionBudgets.Selects(budget, p.Metadata.Labels)))
        select new Finding(
            Level.Info, Subject.Of(budget), isEmpty ? "it has neither minAvailable nor maxUnavailable" : "it selects no pod", "what it was meant to protect", "during maintenance",
            Mend.Kubectl("Correct it", "edit", budget));
}
