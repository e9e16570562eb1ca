using Trireme.Ceph;

namespace Trireme.Cluster.Backups;

/// <summary>Turns one kind of volume into streams, and back.</summary>
internal interface IVolumeTransfer
{
    /// <summary>Whether an incremental export needs the snapshot of the last one.</summary>
    bool NeedsBase { get; }

    /// <summary>What tells this volume from others that had its name; null if it does not exist.</summary>
    Task<string?> FindIdentityAsync(VolumeHandle volume, CancellationToken cancellationToken);

    Task<List<string>> ListSnapshotsAsync(VolumeHandle volume, CancellationToken cancellationToken);

    Task CreateSnapshotAsync(VolumeHandle volume, string snapshot, CancellationToken cancellationToken);

    /// <summary>Changes whenever a late write lands in the snapshot. Null if the kind of volume needs none.</summary>
    Task<string?> FingerprintAsync(VolumeHandle volume, string snapshot, CancellationToken cancellationToken);

    Task DeleteSnapshotAsync(VolumeHandle volume, string snapshot, CancellationToken cancellationToken);

    Task<CapturedData> ExportAsync(
        VolumeHandle volume,
        string snapshot,
        BackupManifest? parent,
        ChunkStore chunks,
        CancellationToken cancellationToken
    );

    /// <summary>Where a volume is restored, so that no pod can use it before it is complete.</summary>
    VolumeHandle StagingFor(VolumeHandle volume);

    /// <summary>Creates and fills a volume, and returns the attributes for its PersistentVolume.</summary>
    Task<Dictionary<string, string>?> ImportAsync(
        VolumeHandle staging,
        BackupManifest manifest,
        ChunkStore chunks,
        CancellationToken cancellationToken
    );

    /// <summary>Gives an imported volume its final name. It never replaces another.</summary>
    Task PublishAsync(VolumeHandle staging, VolumeHandle volume, CancellationToken cancellationToken);

    Task DiscardAsync(VolumeHandle staging, CancellationToken cancellationToken);
}
