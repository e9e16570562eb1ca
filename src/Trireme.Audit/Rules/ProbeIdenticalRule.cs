using Trireme.Api.Models;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class ProbeIdenticalRule() : Rule(
    "probe-identical",
    "Where liveness asks what readiness asks, and no more patiently, an overload restarts all replicas when it should only have turned clients away.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        from container in workload.Spec.Containers ?? []
        where container.LivenessProbe is { TcpSocket: null } probe && ModelJson.JsonEquals(probe, container.ReadinessProbe)
        select new Finding(
            Level.Info, Subject.Of(workload), $"both probes of {container.Name} are the same", "all replicas at once", "while the overload lasts",
            new("Give the livenessProbe a larger failureThreshold, or a check of the process alone"));
}
