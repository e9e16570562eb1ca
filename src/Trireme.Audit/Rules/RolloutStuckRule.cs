using Trireme.Api.Models.Apps.V1;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class RolloutStuckRule() : Rule(
    "rollout-stuck",
    "A rollout that must add a pod before it ends one never begins, if each node that suits it may have one only and has one.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        let rolling = (workload.Object as Deployment)?.Spec?.Strategy?.RollingUpdate
        where rolling?.MaxUnavailable?.Scaled(workload.Replicas, roundUp: false) == 0 && rolling.MaxSurge?.Scaled(workload.Replicas, roundUp: true) > 0 && workload.Serving.Count > 0
            && cluster.Nodes.Count > 0 && !cluster.ControlPlane.Grows && cluster.Placement.IsEverywhere(workload)
        select new Finding(
            Level.Warning, Subject.Of(workload), "no node would take one more of its pods, and none may go first", "each new version", UntilSomebodyActs,
            Mend.Set("Let one go first", workload.Object, "spec.strategy.rollingUpdate.maxUnavailable", 1));
}
