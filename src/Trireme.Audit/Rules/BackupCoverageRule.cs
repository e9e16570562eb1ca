using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Audit.Findings;
using Trireme.Audit.Model;

namespace Trireme.Audit.Rules;

internal sealed class BackupCoverageRule()
    : Rule(
        "backup-coverage",
        "How much of a workload's data the loss of the site would cost now. Only Trireme records this."
    )
{
    internal override IEnumerable<Finding> Check(ClusterModel cluster)
    {
        var isKnown = cluster.Knows<ConfigMap>() && cluster.ControlPlane.IsTrireme;
        foreach (var workload in isKnown ? cluster.Workloads : [])
        {
            var volumes = workload
                .Pods.SelectMany(cluster.VolumesOf)
                .Where(v => IsWanted(cluster, v))
                .Distinct()
                .ToList();
            if (volumes.Count == 0)
            {
                continue;
            }

            var objects = cluster.ControlPlane.TargetSnapshot;
            var coverage = BackupCoverage.Of(workload.Namespace ?? "", volumes, objects);

            // Outside storage may have backups of its own.
            var isAtRisk =
                coverage.Warnings.Count > 0 || (coverage.Gap is not null && volumes.Exists(BackupCoverage.IsOnNodes));
            string[] facts =
            [
                $"a fire would cost {coverage.Loss(cluster.Inventory.Now)}",
                $"last drill: {coverage.Drill}",
            ];
            yield return new Finding(
                isAtRisk ? Level.Warning : Level.Info,
                Subject.Of(workload),
                string.Join("; ", facts.Concat(coverage.Warnings)),
                "what it has written since its last backup, if the site is lost",
                "permanent",
                objects is null or { IsOnServer: true }
                    ? new("Set snapshotTarget to s3://BUCKET or a remote mount")
                    : Mend.Run("Take a backup now, or lower snapshotInterval", "trireme backup create")
            );
        }
    }

    private static bool IsWanted(ClusterModel cluster, PersistentVolume volume)
    {
        var reference = volume.Spec?.ClaimRef;
        var claim = cluster.Find<PersistentVolumeClaim>(reference?.Namespace, reference?.Name);
        return claim is not null && BackupCoverage.IsWanted(claim);
    }
}
