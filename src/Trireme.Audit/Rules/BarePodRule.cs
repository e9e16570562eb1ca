using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class BarePodRule() : Rule(
    "bare-pod",
    "A pod without a controller is not made again when its machine is lost or drained.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        where workload.Kind == "Pod"
        select new Finding(Level.Warning, Subject.Of(workload), "nothing owns it", "the pod", "for ever", new("Make it the template of a Deployment"));
}
