using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class VolumeOneServerRule() : Rule(
    "volume-one-server",
    "Replicas that all mount from one file server hang together when it does.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from workload in cluster.Workloads
        from server in (workload.Spec.Volumes ?? []).Select(v => v.Nfs?.Server)
            .Concat(workload.Pods.SelectMany(cluster.VolumesOf).Select(v => v.Spec?.Nfs?.Server ?? v.Spec?.Csi?.VolumeAttributes?.GetValueOrDefault("server"))).OfType<string>()
        group workload by server into users
        let isOne = cluster.ControlPlane.NodeAt(users.Key) is not null || cluster.At(users.Key).Sum(w => w.Least) == 1
        select new Finding(
            isOne ? Level.Warning : Level.Info, Subject.Of($"the file server {users.Key}"), isOne ? "it is one machine of this cluster" : "whether it is one machine is not to be seen",
            users.Listed(), UntilRepair, new("Use storage that is replicated"));
}
