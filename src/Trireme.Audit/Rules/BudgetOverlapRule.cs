using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class BudgetOverlapRule() : Rule(
    "budget-overlap",
    "A pod under two budgets cannot be evicted at all.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        let budgets = cluster.BudgetsOf(workload).ToList()
        where budgets.Count > 1 && workload is { Least: > 0, Kind: not "DaemonSet" }
        select new Finding(
            Level.Warning, Subject.Of(workload), $"the budgets {budgets.Select(b => b.Name).Listed()} all select it", "drains, and so updates of nodes", UntilSomebodyActs,
            Mend.Kubectl("Narrow all selectors but one", "edit", budgets.MaxBy(b => cluster.Under(b).Count())!));
}
