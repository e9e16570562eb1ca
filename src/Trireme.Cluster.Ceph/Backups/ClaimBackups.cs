using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>A bound claim with a replicated volume.</summary>
public sealed record ClaimedVolume(PersistentVolumeClaim Claim, PersistentVolume Volume, BackupSource Source)
{
    public NamespacedName Name => NamespacedName.Of(Claim);
}

/// <summary>Backs up claims, and records the results on their PersistentVolumes.</summary>
public sealed class ClaimBackups(IApiClient client, BackupContext context)
{
    /// <summary>When the last backup to the snapshot target was taken.</summary>
    public const string LastAnnotation = "trireme.dev/last-backup";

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

    /// <summary>Takes a backup. With a retention it counts for the schedule, and expired ones are deleted.</summary>
    public async Task<StoredBackup> CreateAsync(
        BackupRepository repository,
        BackupSource source,
        bool full,
        SnapshotRetention? retention,
        CancellationToken cancellationToken
    )
    {
        StoredBackup? backup = null;
        await BackupLock.Backups.RunAsync(client, context, TakeAsync, cancellationToken);
        return backup!;

        async Task TakeAsync(CancellationToken stop)
        {
            backup = await new BackupTaker(context, repository).TakeAsync(source, full, stop);
            if (retention is null)
            {
                return;
            }

            var taken = backup.Name.Taken.ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture);
            await AnnotateAsync(
                source.Volume,
                new() { [LastAnnotation] = taken, [ProblemAnnotation] = null },
                null,
                stop
            );
            if (await PruneAsync(repository, backup.Name, retention, stop) is { } warning)
            {
                context.Report(warning);
                await AnnotateAsync(source.Volume, new() { [ProblemAnnotation] = warning }, null, stop);
            }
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

                if (series.MaxBy(backup => backup.Name.Taken)?.Manifest is { } newest)
                {
                    var taker = new BackupTaker(context, repository);
                    await taker.DeleteSnapshotsAsync(newest.Source.ParseHandle(), [newest.Snapshot], isStopping: false);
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
            var isRestoring = await VolumeRestorer.UnfinishedAsync(context.Ceph, cancellationToken) is not null;
            return isRestoring ? null : await repository.PruneAsync(latest, retention, cancellationToken);
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            return $"Expired backups cannot be deleted: {e.Message}";
        }
    }
}
