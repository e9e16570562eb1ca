using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class AgentsDownRule() : Rule(
    "agents-down",
    "A node whose network or storage agent does not work looks ready, and is no place to move to.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        let broken = workload.Pods.Where(p => !p.IsReady() && cluster.IsSettled(p) && cluster.Find<Node>(null, p.Spec?.NodeName)?.IsUp == true).ToList()
        where workload.Kind == "DaemonSet" && broken.Count > 0
        select new Finding(
            workload.Namespace == ClusterModel.System && broken.Count > workload.Serving.Count ? Level.Critical : Level.Warning, Subject.Of(workload),
            $"it is not ready on {broken.Select(p => p.Spec?.NodeName).Listed()}", "what it does for these nodes", "now, and " + UntilSomebodyActs, Mend.Kubectl("See why", "describe", broken[0]));
}
