using Trireme.Audit.Findings;
using Trireme.Audit.Machines;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class StoreVersionRule() : Rule(
    "store-version",
    "This etcd version is unsupported, or has known bugs that lose watch events or corrupt data.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from members in cluster.ControlPlane.Members.GroupBy(m => ObjectTraits.VersionIn(m.Version), m => m.Machine)
        let defects = KnownDefects.Etcd.Where(d => members.Key is not null && d.Affects(members.Key)).ToList()
        where defects.Count > 0
        select new Finding(
            Level.Warning, Subject.Of($"etcd {members.Key}"), $"on {members.Listed()}: {defects.Select(d => $"{d.What} ({d.Source})").Listed()}",
            "data integrity and watch events", "at worst until a snapshot is restored",
            Mend.Run("Upgrade etcd, one server at a time", cluster.ControlPlane.IsTrireme ? "trireme phase engines" : "kubeadm upgrade plan"));
}
