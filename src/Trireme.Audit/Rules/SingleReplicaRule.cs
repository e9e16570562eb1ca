using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class SingleReplicaRule() : Rule(
    "single-replica",
    "One replica is away with its machine, and at each drain. It is a warning where a Service leads to it.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        where workload is { Least: 1, Autoscaler: null, Kind: not ("Pod" or "DaemonSet") } && !cluster.Vital.Contains(workload) && !cluster.HasStandIn(workload)
            && (!workload.IsScaled || cluster.DutyOf(workload) is null)
        let services = cluster.ServicesOf(workload).Select(s => s.Name).Listed()
        select new Finding(
            services.Length > 0 ? Level.Warning : Level.Info, Subject.Of(workload), "it has one replica", services.Length > 0 ? $"Service {services}" : "its work", cluster.Outage(workload),
            Mend.Double(workload));
}
