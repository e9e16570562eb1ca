using Trireme.Api.Models.Core.V1;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class SingleReplicaRule() : Rule(
    "single-replica",
    "One replica is away with its machine, and at each drain. It is a warning where a Service leads to it for more than metrics.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        where workload is { Least: 1, Autoscaler: null, Kind: not ("Pod" or "DaemonSet") } && !cluster.Vital.Contains(workload) && !cluster.HasStandIn(workload)
            && (!workload.IsScaled || cluster.DutyOf(workload) is null)
        let services = cluster.ServicesOf(workload).Where(s => !IsForMetrics(s)).Select(s => s.Name).Listed()
        let others = cluster.ServicesOf(workload).Select(s => cluster.Behind(s).Where(w => w != workload && w.Least > 0).Listed()).DefaultIfEmpty("").MinBy(names => names.Length)
        select new Finding(
            services.Length > 0 ? Level.Warning : Level.Info, Subject.Of(workload), others is "" ? "it has one replica" : $"it has one replica, and nothing of {others} is ready elsewhere",
            services.Length > 0 ? $"Service {services}" : "its work", cluster.Outage(workload), Mend.Double(workload));

    private static bool IsForMetrics(Service service) => service.Spec?.Ports is [_, ..] ports && ports.TrueForAll(p => p.Name?.Contains("metrics", StringComparison.Ordinal) == true);
}
