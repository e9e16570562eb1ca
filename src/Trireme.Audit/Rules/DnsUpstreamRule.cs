using System.Net;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class DnsUpstreamRule() : Rule(
    "dns-upstream",
    "With one name server outside, its loss stops every pull of an image and every call of an outside name.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from machine in cluster.Machines
        where machine.Facts.Resolvers is [var only] && IPAddress.TryParse(only, out var address) && !IPAddress.IsLoopback(address) && !ControlPlane.IsInCloud(machine.Node)
        group machine.Node.Name by machine.Facts.Resolvers![0] into machines
        select new Finding(
            Level.Warning, Subject.Of($"the name server {machines.Key}"), $"{machines.Listed()} know no other", "names outside of the cluster", UntilRepair, new("Give the machines a second one"));
}
