using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class StoreFragmentationRule() : Rule(
    "store-fragmentation",
    "Free space inside the store's file counts against its quota, and is copied to each new member.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from machine in cluster.Machines
        where machine.Facts.Member?.FreePercent >= 50
        select new Finding(
            Level.Info, Subject.Of(machine.Node), $"{machine.Facts.Member!.FreePercent} % of its store member's file is free space", "room in the store", "until it is defragmented",
            Mend.Run("Defragment, one member at a time", cluster.ControlPlane.IsTrireme ? "trireme phase etcd-defragment" : "etcdctl defrag --cluster"));
}
