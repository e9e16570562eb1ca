using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Autoscaling.V2;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class AutoscalerIdleRule() : Rule(
    "autoscaler-idle",
    "An autoscaler without a target, without a range, without metrics or without room on the nodes will not help when the load of a lost replica falls on the others.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from scaler in cluster.All<HorizontalPodAutoscaler>()
        let found = Judge(cluster, scaler, cluster.WorkloadsIn[scaler.Namespace].FirstOrDefault(w => w.Autoscaler == scaler))
        where found.Evidence is not null
        select new Finding(found.Level, Subject.Of(scaler), found.Evidence!, "the replicas that a peak needs", "while it lasts", Mend.Kubectl("Make it fit", "edit", scaler));

    private static (Level Level, string? Evidence) Judge(ClusterModel cluster, HorizontalPodAutoscaler scaler, Workload? workload) => scaler.Spec switch
    {
        { ScaleTargetRef: { Kind: "Deployment" or "StatefulSet" } target } when workload is null && cluster.Knows<Deployment>() && cluster.Knows<StatefulSet>() =>
            (Level.Warning, $"{target.Kind} {target.Name} does not exist"),
        _ when cluster.IsSettled(scaler) && scaler.Status?.Conditions?.Find(c => c is { Type: "ScalingActive", Status: "False", Reason: not "ScalingDisabled" }) is { } condition =>
            (Level.Warning, condition.Message),
        { } spec when spec.MinReplicas == spec.MaxReplicas => (Level.Info, "its minimum is its maximum"),
        { } spec when workload is not null && cluster.Nodes.Count > 0 && !cluster.Nodes.Any(ControlPlane.IsInCloud)
            && workload.Serving.Count + cluster.Placement.Eligible(workload, null).Sum(n => cluster.Placement.RoomFor(workload, n)) is var room && room < spec.MaxReplicas =>
            (Level.Info, $"the nodes have room for {room} of its {spec.MaxReplicas} replicas"),
        _ => default,
    };
}
