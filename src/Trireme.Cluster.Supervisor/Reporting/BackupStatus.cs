using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Cluster.Backups;

namespace Trireme.Cluster.Reporting;

/// <summary>The backups at the cluster's target. Part of the JSON of <c>trireme status</c>.</summary>
/// <param name="Count">How many there are.</param>
/// <param name="Damaged">How many of them are known to be damaged.</param>
/// <param name="Oldest">The time of the oldest.</param>
/// <param name="LastGood">The time of the newest that is complete and undamaged.</param>
/// <param name="StoredBytes">The snapshots, and the copies of the volumes that exist.</param>
/// <param name="DownloadedBytes">What the cluster has downloaded from a bucket in the last 30 days.</param>
/// <param name="LockedUntil">Until when Object Lock protects the newest.</param>
/// <param name="IsLockUnknown">Whether the credentials may not ask for the bucket's lock.</param>
public sealed record BackupStatus(
    int Count,
    int Damaged,
    DateTimeOffset? Oldest,
    DateTimeOffset? LastGood,
    long StoredBytes,
    long DownloadedBytes,
    DateTimeOffset? LockedUntil,
    bool IsLockUnknown
)
{
    /// <summary>Null until a backup has been recorded.</summary>
    public static BackupStatus? Of(BackupRecord? record, IEnumerable<PersistentVolume> volumes, DateTimeOffset now) =>
        record?.Summary is { } summary
            ? new(
                summary.Backups,
                summary.Damaged,
                summary.Oldest,
                summary.LastGood,
                BackupPlan.StoredBytes(record, volumes),
                record.DownloadedBytes(now),
                summary.LockedUntil,
                summary.IsLockUnknown
            )
            : null;

    /// <summary>The data on the nodes that no backup saves, each with the reason.</summary>
    internal static List<string> Unprotected(
        BackupRecord? record,
        IEnumerable<PersistentVolumeClaim> claims,
        IEnumerable<PersistentVolume> volumes
    ) =>
        [
            .. from claim in claims
            join volume in volumes on claim.Spec?.VolumeName equals volume.Metadata.Name
            let omission = BackupCoverage.OmissionOf(claim, volume)
            where omission is not null && BackupCoverage.IsOnNodes(volume)
            select $"{claim.Metadata.Namespace}/{claim.Metadata.Name}: {omission}",
            .. record?.Summary?.HostPaths ?? [],
        ];
}
