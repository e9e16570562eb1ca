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

/// <summary>Claims that are backed up at one instant, with the pods that write to them.</summary>
internal sealed record ClaimGroup(List<ClaimedVolume> Claims, List<Pod> Writers);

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
    internal async Task<List<ClaimGroup>> GroupAsync(
        IEnumerable<ClaimedVolume> claims,
        BackupUnit unit,
        CancellationToken cancellationToken
    )
    {
        var groups = new List<ClaimGroup>();
        foreach (var space in claims.GroupBy(claimed => claimed.Name.Namespace))
        {
            var pods = (await client.ListAsync<Pod>(space.Key, null, cancellationToken)).Items;
            groups.AddRange(
                VolumeWriters
                    .Group(space, pods, unit)
                    .Select(group => new ClaimGroup(
                        group,
                        pods.FindAll(pod => group.Exists(claimed => VolumeWriters.Writes(pod, claimed.Source)))
                    ))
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
    /// <param name="writers">Their pods, if more than the defaults is needed.</param>
    internal async Task<List<StoredBackup>> CreateAsync(
        BackupRepository repository,
        IReadOnlyList<BackupSource> sources,
        Func<BackupSource, bool> isFull,
        BackupPolicy? schedule,
        CancellationToken cancellationToken,
        VolumeWriters? writers = null
    )
    {
        var ledger = schedule?.Target is null ? null : new BackupLedger(client, context, repository, schedule);
        await (
            ledger?.CheckTargetAsync(cancellationToken)
            ?? TargetIdentity.InspectAsync(context.Machine, repository.Place, context.Time, cancellationToken)
        );
        var orders = new List<CopyOrder>();
        foreach (var source in sources)
        {
            orders.Add(new(source, await context.FindSeriesAsync(source, cancellationToken), isFull(source)));
        }

        var backups = await BackupLock.WithSeriesAsync(
            orders.Select(order => order.Series),
            client,
            context,
            TakeAsync,
            cancellationToken
        );
        foreach (var backup in ledger is null ? [] : backups)
        {
            await PruneAsync(new(client, context, repository, schedule!), backup, cancellationToken);
        }

        return backups;

        async Task<List<StoredBackup>> TakeAsync(CancellationToken stop)
        {
            var taken = await new BackupTaker(context, repository).TakeAsync(
                orders,
                writers ?? new(client, context, sources),
                stop
            );

            // Once more, because a mount can go away during a backup.
            await (ledger?.CheckTargetAsync(stop) ?? Task.CompletedTask);
            foreach (var backup in ledger is null ? [] : taken)
            {
                await RecordAsync(backup, schedule!, stop);
            }

            return taken;
        }
    }

    /// <summary>Deletes backups, the data that only they need, and the Ceph snapshots kept for them.</summary>
    public async Task DeleteAsync(
        BackupRepository repository,
        IReadOnlyList<StoredBackup> backups,
        CancellationToken cancellationToken
    )
    {
        foreach (var series in backups.GroupBy(backup => backup.Name.Series))
        {
            var names = series.Select(backup => backup.Name);
            if (
                await BackupLock
                    .OfSeries(series.Key)
                    .GetAsync(
                        client,
                        context,
                        stop => repository.DeleteAsync(series.Key, names, stop),
                        cancellationToken
                    ) is
                { } obstacle
            )
            {
                context.Report(obstacle.Message);
            }

            if (
                series.MaxBy(backup => backup.Name.Taken)?.Manifest is { Source.Node: null } newest
                && context.Storage is { } storage
            )
            {
                await storage.ForgetAsync(context, newest);
            }
        }
    }

    /// <summary>The copy that a volume's record names; null if it has none at this target.</summary>
    internal async Task<BackupName?> FindLastAsync(
        ClaimedVolume claimed,
        string? target,
        CancellationToken cancellationToken
    ) =>
        BackupAnnotations.LastAt(claimed.Volume, target) is { } taken
        && await FindSeriesAsync(claimed, cancellationToken) is { } series
            ? new(series, taken)
            : null;

    /// <summary>Null if it was not recorded, as by earlier releases, and the storage cannot say.</summary>
    internal async Task<string?> FindSeriesAsync(ClaimedVolume claimed, CancellationToken cancellationToken)
    {
        try
        {
            return BackupAnnotations.TextOf(claimed.Volume, BackupAnnotations.Series)
                ?? await context.FindSeriesAsync(claimed.Source, cancellationToken);
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            return null;
        }
    }

    /// <summary>Makes a volume count as not backed up, unless it has been backed up since it was listed.</summary>
    internal async Task ForgetAsync(ClaimedVolume claimed, string problem, CancellationToken cancellationToken)
    {
        var current = await client.FindAsync<PersistentVolume>(null, claimed.Source.Volume, cancellationToken);
        if (
            current is not null
            && BackupAnnotations.TextOf(current, LastAnnotation)
                == BackupAnnotations.TextOf(claimed.Volume, LastAnnotation)
        )
        {
            var record = new JsonObject
            {
                [LastAnnotation] = null,
                [BackupAnnotations.LastDrill] = null,
                [ProblemAnnotation] = problem,
            };
            await AnnotateAsync(claimed.Source.Volume, record, null, cancellationToken);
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

    private Task RecordAsync(StoredBackup backup, BackupPolicy schedule, CancellationToken cancellationToken)
    {
        var manifest = backup.RequireManifest();
        var record = new JsonObject
        {
            [LastAnnotation] = BackupAnnotations.Format(backup.Name.Taken),
            [BackupAnnotations.Series] = backup.Name.Series,
            [BackupAnnotations.Target] = schedule.Target,
            [BackupAnnotations.Bytes] = $"{backup.Bytes}",
            [BackupAnnotations.StoredBytes] = $"{backup.SeriesBytes}",
            [BackupAnnotations.Warning] = manifest.Warning,
            [BackupAnnotations.FailedAt] = null,
            [ProblemAnnotation] = null,
        };
        return AnnotateAsync(manifest.Source.Volume, record, null, cancellationToken);
    }

    private async Task PruneAsync(BackupPruner pruner, StoredBackup latest, CancellationToken cancellationToken)
    {
        try
        {
            await pruner.PruneAfterAsync(latest.Name, cancellationToken);
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            var problem = $"Expired backups cannot be deleted: {error.Message}";
            context.Warn(problem);
            await AnnotateAsync(
                latest.Manifest!.Source.Volume,
                new() { [ProblemAnnotation] = problem },
                null,
                cancellationToken
            );
        }
    }
}
