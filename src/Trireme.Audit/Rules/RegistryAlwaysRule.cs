using Trireme.Api.Models.Core.V1;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class RegistryAlwaysRule() : Rule(
    "registry-always",
    "With `imagePullPolicy: Always` no container restarts while its registry is away, though the node has the image.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        from container in workload.Spec.Containers ?? []
        where container.ImagePullPolicy == PullPolicy.Always && workload.Least > 0
        group workload by ObjectTraits.RegistryOf(container.Image ?? "") into users
        select new Finding(
            users.Any(cluster.Vital.Contains) ? Level.Warning : Level.Info, Subject.Of(users.Key), $"it is asked at each start of {users.Listed()}", "their restarts", "while it is away",
            new("Name fixed versions, and say imagePullPolicy: IfNotPresent; give nodes a mirror"));
}
