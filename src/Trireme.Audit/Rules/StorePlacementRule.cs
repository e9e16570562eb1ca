using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class StorePlacementRule() : Rule(
    "store-placement",
    "Most voters in one zone or rack, on one host or disk, are as good as one. Hosts are known by the nodes' boot, disks by their world-wide names, the rest by labels that end in `zone`, `rack`, `chassis`, `hypervisor`, `host`, `pdu`, `power-feed`, `room`, `switch` or `datacenter`.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from domain in cluster.Domains
        let plane = cluster.ControlPlane
        let here = plane.Voters.Count(v => domain.Machines.Contains(v.Machine))
        where plane.Voters.Count > 2 && plane.Voters.Count - here < plane.Needed && !(domain.Kind == "zone" && domain.Machines.Count == cluster.Nodes.Count)
        select new Finding(
            Level.Critical, Subject.Of(domain.ToString()), $"it has {here} of the store's {plane.Voters.Count} voters, and {plane.Needed} must agree", EveryChange, UntilRepair,
            new($"Move voters so that no {domain.Kind} has half of them: join one elsewhere, then take one out here"));
}
