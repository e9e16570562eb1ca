using Trireme.Api.Models.Core.V1;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class EntranceOneBalancerRule() : Rule(
    "entrance-one-balancer",
    "One balancer before three servers is one server. Whether two share its address cannot be seen from inside: if so, ignore this rule.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from entrance in cluster.ControlPlane.Entrances
        where entrance is { Machines.Count: 0, Addresses: 1 } && cluster.ControlPlane.Servers.Count > 1 && !cluster.ControlPlane.Servers.Any(ControlPlane.IsInCloud)
            && !cluster.WorkloadsIn[ClusterModel.System].Select(w => w.Spec).Concat(cluster.In<Pod>(ClusterModel.System).Select(p => p.Spec)).Any(spec => spec.Runs("keepalived"))
        select new Finding(
            Level.Warning, Subject.Of($"the way through {entrance.Host}"), "it is one address, and no machine of the cluster is known to take it over",
            $"the API for {entrance.Users.Listed()}", UntilRepair, new("Let two balancers share it by VRRP, or give the servers a virtual address"));
}
