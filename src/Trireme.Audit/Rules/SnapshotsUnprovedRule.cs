using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class SnapshotsUnprovedRule() : Rule(
    "snapshots-unproved",
    "A snapshot that was never restored is a hope. Only Trireme's own say whether they were.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from taken in new[] { cluster.ControlPlane.LastSnapshot("taken") }
        let proved = cluster.ControlPlane.LastSnapshot("proved")
        where taken is not null && !(taken - proved < TimeSpan.FromDays(30))
        select new Finding(
            Level.Warning, Subject.Of("snapshots"), proved is null ? "none was ever restored" : $"none was restored since {proved:yyyy-MM-dd}", "perhaps every object of the cluster", "for ever",
            Mend.Run("Take one, and restore it into a store that is thrown away", "trireme snapshot save --prove"));
}
