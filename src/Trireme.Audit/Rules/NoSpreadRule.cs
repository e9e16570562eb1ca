using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class NoSpreadRule() : Rule(
    "no-spread",
    "Without a word about it, the scheduler spreads replicas only as long as nothing else matters more.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        where workload is { IsScaled: true, Least: > 1, Spec: { TopologySpreadConstraints: null or [], Affinity: null or { PodAntiAffinity: null } } }
            && HostPort.Of(new Pod { Spec = workload.Spec }).Length == 0
        select new Finding(
            Level.Info, Subject.Of(workload), "it has neither anti-affinity nor a spread constraint", "all of it, should the replicas meet", cluster.Outage(workload),
            Mend.Spread(cluster, workload, overZones: false));
}
