using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class DnsReplicasRule() : Rule(
    "dns-replicas",
    "Nearly every pod finds others by cluster DNS. Its replicas are often all on the machine that was there first.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from dns in cluster.Dns.Take(1)
        let domain = cluster.Holding(cluster.Dns.SelectMany(w => w.Serving))
        let isOne = cluster.Dns.Sum(w => w.Least) == 1
        where domain is not null || (isOne && cluster.Nodes.Count != 1)
        select new Finding(
            Level.Critical, Subject.Of(dns), isOne ? "cluster DNS has one replica" : $"all of cluster DNS that is ready hangs on {domain}", "every lookup of a Service's name", cluster.Outage(dns),
            isOne ? Mend.Double(dns) : Mend.Spread(dns, domain!.Kind == "zone"));
}
