using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class DnsNodeCacheRule() : Rule(
    "dns-node-cache",
    "Without a cache on each node, a share of all lookups goes to a dead replica until its node is given up.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from dns in cluster.Dns.Take(1)
        where cluster.Nodes.Count > 1 && !cluster.ControlPlane.IsTrireme && !cluster.Workloads.Any(w => w.Kind == "DaemonSet" && w.Name.Contains("dns", StringComparison.Ordinal))
        select new Finding(
            Level.Info, Subject.Of(dns), "no DaemonSet answers on the nodes", "lookups, which wait 5 s or fail", "about a minute after a machine's loss", new("Install NodeLocal DNSCache"));
}
