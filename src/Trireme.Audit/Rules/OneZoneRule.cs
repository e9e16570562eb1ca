using Trireme.Api;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class OneZoneRule() : Rule(
    "one-zone",
    "Everything in one zone is lost with one power cut. Without zones on its nodes the scheduler cannot spread over them.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from zone in cluster.Nodes.GroupBy(n => n.Zone)
        where zone.Count() == cluster.Nodes.Count
        select new Finding(
            zone.Key is null && zone.Count() > 1 ? Level.Info : Level.Warning, Subject.Of("the nodes"),
            zone.Count() == 1 ? "there is one" : zone.Key is null ? "none says its zone" : $"all are in zone {zone.Key}", "every workload", UntilRepair,
            zone.Key is not null || zone.Count() == 1 ? new("Have nodes in three places") : Mend.Run("Say where each is", $"kubectl label node NODE {WellKnownLabels.Zone}=ZONE"));
}
