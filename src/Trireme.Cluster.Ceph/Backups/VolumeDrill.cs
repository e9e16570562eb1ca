using System.Globalization;
using System.Text.Json.Nodes;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>Proves a backup: restores it from the target into a volume that no pod sees, and discards that.</summary>
public sealed class VolumeDrill(IApiClient client, BackupContext context, BackupRepository repository)
{
    // A drill downloads everything, which a cloud's storage charges for.
    private static readonly TimeSpan s_interval = TimeSpan.FromDays(7);

    // Below the level at which the trash is emptied.
    private const double MaxCephPercent = StorageUsage.WarningPercent - 10;

    private readonly ClaimBackups _backups = new(client, context);

    public static bool IsDue(PersistentVolume volume, DateTimeOffset now) =>
        BackupAnnotations.TimeOf(volume, BackupAnnotations.LastDrill) is not { } last
        || last > now
        || now - last >= s_interval;

    /// <summary>Tries the newest backup of each claim whose drill is due. Returns how many failed.</summary>
    public async Task<int> RunDueAsync(BackupPolicy policy, CancellationToken cancellationToken)
    {
        var (failed, index) = (0, await BackupIndex.ReadAsync(repository, cancellationToken));
        foreach (var claimed in await _backups.ListAsync(cancellationToken))
        {
            var now = context.Time.GetUtcNow();
            if (
                BackupSchedule.Of(claimed, policy.Target, policy.Retention.Interval, now)
                    is { Due: not null, IsInGoodOrder: true }
                && IsDue(claimed.Volume, now)
            )
            {
                // The target may have received a newer one since it was listed.
                index = await BackupIndex.ReadAsync(repository, cancellationToken, index);
                var backup = await index.FindAsync(
                    claimed.Source.Volume,
                    BackupSite.Of(context.Machine),
                    null,
                    cancellationToken
                );
                failed += await TryRunAsync(claimed.Source.Volume, backup, isRecorded: true, cancellationToken) ? 0 : 1;
            }
        }

        return failed;
    }

    /// <param name="volume">The name of the PersistentVolume.</param>
    /// <param name="backup">Null if the target has none.</param>
    /// <param name="isRecorded">Whether it is the volume's last backup at the cluster's target.</param>
    /// <param name="cancellationToken">Discards the drill.</param>
    public async Task<bool> TryRunAsync(
        string volume,
        StoredBackup? backup,
        bool isRecorded,
        CancellationToken cancellationToken
    )
    {
        var record = new JsonObject();
        try
        {
            var duration = await BackupLock.Drills.GetAsync(client, context, RestoreAsync, cancellationToken);
            var seconds = duration is { } time ? $"{(long)Math.Ceiling(time.TotalSeconds)}" : null;
            var outcome = seconds is null
                ? "is intact, but there is no room to restore it"
                : $"was restored in {seconds} s";
            context.Report($"{backup!.Name} of {BackupChoice.ClaimOf(backup)} {outcome}");
            record[BackupAnnotations.LastDrill] = BackupAnnotations.Format(context.Time.GetUtcNow());
            record[BackupAnnotations.DrillSeconds] = seconds;
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            var problem = $"The drill failed: {error.Message.ReplaceLineEndings(" ")}";
            context.Warn($"{volume}: {problem}");
            record[ClaimBackups.ProblemAnnotation] = problem;
            record[BackupAnnotations.LastDrill] = null;
            if (await IsDamagedAsync(backup, cancellationToken))
            {
                record[BackupAnnotations.Last] = null;
            }
        }

        var hasPassed = !record.ContainsKey(ClaimBackups.ProblemAnnotation);
        await (isRecorded ? _backups.AnnotateAsync(volume, record, null, cancellationToken) : Task.CompletedTask);
        return hasPassed;

        Task<TimeSpan?> RestoreAsync(CancellationToken stop) =>
            MeasureAsync(backup ?? throw new BackupException($"{repository.Place} has no backup of it"), stop);
    }

    /// <returns>Null if there is no room for the volume, so that its data was only read.</returns>
    private async Task<TimeSpan?> MeasureAsync(StoredBackup backup, CancellationToken cancellationToken)
    {
        var (manifest, start) = (backup.RequireManifest(), context.Time.GetTimestamp());
        try
        {
            if (manifest.Source.Node is { } name)
            {
                var nodes = await NodeMap.ChooseAsync(client, [name], cancellationToken);
                var node = await context.Nodes.FindAsync(nodes[name], cancellationToken);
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
                var scratch = manifest.Source.ParseHandle() with { Name = $"drill-{Guid.NewGuid()}" };
                await new VolumeRestorer(context, isDrill: true).RestoreAsync(
                    repository,
                    backup,
                    scratch,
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
        await new VolumeRestorer(context, isDrill: true).DiscardUnfinishedAsync(cancellationToken);
        var map = await client.FindAsync<ConfigMap>(
            "kube-system",
            ReplicatedStorage.StatusConfigMap,
            cancellationToken
        );
        var report = map is null ? null : StorageReport.Of(map, context.Time.GetUtcNow());
        var fits =
            report is { State: StorageState.Healthy, Usage: { } usage }
            && usage.Percent + (100.0 * bytes / Math.Max(1, usage.UsedBytes + usage.AvailableBytes)) < MaxCephPercent;
        if (!fits)
        {
            throw new NoRoomException("Ceph is degraded or too full");
        }
    }

    // A node or target that is down says nothing about the backup.
    private async Task<bool> IsDamagedAsync(StoredBackup? backup, CancellationToken cancellationToken)
    {
        try
        {
            await (backup is null ? Task.CompletedTask : repository.VerifyAsync(backup, cancellationToken));
            return backup is null;
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            return SealedFolder.IsUnreadableFile(error);
        }
    }
}
