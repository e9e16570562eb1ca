using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>Deletes the backups that <see cref="BackupHistory"/> does not keep, and the copies that no backup names.</summary>
public sealed class BackupPruner(
    IApiClient client,
    BackupContext context,
    BackupRepository repository,
    BackupPolicy policy
)
{
    // Each costs a request, and a target may hold thousands that are not ours to delete.
    private const int MaxUnknownSeries = 200;

    private static readonly TimeSpan s_recent = TimeSpan.FromDays(7);

    private readonly BackupLedger _ledger = new(client, context, repository, policy);

    /// <summary>Only says what would be deleted.</summary>
    public bool IsDryRun { get; init; }

    /// <summary>Also deletes every copy of a deleted volume that no kept backup names, whatever its age.</summary>
    public bool DropsDeletedVolumes { get; init; }

    /// <summary>Whether some space could not be freed. <c>trireme status</c> then says why.</summary>
    public bool HasObstacles { get; private set; }

    private string Verb => IsDryRun ? "Would remove" : "Removed";

    /// <summary>Deletes expired sets with their snapshots.</summary>
    public Task PruneSetsAsync(CancellationToken cancellationToken) =>
        BackupLock.Backups.RunAsync(
            client,
            context,
            async stop => await PruneSetsLockedAsync(await BackupCatalog.ReadAsync(repository, stop), stop),
            cancellationToken
        );

    /// <summary>Deletes all that has expired at the cluster's target.</summary>
    /// <returns>False if nothing was deleted, because a restore or drill is running.</returns>
    public async Task<bool> TryPruneAllAsync(CancellationToken cancellationToken)
    {
        if (await IsBeingReadAsync(cancellationToken))
        {
            return false;
        }

        var started = context.Time.GetUtcNow();
        await _ledger.CheckTargetAsync(cancellationToken);
        var obstacles = await PruneAllAsync(cancellationToken);
        if (!IsDryRun)
        {
            await _ledger.ReconcileAsync(cancellationToken);
            await _ledger.UpdateAsync(
                record => record with { Pruned = started, PruneProblem = obstacles.FirstOrDefault() },
                cancellationToken
            );
        }

        obstacles.ForEach(context.Warn);
        HasObstacles = obstacles.Count > 0;
        return true;
    }

    /// <summary>Deletes one backup. The copies that only it names go with the next pruning.</summary>
    /// <exception cref="BackupException">There is none of that name, or it is another cluster's.</exception>
    public Task DeleteAsync(string name, CancellationToken cancellationToken) =>
        BackupLock.Backups.RunAsync(
            client,
            context,
            async stop =>
            {
                var catalog = await BackupCatalog.ReadAsync(repository, stop);
                var backup = (await catalog.ListAsync(stop)).Find(backup => backup.Name == BackupCatalog.NameOf(name))
                    ?? throw new BackupException($"No backup is named {name}: see 'trireme backup list'");
                if (backup.Set is null && !_ledger.IsOwn(backup))
                {
                    throw new BackupException($"{name} may be another cluster's, so it is not deleted");
                }

                await DeleteSetAsync(catalog, backup, stop);
            },
            cancellationToken
        );

    /// <summary>Thins out the copies of a volume that is backed up more often than the cluster.</summary>
    internal async Task PruneAfterAsync(BackupName latest, CancellationToken cancellationToken)
    {
        var seen = await BackupCatalog.ReadAsync(repository, cancellationToken, latest.Series);
        var (times, now) = (seen.Copies[latest.Series].Select(copy => copy.Taken).ToList(), context.Time.GetUtcNow());
        var (kept, lastSnapshot) = (
            BackupHistory.Kept(policy.Retention, times, now),
            seen.Snapshots.Keys.Max(BackupCatalog.TimeOf)
        );

        // Finding unused chunks reads the index of every copy, so it waits until enough have gathered.
        var surplus = times.Count(time => !kept.Contains(time) && !(time <= lastSnapshot));
        if (surplus == 0 || surplus * 4 < kept.Count || await IsBeingReadAsync(cancellationToken))
        {
            return;
        }

        var (catalog, backups) = await BackupLock.Backups.GetAsync(client, context, ReadAsync, cancellationToken);
        var expired = ExpiredOf(catalog, catalog.Copies[latest.Series], [.. NamedBy(backups), latest], backups, null);
        if (await DeleteAsync(catalog.Copies[latest.Series], expired, cancellationToken) is { } obstacle)
        {
            throw new BackupException(obstacle.Message, obstacle);
        }

        async Task<(BackupCatalog, List<ListedBackup>)> ReadAsync(CancellationToken stop)
        {
            var read = await BackupCatalog.ReadAsync(repository, stop, latest.Series);
            return (read, await read.ListAsync(stop));
        }
    }

    /// <returns>Why some space was not freed.</returns>
    private async Task<List<string>> PruneAllAsync(CancellationToken cancellationToken)
    {
        var volumes = (await client.ListAsync<PersistentVolume>(null, null, cancellationToken)).Items;
        var (catalog, backups) = await BackupLock.Backups.GetAsync(client, context, ReadAsync, cancellationToken);
        var (named, since) = (NamedBy(backups), (await _ledger.ReadAsync(cancellationToken)).Identity?.Since);
        var inUse = volumes.ToLookup(volume => BackupAnnotations.TextOf(volume, BackupAnnotations.Series));
        var (unknown, obstacles) = (0, new List<string>());

        // Shuffled, so that those beyond the limit get their turn in a later run.
        foreach (var series in catalog.Copies.Shuffle())
        {
            var volume = inUse[series.Key].FirstOrDefault();
            var expired = volume is null
                ? ExpiredOfDeleted(series, named, backups)
                : ExpiredOf(catalog, series, named, backups, volume);
            var isLegacy = !(series.Last().Taken >= since) && !DropsDeletedVolumes;
            if (
                expired.Count == 0
                || (volume is null && (isLegacy || (++unknown > MaxUnknownSeries && !DropsDeletedVolumes)))
            )
            {
                continue;
            }

            try
            {
                var isOurs =
                    volume is not null || await IsOfDeletedVolumeAsync(series.Last(), volumes, cancellationToken);
                obstacles.AddRange(
                    isOurs && await DeleteAsync(series, expired, cancellationToken) is { } obstacle
                        ? [obstacle.Message]
                        : []
                );
            }
            catch (Exception error) when (ExpectedFailure.Is(error) && !TargetRetry.IsOutage(error))
            {
                obstacles.Add(error.Message);
            }
        }

        return obstacles;

        async Task<(BackupCatalog, List<ListedBackup>)> ReadAsync(CancellationToken stop)
        {
            var read = await BackupCatalog.ReadAsync(repository, stop);
            return (read, await PruneSetsLockedAsync(read, stop));
        }
    }

    // The set goes first: without its snapshot it would look damaged.
    private async Task DeleteSetAsync(BackupCatalog catalog, ListedBackup backup, CancellationToken cancellationToken)
    {
        await (
            catalog.HasSet(backup.Name)
                ? repository.Sets.DeleteAsync(backup.Name, cancellationToken)
                : Task.CompletedTask
        );
        await repository.Target.DeleteAsync(backup.Name + SnapshotName.Ending, cancellationToken);
        if (catalog.DamageOfSnapshot(backup.Name) is not null)
        {
            await repository.Damage.WriteAsync(backup.Name, Damage.None, cancellationToken);
        }
    }

    // Also those of other sites, which may name copies of a volume that has moved here.
    private static HashSet<BackupName> NamedBy(List<ListedBackup> backups) =>
        [
            .. backups
                .SelectMany(backup => backup.Set?.Volumes ?? [])
                .Select(volume => BackupName.Parse(volume.Copy ?? ""))
                .OfType<BackupName>(),
        ];

    /// <returns>The backups that stay.</returns>
    private async Task<List<ListedBackup>> PruneSetsLockedAsync(
        BackupCatalog catalog,
        CancellationToken cancellationToken
    )
    {
        var (all, now) = (await catalog.ListAsync(cancellationToken), context.Time.GetUtcNow());
        var own = all.FindAll(_ledger.IsOwn);

        // A slow round's first set only stands in for its last, and must not use up the count.
        var final = own.Where(backup =>
            backup.Set?.Round is not { } round
            || !own.Exists(other => other.Set?.Round == round && other.Taken > backup.Taken)
        );
        var kept = BackupHistory.Kept(policy.Retention, final.Select(backup => backup.Taken), now);

        // A backup that is incomplete or damaged must not take the place of a good one.
        var ofGood = policy.Retention.KeepsHistory ? policy.Retention : policy.Retention with { Keep = 1 };
        kept.UnionWith(
            BackupHistory.Kept(
                ofGood,
                own.Where(backup => backup.State == BackupState.Good).Select(backup => backup.Taken),
                now
            )
        );
        var expired = await BackupLock.Restores.IsHeldAsync(client, context.Time, cancellationToken)
            ? []
            : own.FindAll(backup => !kept.Contains(backup.Taken));
        foreach (var backup in expired)
        {
            await (IsDryRun ? Task.CompletedTask : DeleteSetAsync(catalog, backup, cancellationToken));
            context.Report($"{Verb} {backup.Name}{SnapshotName.Ending}");
        }

        return [.. all.Except(expired)];
    }

    private List<BackupName> ExpiredOf(
        BackupCatalog catalog,
        IEnumerable<BackupName> series,
        HashSet<BackupName> named,
        List<ListedBackup> backups,
        PersistentVolume? volume
    )
    {
        var (copies, now) = (series.ToList(), context.Time.GetUtcNow());
        var kept = BackupHistory.Kept(policy.Retention, copies.Select(copy => copy.Taken), now);
        if (copies.FindLast(copy => catalog.DamageOf(copy) is null) is { } newestGood)
        {
            // While an unreadable copy stays, no chunk of its volume is freed.
            kept.ExceptWith(
                copies
                    .Where(copy => copy.Taken < newestGood.Taken && catalog.DamageOf(copy) is not null)
                    .Select(copy => copy.Taken)
            );
            kept.Add(newestGood.Taken);
        }

        kept.UnionWith(StandIns(copies, backups).Select(pair => pair.Copy.Taken));
        var recorded = volume is null ? null : BackupAnnotations.TimeOf(volume, BackupAnnotations.Last);
        return copies.FindAll(copy => !kept.Contains(copy.Taken) && !named.Contains(copy) && copy.Taken != recorded);
    }

    // The last copy of a deleted volume stays as long as any backup may.
    private List<BackupName> ExpiredOfDeleted(
        IEnumerable<BackupName> series,
        HashSet<BackupName> named,
        List<ListedBackup> backups
    )
    {
        var (copies, now) = (series.ToList(), context.Time.GetUtcNow());
        var standIns = StandIns(copies, backups)
            .Where(pair => !policy.Retention.IsTooOld(pair.Copy.Taken, pair.Snapshot))
            .Select(pair => pair.Copy)
            .ToHashSet();
        return copies.FindAll(copy => !named.Contains(copy) && !standIns.Contains(copy) && !IsKept(copy));

        bool IsKept(BackupName copy) =>
            !DropsDeletedVolumes
            && !policy.Retention.IsTooOld(copy.Taken, now)
            && (copy == copies[^1] || now - copy.Taken < s_recent);
    }

    // A snapshot without a set stands for each volume's last copy before it.
    private IEnumerable<(BackupName Copy, DateTimeOffset Snapshot)> StandIns(
        List<BackupName> copies,
        List<ListedBackup> backups
    ) =>
        from backup in backups
        where backup is { Set: null, State: not BackupState.Foreign }
        where _ledger.IsOwn(backup) || !policy.Retention.IsTooOld(backup.Taken, context.Time.GetUtcNow())
        let copy = copies.FindLast(copy => copy.Taken <= backup.Taken)
        where copy is not null
        select (copy, backup.Taken);

    private async Task<bool> IsOfDeletedVolumeAsync(
        BackupName newest,
        List<PersistentVolume> volumes,
        CancellationToken cancellationToken
    )
    {
        if (
            (await repository.ReadAsync(newest, cancellationToken)).Manifest is not { } manifest
            || (manifest.Site ?? "") != _ledger.Site
        )
        {
            return false;
        }

        // A volume that was filled again has its name, and another series.
        var namesake = volumes.Find(volume => volume.Metadata.Name == manifest.Source.Volume)
            ?? await client.FindAsync<PersistentVolume>(null, manifest.Source.Volume, cancellationToken);
        return namesake is null
            || (BackupAnnotations.TextOf(namesake, BackupAnnotations.Series) ?? newest.Series) != newest.Series;
    }

    /// <returns>Null, or why no space was freed.</returns>
    private async Task<BackupException?> DeleteAsync(
        IEnumerable<BackupName> series,
        List<BackupName> expired,
        CancellationToken cancellationToken
    )
    {
        if (
            expired is not [{ Series: var name }, ..]
            || await BackupLock.OfSeries(name).IsHeldAsync(client, context.Time, cancellationToken)
            || await IsBeingReadAsync(cancellationToken)
        )
        {
            return null;
        }

        var obstacle = IsDryRun
            ? null
            : await BackupLock.OfSeries(name).GetAsync(client, context, DeleteLockedAsync, cancellationToken);
        context.Report($"{Verb} {expired.Count} copies of the series {name}");
        return obstacle;

        async Task<BackupException?> DeleteLockedAsync(CancellationToken stop)
        {
            var error = await repository.DeleteAsync(name, expired, stop, series.Except(expired).LastOrDefault());
            if (error is { IsDamage: true })
            {
                await repository.Damage.AddAsync(error, stop, needsRepair: false);
            }
            else if (await repository.Damage.FindAsync(name, stop) is { } known)
            {
                await repository.Damage.SurveyAsync(
                    name,
                    known with
                    {
                        NeedsRepair = known.NeedsRepair && series.Count() > expired.Count,
                    },
                    stop
                );
            }

            return error;
        }
    }

    // A restore can take hours, and may be reading the copy that expires now.
    private async Task<bool> IsBeingReadAsync(CancellationToken cancellationToken) =>
        await BackupLock.Restores.IsHeldAsync(client, context.Time, cancellationToken)
        || await BackupLock.Drills.IsHeldAsync(client, context.Time, cancellationToken);
}
