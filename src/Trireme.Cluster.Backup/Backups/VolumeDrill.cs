using System.Globalization;
using System.Text.Json.Nodes;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>Proves a backup: restores it from the target into a volume that no pod sees, and discards that.</summary>
/// <param name="client">The API.</param>
/// <param name="context">The server.</param>
/// <param name="repository">The target.</param>
/// <param name="policy">Null unless that is the cluster's target.</param>
public sealed class VolumeDrill(
    IApiClient client,
    BackupContext context,
    BackupRepository repository,
    BackupPolicy? policy
)
{
    // Below the level at which the trash is emptied.
    private const int MaxCephPercent = StorageUsage.WarningPercent - 10;

    private readonly ClaimBackups _backups = new(client, context);

    private BackupLedger? Ledger => policy?.Target is null ? null : new(client, context, repository, policy);

    private DamageReporter Damage => new(context, repository, Ledger);

    /// <summary>Tries the last copy of each claim whose drill is due, as far as the downloads allow. Returns how many failed.</summary>
    public async Task<int> RunDueAsync(CancellationToken cancellationToken)
    {
        var (failed, tried, ledger) = (0, new HashSet<string>(), Ledger!);
        await ledger.CheckTargetAsync(cancellationToken);
        while (true)
        {
            var record = await ledger.UpdateAsync(current => current, cancellationToken);
            var plan = new BackupPlan(
                await _backups.ListAsync(cancellationToken),
                policy!,
                record,
                context.Time.GetUtcNow()
            );
            if (plan.NextDrill(tried) is not var (claimed, kind))
            {
                return failed;
            }

            tried.Add(claimed.Source.Volume);
            if (await _backups.FindLastAsync(claimed, policy!.Target, cancellationToken) is { } name)
            {
                var sample =
                    kind == DrillKind.Sample
                        ? new Sample(
                            BackupAnnotations.NumberOf(claimed.Volume, BackupAnnotations.Samples),
                            plan.DrillAllowance
                        )
                        : null;
                failed += await TryRunAsync(claimed.Source.Volume, name, sample, isRecorded: true, cancellationToken)
                    ? 0
                    : 1;
            }
        }
    }

    /// <param name="volume">The name of the PersistentVolume.</param>
    /// <param name="copy">Its copy.</param>
    /// <param name="isRecorded">Whether it is the volume's last backup at the cluster's target.</param>
    /// <param name="cancellationToken">Discards the drill.</param>
    public Task<bool> TryRunAsync(
        string volume,
        BackupName copy,
        bool isRecorded,
        CancellationToken cancellationToken
    ) => TryRunAsync(volume, copy, null, isRecorded, cancellationToken);

    private async Task<bool> TryRunAsync(
        string volume,
        BackupName copy,
        Sample? sample,
        bool isRecorded,
        CancellationToken cancellationToken
    )
    {
        JsonObject record;
        try
        {
            record = await BackupLock.Drills.GetAsync(client, context, RunAsync, cancellationToken);
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            // Only damage stops the volume from counting. A node or target that is down says nothing about the backup.
            var problem = $"The drill failed: {error.Message.ReplaceLineEndings(" ")}";
            context.Warn($"{volume}: {problem}");
            record = new() { [ClaimBackups.ProblemAnnotation] = problem, [BackupAnnotations.LastDrill] = null };
        }

        var hasPassed = !record.ContainsKey(ClaimBackups.ProblemAnnotation);
        await (isRecorded ? _backups.AnnotateAsync(volume, record, null, cancellationToken) : Task.CompletedTask);
        return hasPassed;

        async Task<JsonObject> RunAsync(CancellationToken stop)
        {
            var listed = await repository.ListNamesAsync(copy.Series, stop);
            var backup = listed.Contains(copy)
                ? await repository.ReadAsync(copy, stop)
                : new(copy, null, $"its copy {copy} is missing") { Failure = ReadFailure.Damaged };
            var now = BackupAnnotations.Format(context.Time.GetUtcNow());
            if (sample is not null)
            {
                await Damage.VerifyAsync(backup, stop, sample.Takes);
                context.Report($"A part of {copy} of {BackupChoice.ClaimOf(backup)} was read, and is intact");
                return new()
                {
                    [BackupAnnotations.LastSample] = now,
                    [BackupAnnotations.Samples] = $"{sample.Number + 1}",
                };
            }

            var duration = await Damage.WatchAsync(() => MeasureAsync(backup, stop), stop);
            var seconds = duration is { } time ? $"{(long)Math.Ceiling(time.TotalSeconds)}" : null;
            var outcome = seconds is null
                ? "is intact, but there is no room to restore it"
                : $"was restored in {seconds} s";
            context.Report($"{copy} of {BackupChoice.ClaimOf(backup)} {outcome}");
            return new()
            {
                [BackupAnnotations.LastDrill] = now,
                [BackupAnnotations.DrillSeconds] = seconds,
                [BackupAnnotations.LastSample] = null,
            };
        }
    }

    /// <returns>Null if there is no room for the volume, so that its data was only read.</returns>
    private async Task<TimeSpan?> MeasureAsync(StoredBackup backup, CancellationToken cancellationToken)
    {
        var (manifest, start) = (backup.RequireManifest(), context.Time.GetTimestamp());
        try
        {
            if (manifest.Source.Node is { } name)
            {
                // No other node gets the data, which none of its pods uses.
                if (await client.FindAsync<Node>(null, name, cancellationToken) is not { } own || !NodeMap.IsReady(own))
                {
                    throw new NoRoomException($"The node {name} is not Ready");
                }

                var node = await context.Nodes.FindAsync(name, cancellationToken);
                using var chunks = await repository.OpenChunksAsync(backup.Name.Series, cancellationToken);
                var path = string.Create(CultureInfo.InvariantCulture, $"drill?bytes={manifest.ContentBytes}");
                await node.UploadAsync(
                    path,
                    stop => FileCatalog.ReadArchiveAsync(chunks, manifest, stop),
                    cancellationToken
                );
            }
            else
            {
                await RequireCephSpaceAsync(manifest.ContentBytes ?? manifest.Source.Capacity, cancellationToken);
                var scratch = manifest.Source.HandleFor($"drill-{Guid.NewGuid()}");
                await context.Replicated.RestoreAsync(
                    context,
                    repository,
                    backup,
                    scratch,
                    isDrill: true,
                    cancellationToken
                );
            }

            return context.Time.GetElapsedTime(start);
        }
        catch (NoRoomException)
        {
            await repository.VerifyAsync(backup, cancellationToken);
            return null;
        }
    }

    private async Task RequireCephSpaceAsync(long bytes, CancellationToken cancellationToken)
    {
        // What a killed drill has left must go even if this one does not fit.
        await context.Replicated.DiscardDrillAsync(context, cancellationToken);
        var map = await client.FindAsync<ConfigMap>(
            "kube-system",
            ReplicatedStorage.StatusConfigMap,
            cancellationToken
        );
        var report = map is null ? null : StorageReport.Of(map, context.Time.GetUtcNow());
        var fits =
            report is { State: StorageState.Healthy, Usage: { } usage } && usage.StaysBelow(MaxCephPercent, bytes);
        if (!fits)
        {
            throw new NoRoomException("Ceph is degraded or too full");
        }
    }

    /// <summary>Chooses one part of a copy's chunks by their IDs, which do not change from copy to copy.</summary>
    private sealed class Sample(long number, long allowance)
    {
        private long _bytes;

        public long Number => number;

        public bool Takes(BackupChunk chunk)
        {
            var isTaken =
                Convert.ToInt32(chunk.Id[..4], 16) % BackupPlan.Parts == number % BackupPlan.Parts
                && _bytes + chunk.Bytes <= allowance;
            _bytes += isTaken ? chunk.Bytes : 0;
            return isTaken;
        }
    }
}
