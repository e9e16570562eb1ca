using Trireme.Api.Documents;
using Trireme.Api.Models.Apps.V1;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class RolloutDowntimeRule() : Rule(
    "rollout-downtime",
    "A rollout that may end all replicas at once makes each new version an outage, and a bad one a long one.")
{
    private const string OneByOne = """{"type":"RollingUpdate","rollingUpdate":{"maxUnavailable":1}}""";

    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        let strategy = (workload.Object as Deployment)?.Spec?.Strategy
        where workload.Least > 1 && cluster.Nodes.Count != 1 && cluster.ServicesOf(workload).Any()
            && (strategy?.Type == "Recreate" || strategy?.RollingUpdate?.MaxUnavailable?.Scaled(workload.Least, roundUp: false) >= workload.Least)
        select new Finding(
            Level.Warning, Subject.Of(workload), "its strategy lets all replicas go at once", "all of it, at each rollout", "until a new pod is ready",
            Mend.Set("Replace them one by one, if two versions may run together", workload.Object, "spec.strategy", ApiNode.Parse(OneByOne)));
}
