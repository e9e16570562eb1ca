using Microsoft.Extensions.Logging;
using Trireme.Ceph;
using Trireme.Cluster.Snapshots;
using Trireme.Component.Resources;

namespace Trireme.Cluster.Backups;

/// <summary>Backs up a volume from a Ceph snapshot. The caller holds <see cref="BackupLock.Backups"/>.</summary>
internal sealed class BackupTaker(BackupContext context, BackupRepository repository)
{
    private const int MaxExports = 3;

    // These bound the time of a restore, and how long a damaged chunk can go unnoticed.
    private const int MaxLayers = 50;
    private static readonly TimeSpan s_fullInterval = TimeSpan.FromDays(7);

    /// <summary>What must stay free in a directory target; null to choose by its file system.</summary>
    public long? ReservedBytes { get; init; }

    public async Task<StoredBackup> TakeAsync(BackupSource source, bool full, CancellationToken cancellationToken)
    {
        var volume = source.ParseHandle();
        var transfer = context.TransferOf(volume);
        var series = await context.FindSeriesAsync(volume, cancellationToken);
        if (series is null || await VolumeRestorer.UnfinishedAsync(context.Ceph, cancellationToken) == volume)
        {
            throw new BackupException($"Ceph has no volume {volume}: see 'trireme storage backup restore --help'");
        }

        var earlier = await repository.ListAsync(series, cancellationToken);
        var name = NextName(series, earlier);
        using var chunks = await repository.OpenChunksAsync(series, cancellationToken);
        chunks.BeforeUpload = stop => RequireSpaceAsync(series, stop);

        var last = earlier.LastOrDefault(backup => backup.Name.Taken < name.Taken)?.Manifest;
        var snapshots = await transfer.ListSnapshotsAsync(volume, cancellationToken);
        var mayBuildOnLast =
            !full
            && last is { Layers.Count: < MaxLayers }
            && last.Key == repository.KeyId
            && name.Taken - last.LastFull < s_fullInterval
            && (!transfer.ExportsChanges || snapshots.Contains(last.Snapshot));

        var snapshot = $"{BackupName.SnapshotPrefix}{Guid.NewGuid():N}";
        var nextBase = transfer.ExportsChanges ? last?.Snapshot : null;
        try
        {
            await transfer.CreateSnapshotAsync(volume, snapshot, cancellationToken);
            var manifest = await ExportAsync(
                source,
                snapshot,
                name.Taken,
                mayBuildOnLast ? last : null,
                chunks,
                cancellationToken
            );
            await repository.CommitAsync(name, manifest, cancellationToken);
            nextBase = transfer.ExportsChanges ? snapshot : null;
            return new(name, manifest);
        }
        finally
        {
            var obsolete = snapshots.Append(snapshot).Where(s => s != nextBase);
            await DeleteSnapshotsAsync(volume, obsolete, isStopping: cancellationToken.IsCancellationRequested);
        }
    }

    /// <summary>Deletes those that backups created. The next backup deletes what is left.</summary>
    public async Task DeleteSnapshotsAsync(VolumeHandle volume, IEnumerable<string> snapshots, bool isStopping)
    {
        using var deadline = new CancellationTokenSource(TimeSpan.FromSeconds(isStopping ? 3 : 120), context.Time);
        foreach (
            var snapshot in snapshots.Where(s => s.StartsWith(BackupName.SnapshotPrefix, StringComparison.Ordinal))
        )
        {
            try
            {
                await context.TransferOf(volume).DeleteSnapshotAsync(volume, snapshot, deadline.Token);
            }
            catch (Exception e) when (e is CephException or OperationCanceledException)
            {
                context.Logger.LogInformation(
                    "Snapshot {Snapshot} of {Volume} was not deleted: {Error}",
                    snapshot,
                    volume,
                    e.Message
                );
            }
        }
    }

    private async Task<BackupManifest> ExportAsync(
        BackupSource source,
        string snapshot,
        DateTimeOffset taken,
        BackupManifest? last,
        ChunkStore chunks,
        CancellationToken cancellationToken
    )
    {
        var volume = source.ParseHandle();
        var transfer = context.TransferOf(volume);
        for (var attempt = 0; attempt < MaxExports; attempt++)
        {
            // No diff shows a late write into the base. In this order, one that lands after the check of the base
            // changes the new fingerprint, which this backup or the next one notices.
            var fingerprint = await transfer.FingerprintAsync(volume, snapshot, cancellationToken);
            var isIncremental =
                last is not null
                && last.Fingerprint == await transfer.FingerprintAsync(volume, last.Snapshot, cancellationToken)
                && await chunks.TryBuildOnAsync(last, cancellationToken);
            var parent = isIncremental && transfer.ExportsChanges ? last : null;
            var layer = await transfer.ExportAsync(volume, snapshot, parent?.Snapshot, chunks, cancellationToken);

            // A snapshot that is deleted during an export can read as empty, without an error.
            var present = await transfer.ListSnapshotsAsync(volume, cancellationToken);
            if (!present.Contains(snapshot) || (parent is not null && !present.Contains(parent.Snapshot)))
            {
                throw new BackupException($"A snapshot of {volume} was deleted during the backup");
            }

            if (fingerprint == await transfer.FingerprintAsync(volume, snapshot, cancellationToken))
            {
                var lastFull = isIncremental ? last!.LastFull : taken;
                List<BackupLayer> layers = [.. parent?.Layers ?? [], layer];
                return new(source, snapshot, repository.KeyId, lastFull, chunks.UploadedBytes, layers)
                {
                    Fingerprint = fingerprint,
                };
            }

            context.Report($"A late write changed the snapshot of {volume}, which is exported again");
        }

        throw new BackupException($"A client of {volume} keeps writing into its snapshot: check the node that uses it");
    }

    private BackupName NextName(string series, List<StoredBackup> earlier)
    {
        var taken = DateTimeOffset.FromUnixTimeSeconds(context.Time.GetUtcNow().ToUnixTimeSeconds());
        while (earlier.Exists(backup => backup.Name.Taken == taken))
        {
            taken = taken.AddSeconds(1);
        }

        return new(series, taken);
    }

    private async Task RequireSpaceAsync(string series, CancellationToken cancellationToken)
    {
        var guard = new StallGuard(repository.Place, StallGuard.DefaultTimeout, context.Time);
        if (
            !SnapshotTargets.IsRemote(repository.Place)
            && await guard.CallAsync(FindShortage, cancellationToken) is { } error
        )
        {
            await repository.DeleteAsync(series, [], cancellationToken);
            throw new BackupException(error);
        }
    }

    // etcd snapshots need room too. On the data disk, the kubelet evicts pods when 10 % are left.
    private string? FindShortage()
    {
        PrivateFile.CreateDirectory(repository.Place);
        var drive = new DriveInfo(repository.Place);
        var isDataDisk = FileStatus.Of(repository.Place)?.Device == FileStatus.Of(context.Machine.Root)?.Device;
        var reserved = ReservedBytes ?? (isDataDisk ? drive.TotalSize / 8 : Math.Min(drive.TotalSize / 20, 8L << 30));
        return drive.AvailableFreeSpace < reserved
            ? $"{repository.Place} is too full for volume backups, which leave {reserved >> 20} MiB free"
            : null;
    }
}
