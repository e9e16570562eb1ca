using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class VirtualAddressHealthRule() : Rule(
    "virtual-address-health",
    "A virtual address that only leaves a dead machine stays with a living one whose API server is dead.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from held in cluster.ControlPlane.VirtualAddresses
        where !held.Address.FollowsHealth
        group held.Machine by held.Address.Address into machines
        select new Finding(
            Level.Critical, Subject.Of($"the virtual address {machines.Key}"), $"keepalived on {machines.Listed()} checks nothing", "whatever is reached by it", UntilSomebodyActs,
            new("Give it a track_script that asks https://localhost:6443/readyz"));
}
