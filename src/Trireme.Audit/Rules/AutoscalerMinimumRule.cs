using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class AutoscalerMinimumRule() : Rule(
    "autoscaler-minimum",
    "An autoscaler that may go down to one does so at night.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        where workload is { Autoscaler: not null, Least: 1 } && !cluster.Vital.Contains(workload) && !cluster.HasStandIn(workload)
        select new Finding(Level.Warning, Subject.Of(workload.Autoscaler!), "its minimum is 1", workload.ToString(), cluster.Outage(workload), Mend.Double(workload));
}
