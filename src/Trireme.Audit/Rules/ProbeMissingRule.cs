using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class ProbeMissingRule() : Rule(
    "probe-missing",
    "Without a readiness probe a Service sends clients to a pod that is starting or hangs.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        where workload.Least > 0 && cluster.ServicesOf(workload).Any() && workload.Spec.Containers?.TrueForAll(c => c.ReadinessProbe is null) == true
        select new Finding(
            Level.Info, Subject.Of(workload), "no container has a readiness probe", "a share of its requests", "at each start, and while one hangs", new("Give it a readinessProbe"));
}
