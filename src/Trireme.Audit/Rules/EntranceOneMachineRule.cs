using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class EntranceOneMachineRule() : Rule(
    "entrance-one-machine",
    "Three servers are no use to whoever knows the address of one. Looked at: the kubeconfig, kube-proxy, kubelets, and pods that are told where the API is.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from entrance in cluster.ControlPlane.Entrances
        where entrance.Machines.Count == 1 && cluster.ControlPlane.Servers.Count > 1
        select new Finding(
            entrance.Users is ["this kubeconfig"] ? Level.Warning : Level.Critical, Subject.Of($"the way through {entrance.Host}"), $"only {entrance.Machines[0]} answers there",
            $"the API for {entrance.Users.Listed()}", UntilRepair, new("Give them a virtual address, a pair of balancers, or a name with a record for each server"));
}
