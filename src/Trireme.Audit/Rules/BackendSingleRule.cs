using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class BackendSingleRule() : Rule(
    "backend-single",
    "A webhook, a conversion or an aggregated API is a part of the API server. With one replica, or all in one place, so is its machine.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from backends in cluster.Backends.Where(b => b.IsNeeded && b.Workloads.Count > 0).GroupBy(b => b.Workloads[0])
        let workloads = backends.First().Workloads
        let domain = cluster.Holding(workloads)
        let isOne = workloads.Sum(w => w.Least) == 1
        where isOne || domain is not null
        select new Finding(
            backends.Any(b => cluster.Workloads.Any(w => b.Guards(w, cluster))) ? Level.Critical : Level.Warning, Subject.Of(backends.Key),
            $"API servers call it, and it {(isOne ? "has one replica" : $"hangs on {domain}")}", backends.Select(b => b.Duty).Listed(), cluster.Outage(backends.Key),
            isOne ? Mend.Double(backends.Key) : Mend.Spread(cluster, backends.Key, domain!.Kind == "zone"));
}
