using System.Text;
using System.Text.Json.Nodes;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>A bound claim with a local or replicated volume.</summary>
public sealed record ClaimedVolume(PersistentVolumeClaim Claim, PersistentVolume Volume, BackupSource Source)
{
    public NamespacedName Name => NamespacedName.Of(Claim);
}

/// <summary>The cluster's settings for backups.</summary>
/// <param name="Target">The setting snapshotTarget; null without one.</param>
/// <param name="Retention">The interval, and what is kept.</param>
public sealed record BackupPolicy(string? Target, SnapshotRetention Retention)
{
    public static BackupPolicy Of(MachineConfig config) => new(config.SnapshotTarget, config.SnapshotRetention);
}

/// <summary>Backs up claims, and records the results on their PersistentVolumes.</summary>
public sealed class ClaimBackups(IApiClient client, BackupContext context)
{
    public const string LastAnnotation = BackupAnnotations.Last;

    /// <summary>Why a backup failed or is overdue; absent otherwise.</summary>
    public const string ProblemAnnotation = ReplicatedStorage.BackupProblemAnnotation;

    public async Task<List<ClaimedVolume>> ListAsync(CancellationToken cancellationToken)
    {
        var volumes = await client.ListAsync<PersistentVolume>(null, null, cancellationToken);
        var claims = await client.ListAsync<PersistentVolumeClaim>(null, null, cancellationToken);
        return
        [
            .. from claim in claims.Items
            join volume in volumes.Items on claim.Spec?.VolumeName equals volume.Metadata.Name
            let source = BackupSource.Of(claim, volume)
            where source is not null
            select new ClaimedVolume(claim, volume, source!),
        ];
    }

    /// <summary>Sorts claims into the groups that are backed up at one instant.</summary>
    internal async Task<List<List<ClaimedVolume>>> GroupAsync(
        IEnumerable<ClaimedVolume> claims,
        BackupUnit unit,
        CancellationToken cancellationToken
    )
    {
        var groups = new List<List<ClaimedVolume>>();
        foreach (var space in claims.GroupBy(claimed => claimed.Name.Namespace))
        {
            groups.AddRange(
                VolumeWriters.Group(
                    space,
                    (await client.ListAsync<Pod>(space.Key, null, cancellationToken)).Items,
                    unit
                )
            );
        }

        return groups;
    }

    /// <summary>Backs up a group of claims.</summary>
    /// <param name="repository">Where to.</param>
    /// <param name="sources">Claims of one namespace.</param>
    /// <param name="isFull">Whether a volume is read whole.</param>
    /// <param name="schedule">With it, they count as the volumes' last backups, and expired ones are deleted.</param>
    /// <param name="cancellationToken">Cancels those that are not committed.</param>
    /// <param name="caveat">Becomes a warning of each backup.</param>
    public Task<List<StoredBackup>> CreateAsync(
        BackupRepository repository,
        IReadOnlyList<BackupSource> sources,
        Func<BackupSource, bool> isFull,
        BackupPolicy? schedule,
        CancellationToken cancellationToken,
        string? caveat = null
    )
    {
        return BackupLock.Backups.GetAsync(client, context, TakeAsync, cancellationToken);

        async Task<List<StoredBackup>> TakeAsync(CancellationToken stop)
        {
            var writers = new VolumeWriters(client, context, sources) { Caveat = caveat };
            var backups = await new BackupTaker(context, repository).TakeAsync(sources, isFull, writers, stop);
            foreach (var backup in schedule is null ? [] : backups)
            {
                await RecordAsync(repository, backup, schedule!, stop);
            }

            return backups;
        }
    }

    /// <summary>Deletes backups, the data that only they need, and the Ceph snapshots kept for them.</summary>
    public Task DeleteAsync(
        BackupRepository repository,
        IReadOnlyList<StoredBackup> backups,
        CancellationToken cancellationToken
    )
    {
        return BackupLock.Backups.RunAsync(client, context, DeleteAllAsync, cancellationToken);

        async Task DeleteAllAsync(CancellationToken stop)
        {
            foreach (var series in backups.GroupBy(backup => backup.Name.Series))
            {
                if (await repository.DeleteAsync(series.Key, series.Select(backup => backup.Name), stop) is { } warning)
                {
                    context.Report(warning);
                }

                if (
                    series.MaxBy(backup => backup.Name.Taken)?.Manifest is { Source.Node: null } newest
                    && context.Storage is not null
                )
                {
                    await CephCapture.DeleteSnapshotsAsync(
                        context,
                        newest.Source.ParseHandle(),
                        [newest.Snapshot],
                        isStopping: false
                    );
                }
            }
        }
    }

    internal async Task AnnotateAsync(
        string volume,
        JsonObject annotations,
        string? resourceVersion,
        CancellationToken cancellationToken
    )
    {
        var metadata = new JsonObject { ["annotations"] = annotations };
        if (resourceVersion is not null)
        {
            metadata["resourceVersion"] = resourceVersion;
        }

        var patch = Patch.Merge(Encoding.UTF8.GetBytes(new JsonObject { ["metadata"] = metadata }.ToJsonString()));
        try
        {
            await client.PatchAsync<PersistentVolume>(null, volume, patch, null, cancellationToken);
        }
        catch (ApiException e) when (e.IsNotFound || e.IsConflict)
        {
            // It was deleted, or has a newer result.
        }
    }

    private async Task RecordAsync(
        BackupRepository repository,
        StoredBackup backup,
        BackupPolicy schedule,
        CancellationToken cancellationToken
    )
    {
        var manifest = backup.RequireManifest();
        var record = new JsonObject
        {
            [LastAnnotation] = BackupAnnotations.Format(backup.Name.Taken),
            [BackupAnnotations.Target] = schedule.Target,
            [BackupAnnotations.Warning] = manifest.Warning,
            [ProblemAnnotation] = null,
        };
        await AnnotateAsync(manifest.Source.Volume, record, null, cancellationToken);
        if (await PruneAsync(repository, backup.Name, schedule.Retention, cancellationToken) is { } warning)
        {
            context.Report(warning);
            await AnnotateAsync(
                manifest.Source.Volume,
                new() { [ProblemAnnotation] = warning },
                null,
                cancellationToken
            );
        }
    }

    private async Task<string?> PruneAsync(
        BackupRepository repository,
        BackupName latest,
        SnapshotRetention retention,
        CancellationToken cancellationToken
    )
    {
        try
        {
            // A restore can take hours, and may be reading the backup that expires now.
            var isRestoring =
                await BackupLock.Restores.IsHeldAsync(client, context.Time, cancellationToken)
                || await BackupLock.Drills.IsHeldAsync(client, context.Time, cancellationToken);
            return isRestoring ? null : await repository.PruneAsync(latest, retention, cancellationToken);
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            return $"Expired backups cannot be deleted: {e.Message}";
        }
    }
}
