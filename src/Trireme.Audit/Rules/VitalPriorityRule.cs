using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class VitalPriorityRule() : Rule(
    "vital-priority",
    "What the cluster needs must be able to push other pods aside, or it waits behind them when a machine is lost.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Vital
        where workload.IsScaled && string.IsNullOrEmpty(workload.Spec.PriorityClassName)
        select new Finding(
            Level.Info, Subject.Of(workload), "the cluster depends on it, and it has no priority class", "its place on a node", "while room is short",
            Mend.Set("Let it go first", workload.Object, "spec.template.spec.priorityClassName", "system-cluster-critical"));
}
