using Trireme.Cluster.Snapshots;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>Backs up volumes. The caller holds <see cref="BackupLock.Backups"/>.</summary>
internal sealed class BackupTaker(BackupContext context, BackupRepository repository)
{
    // These bound the time of a restore, and how long a damaged chunk can go unnoticed.
    private const int MaxLayers = 50;
    private static readonly TimeSpan s_fullInterval = TimeSpan.FromDays(7);

    /// <summary>What must stay free in a directory target; null to choose by its file system.</summary>
    public long? ReservedBytes { get; init; }

    /// <summary>Takes one volume as it is, whatever its pods do.</summary>
    public async Task<StoredBackup> TakeAsync(BackupSource source, bool full, CancellationToken cancellationToken) =>
        (await TakeAsync([source], _ => full, null, cancellationToken))[0];

    /// <summary>Takes several volumes at one instant.</summary>
    /// <param name="sources">The volumes.</param>
    /// <param name="isFull">Whether a volume is read whole.</param>
    /// <param name="writers">Their pods; null to leave them alone.</param>
    /// <param name="cancellationToken">Cancels the backups that are not committed.</param>
    public async Task<List<StoredBackup>> TakeAsync(
        IReadOnlyList<BackupSource> sources,
        Func<BackupSource, bool> isFull,
        VolumeWriters? writers,
        CancellationToken cancellationToken
    )
    {
        var (pending, backups) = (new List<Pending>(), new List<StoredBackup>());
        try
        {
            foreach (var source in sources)
            {
                pending.Add(await OpenAsync(source, isFull(source), cancellationToken));
                await pending[^1].Capture.PrepareAsync(cancellationToken);
            }

            var taken = context.Time.GetUtcNow();
            var doubts = writers is null ? [] : await writers.WhileQuietAsync(CaptureAsync, cancellationToken);
            var warning = doubts.Count == 0 ? null : string.Join("; ", doubts);
            await (writers is null ? CaptureAsync(null) : Task.CompletedTask);
            foreach (var volume in pending)
            {
                backups.Add(await CommitAsync(volume, taken, warning, cancellationToken));
            }

            return backups;

            Task CaptureAsync(TimeSpan? freeze)
            {
                taken = context.Time.GetUtcNow();
                return Task.WhenAll(pending.Select(volume => volume.Capture.CaptureAsync(freeze, cancellationToken)));
            }
        }
        catch (BackupException error) when (error.IsTargetFull)
        {
            foreach (var volume in pending.Skip(backups.Count))
            {
                await repository.DeleteAsync(volume.Series, [], cancellationToken);
            }

            throw;
        }
        finally
        {
            foreach (var (index, volume) in pending.Index())
            {
                await volume.Capture.CleanUpAsync(index < backups.Count, cancellationToken.IsCancellationRequested);
                volume.Chunks.Dispose();
            }
        }
    }

    private async Task<Pending> OpenAsync(BackupSource source, bool full, CancellationToken cancellationToken)
    {
        var node = source.Node is { } name ? await context.Nodes.FindAsync(name, cancellationToken) : null;
        var series = node is null
            ? await FindCephSeriesAsync(source, cancellationToken)
            : BackupName.SeriesOf($"{node.MachineId} {source.Handle}");
        var earlier = await repository.ListAsync(series, cancellationToken);
        var now = context.Time.GetUtcNow();
        var last = earlier.LastOrDefault(backup => backup.Name.Taken <= now.AddMinutes(1))?.Manifest;
        var mayBuildOnLast =
            !full
            && last is { Layers.Count: < MaxLayers }
            && last.Key == repository.KeyId
            && now - last.LastFull < s_fullInterval;
        var chunks = await repository.OpenChunksAsync(series, cancellationToken);
        chunks.BeforeUpload = RequireSpaceAsync;
        IVolumeCapture capture = node is null
            ? new CephCapture(context, source.ParseHandle(), chunks, last, mayBuildOnLast)
            : new LocalCapture(node, source.Volume, chunks, mayBuildOnLast ? last : null, context.Time);
        return new(source, series, [.. earlier.Select(backup => backup.Name.Taken)], last, chunks, capture);
    }

    private async Task<string> FindCephSeriesAsync(BackupSource source, CancellationToken cancellationToken)
    {
        var volume = source.ParseHandle();
        var series = await context.FindSeriesAsync(volume, cancellationToken);
        return series is null || await VolumeRestorer.UnfinishedAsync(context.Ceph, cancellationToken) == volume
            ? throw new BackupException($"Ceph has no volume {volume}: see 'trireme storage backup restore --help'")
            : series;
    }

    private async Task<StoredBackup> CommitAsync(
        Pending volume,
        DateTimeOffset instant,
        string? warning,
        CancellationToken cancellationToken
    )
    {
        var taken = DateTimeOffset.FromUnixTimeSeconds(instant.ToUnixTimeSeconds());
        while (volume.EarlierTimes.Contains(taken))
        {
            taken = taken.AddSeconds(1);
        }

        var data = await volume.Capture.ExportAsync(cancellationToken);
        var lastFull = data.IsIncremental ? volume.Last!.LastFull : taken;
        var manifest = new BackupManifest(
            volume.Source,
            data.Snapshot,
            repository.KeyId,
            lastFull,
            volume.Chunks.UploadedBytes,
            data.Layers
        )
        {
            Fingerprint = data.Fingerprint,
            ContentBytes = data.ContentBytes,
            Site = BackupSite.Of(context.Machine).Id,
            Warning = warning,
        };
        manifest = await LockAsync(manifest, volume, data.IsIncremental, cancellationToken);
        var name = new BackupName(volume.Series, taken);
        await repository.CommitAsync(name, manifest, cancellationToken);
        return new(name, manifest);
    }

    // A bucket locks an object once, when it is uploaded, but a new backup also needs the old chunks.
    private async Task<BackupManifest> LockAsync(
        BackupManifest manifest,
        Pending volume,
        bool isIncremental,
        CancellationToken cancellationToken
    )
    {
        try
        {
            if (await repository.ReadLockAsync(cancellationToken) is not { } rule)
            {
                return manifest;
            }

            // Ahead of the need, so that most backups lock only their new chunks.
            var needed = context.Time.GetUtcNow() + rule.Period + TimeSpan.FromHours(1);
            var locked = isIncremental && volume.Last?.LockedUntil >= needed ? volume.Last : null;
            var until = locked?.LockedUntil
                ?? DateTimeOffset.FromUnixTimeSeconds((needed + (rule.Period / 4)).ToUnixTimeSeconds());
            await volume.Chunks.ExtendLocksAsync(manifest, locked, rule.Mode, until, cancellationToken);
            return manifest with { LockedUntil = until };
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            var problem = $"Object Lock does not protect all of the backup: {error.Message}";
            return manifest with { Warning = manifest.Warning is { } other ? $"{other}. {problem}" : problem };
        }
    }

    private async Task RequireSpaceAsync(CancellationToken cancellationToken)
    {
        var guard = new StallGuard(repository.Place, StallGuard.DefaultTimeout, context.Time);
        if (
            !SnapshotTargets.IsRemote(repository.Place)
            && await guard.CallAsync(FindShortage, cancellationToken) is { } error
        )
        {
            throw new BackupException(error) { IsTargetFull = true };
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

    private sealed record Pending(
        BackupSource Source,
        string Series,
        HashSet<DateTimeOffset> EarlierTimes,
        BackupManifest? Last,
        ChunkStore Chunks,
        IVolumeCapture Capture
    );
}
