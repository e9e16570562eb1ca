using Trireme.Api.Models.Core.V1;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class DnsReplicasRule() : Rule(
    "dns-replicas",
    "Nearly every pod finds others by cluster DNS. Its replicas are often all on the machine that was there first.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from dns in cluster.Dns.Take(1)
        let domain = cluster.Holding(cluster.Dns)
        let isOne = cluster.Dns.Sum(w => w.Least) == 1
        let isAway = cluster.Knows<Pod>() && cluster.Dns.All(w => w.Serving.Count == 0)
        where isAway || domain is not null || (isOne && cluster.Nodes.Count != 1)
        select isAway ? Away(dns) : new Finding(
            Level.Critical, Subject.Of(dns), isOne ? "cluster DNS has one replica" : $"all of cluster DNS that is ready hangs on {domain}", "every lookup of a Service's name", cluster.Outage(dns),
            isOne ? Mend.Double(dns) : Mend.Spread(cluster, dns, domain!.Kind == "zone"));

    private static Finding Away(Workload dns) => new(
        Level.Critical, Subject.Of(dns), "no replica of cluster DNS is ready", "every lookup of a Service's name", "now, and " + UntilSomebodyActs, Mend.Kubectl("See why", "describe", dns.Object));
}
