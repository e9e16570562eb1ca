using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class StoreDownRule() : Rule(
    "store-down",
    "A member that is away has used up what the store can bear. Nobody notices until the next one goes.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from plane in new[] { cluster.ControlPlane }
        let away = plane.Voters.Where(v => !v.IsHealthy).Select(v => v.Machine).Listed()
        where away.Length > 0 || cluster.Inventory.IsReadOnly
        select new Finding(
            plane.Margin < 1 || cluster.Inventory.IsReadOnly ? Level.Critical : Level.Warning, Subject.Of("the store"),
            away.Length > 0 ? $"no member works on {away}; {Math.Max(plane.Margin, 0)} more may be lost" : "the API server does not reach it", EveryChange, "until most members are back",
            Mend.Run("Start what is off, or replace it", plane.IsTrireme ? "trireme status" : "etcdctl endpoint health --cluster"));
}
