using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class RegistryCircleRule() : Rule(
    "registry-circle",
    "A registry in the cluster cannot serve the images that it, or what it stands on, needs in order to start.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        from host in workload.Spec.Images.Select(ObjectTraits.RegistryOf).Distinct()
        let registry = cluster.At(host)
        where registry.Count > 0 && (registry.Contains(workload) || cluster.Vital.Contains(workload) || workload.Namespace == ClusterModel.System)
        select new Finding(
            Level.Critical, Subject.Of(workload), $"its image comes from {host}, which is {registry[0]} in this cluster", "its start on a node that lacks the image", UntilSomebodyActs,
            new("Take this image from outside, or keep it on every node"));
}
