using Trireme.Cluster.Snapshots;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>A volume that is to be copied.</summary>
/// <param name="Source">The volume.</param>
/// <param name="Series">Where its copies are.</param>
/// <param name="IsFull">Whether it is read whole, and the chunks that it shares with older copies are checked.</param>
internal sealed record CopyOrder(BackupSource Source, string Series, bool IsFull);

/// <summary>Backs up volumes. The caller holds their <see cref="BackupLock.OfSeries"/>.</summary>
internal sealed class BackupTaker(BackupContext context, BackupRepository repository)
{
    // Bounds the time of a restore.
    private const int MaxLayers = 50;

    private readonly Lazy<MachineConfig?> _config = new(() => MachineConfig.TryLoad(context.Machine));

    /// <summary>What must stay free in a directory target; null to choose by its file system.</summary>
    public long? ReservedBytes { get; init; }

    /// <summary>Takes one volume as it is, whatever its pods do.</summary>
    public async Task<StoredBackup> TakeAsync(BackupSource source, bool full, CancellationToken cancellationToken) =>
        (
            await TakeAsync(
                [new(source, await context.FindSeriesAsync(source, cancellationToken), full)],
                null,
                cancellationToken
            )
        )[0];

    /// <summary>Takes several volumes at one instant.</summary>
    /// <param name="orders">The volumes.</param>
    /// <param name="writers">Their pods; null to leave them alone.</param>
    /// <param name="cancellationToken">Cancels the backups that are not committed.</param>
    public async Task<List<StoredBackup>> TakeAsync(
        IReadOnlyList<CopyOrder> orders,
        VolumeWriters? writers,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await TakeOnceAsync(orders, writers, cancellationToken);
        }
        catch (BackupException error) when (error is { IsDamage: true, Series: not null })
        {
            context.Warn($"{error.Message}. The backup starts again, and repairs that");
            await repository.Damage.AddAsync(error, cancellationToken);
            return await TakeOnceAsync(orders, writers, cancellationToken);
        }
    }

    // Volumes that were first saved together would otherwise all be read whole in the same round.
    private static TimeSpan FullIntervalOf(string series) =>
        TimeSpan.FromDays(5) + TimeSpan.FromHours(Convert.ToInt32(series[..4], 16) % 96);

    private async Task<List<StoredBackup>> TakeOnceAsync(
        IReadOnlyList<CopyOrder> orders,
        VolumeWriters? writers,
        CancellationToken cancellationToken
    )
    {
        var (pending, backups) = (new List<Pending>(), new List<StoredBackup>());
        try
        {
            foreach (var order in orders)
            {
                pending.Add(await OpenAsync(order, cancellationToken));
                await pending[^1].Capture.PrepareAsync(cancellationToken);
            }

            var taken = context.Time.GetUtcNow();
            var doubts = writers is null ? [] : await writers.WhileQuietAsync(CaptureAsync, cancellationToken);
            var warning = doubts.Count == 0 ? null : string.Join("; ", doubts);
            await (writers is null ? CaptureAsync(null) : Task.CompletedTask);
            var names = pending.ConvertAll(volume => UnusedName(volume, taken));
            foreach (var (volume, name) in pending.Zip(names))
            {
                backups.Add(await CommitAsync(volume, name, names, warning, cancellationToken));
            }

            foreach (var volume in pending.Where(volume => volume.Damage is not null || volume.Chunks.HasFoundDamage))
            {
                // A chunk that was written again also repairs the older copies that need it.
                var known = (volume.Damage ?? Damage.None) with { NeedsRepair = false };
                await repository.Damage.SurveyAsync(volume.Series, known, cancellationToken);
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

    private static BackupName UnusedName(Pending volume, DateTimeOffset instant)
    {
        var taken = DateTimeOffset.FromUnixTimeSeconds(instant.ToUnixTimeSeconds());
        while (volume.EarlierTimes.Contains(taken))
        {
            taken = taken.AddSeconds(1);
        }

        return new(volume.Series, taken);
    }

    private async Task<Pending> OpenAsync(CopyOrder order, CancellationToken cancellationToken)
    {
        var (source, series, now) = (order.Source, order.Series, context.Time.GetUtcNow());
        var node = source.Node is { } name ? await context.Nodes.FindAsync(name, cancellationToken) : null;
        var earlier = await repository.ListNamesAsync(series, cancellationToken);
        var previous = earlier.LastOrDefault(copy => copy.Taken <= now.AddMinutes(1)) is { } newest
            ? await repository.ReadAsync(newest, cancellationToken)
            : null;
        var damage = await repository.Damage.FindAsync(series, cancellationToken);
        if (previous?.Failure == ReadFailure.Damaged)
        {
            damage ??= Damage.None;
        }

        var last = previous?.Manifest;
        var isTrusted =
            !order.IsFull
            && last?.Key == repository.KeyId
            && damage?.NeedsRepair != true
            && damage?.Affects(previous!.Name) != true;
        var mayBuildOnLast =
            isTrusted && last!.Layers.Count < MaxLayers && now - last.LastFull < FullIntervalOf(series);
        var chunks = await repository.OpenChunksAsync(series, cancellationToken);
        chunks.BeforeUpload = RequireSpaceAsync;
        if (isTrusted && !mayBuildOnLast)
        {
            // The routine full backup reads the whole volume, but downloads nothing. Drills check the stored chunks.
            await chunks.TryBuildOnAsync(last!, cancellationToken);
        }

        var capture = node is null
            ? context.Replicated.Capture(context, source.Handle, chunks, last, mayBuildOnLast)
            : new LocalCapture(node, source.Volume, chunks, mayBuildOnLast ? last : null, context.Time);
        return new(source, series, [.. earlier.Select(copy => copy.Taken)], last, damage, chunks, capture);
    }

    private async Task<StoredBackup> CommitAsync(
        Pending volume,
        BackupName name,
        List<BackupName> group,
        string? warning,
        CancellationToken cancellationToken
    )
    {
        var data = await volume.Capture.ExportAsync(cancellationToken);
        var lastFull = data.IsIncremental ? volume.Last!.LastFull : name.Taken;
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
            Peers = group.Count > 1 ? [.. group.Where(peer => peer != name).Select(peer => peer.ToString())] : null,
        };
        manifest = await LockAsync(manifest, volume, data.IsIncremental, cancellationToken);
        return await repository.CommitAsync(name, manifest, cancellationToken);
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
            if ((await repository.Target.ReadLockAsync(cancellationToken)).Rule is not { } rule)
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

    // etcd snapshots need room too. On the data disk they leave as much as the kubelet's disk budget, or the trash would be erased.
    private string? FindShortage()
    {
        PrivateFile.CreateDirectory(repository.Place);
        var disk = DataDisk.Of(context.Machine, _config.Value, repository.Place);
        var reserved = ReservedBytes
            ?? (
                disk.EvictionBytes > 0
                    ? DiskReserves.Backups(disk.TotalBytes, disk.EvictionBytes)
                    : Math.Min(disk.TotalBytes / 20, 8L << 30)
            );
        return disk.FreeBytes < reserved
            ? $"{repository.Place} is too full for volume backups, which leave {reserved >> 20} MiB free"
            : null;
    }

    private sealed record Pending(
        BackupSource Source,
        string Series,
        HashSet<DateTimeOffset> EarlierTimes,
        BackupManifest? Last,
        Damage? Damage,
        ChunkStore Chunks,
        IVolumeCapture Capture
    );
}
