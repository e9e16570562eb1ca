using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class SnapshotsSameDiskRule() : Rule(
    "snapshots-same-disk",
    "Snapshots on the store's own disk are lost with it.")
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster) =>
        from habits in new[] { cluster.ControlPlane.Snapshots.Where(s => s.Habit.IntervalHours > 0).ToList() }
        where habits.Count > 0 && habits.TrueForAll(s => s.Habit.IsOnStoreDisk)
        select new Finding(
            cluster.ControlPlane.Voters.Count == 1 ? Level.Critical : Level.Warning, Subject.Of("snapshots"), $"on {habits.Select(s => s.Server.Name).Listed()} they lie beside the store",
            "every object of the cluster, when the servers are lost together", "for ever",
            new(cluster.ControlPlane.IsTrireme ? "Say 'snapshotTarget: s3://BUCKET', or a directory from elsewhere, in config.yaml of every server" : "Give the servers --etcd-s3"));
}
