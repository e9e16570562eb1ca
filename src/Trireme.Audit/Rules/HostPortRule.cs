using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class HostPortRule() : Rule(
    "host-port",
    "A port of the host allows one replica for each node, and whoever calls that node's address does not follow the pod.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        let ports = HostPort.Of(new Pod { Spec = workload.Spec })
        where workload is { IsScaled: true, Least: > 0 } && ports.Length > 0
        select new Finding(
            Level.Info, Subject.Of(workload), $"it takes port {ports.Select(p => p.Port).Listed()} of its node", "the way to it", "until clients learn its next node", new("Use a Service"));
}
