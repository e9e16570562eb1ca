using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>Keeps what the cluster says about its backups true to what the target holds.</summary>
/// <param name="client">The API.</param>
/// <param name="context">The server.</param>
/// <param name="repository">The cluster's target.</param>
/// <param name="policy">The settings, with a target.</param>
public sealed class BackupLedger(
    IApiClient client,
    BackupContext context,
    BackupRepository repository,
    BackupPolicy policy
)
{
    private const int MaxHostPaths = 50;

    private readonly ClaimBackups _claims = new(client, context);

    private string Target => policy.Target!;

    internal string Site { get; } = BackupSite.Of(context.Machine).Id;

    public async Task<BackupRecord> ReadAsync(CancellationToken cancellationToken) =>
        await BackupRecord.ReadAsync(client, Target, cancellationToken) is { } record && record.Site == Site
            ? record
            : new(Target, Site);

    /// <summary>Changes the record, and adds what this process has downloaded.</summary>
    public Task<BackupRecord> UpdateAsync(Func<BackupRecord, BackupRecord> change, CancellationToken cancellationToken)
    {
        var bytes = repository.TakeDownloadedBytes();
        return BackupRecord.UpdateAsync(
            client,
            Target,
            Site,
            record => change(bytes > 0 ? record.WithDownload(bytes, context.Time.GetUtcNow()) : record),
            cancellationToken
        );
    }

    public Task AddDownloadsAsync(CancellationToken cancellationToken) =>
        UpdateAsync(record => record, cancellationToken);

    /// <summary>Fails unless the target is the one that has this cluster's backups.</summary>
    /// <param name="cancellationToken">Stops asking.</param>
    /// <param name="mayBeNew">Whether the user has said that it is another one.</param>
    /// <exception cref="SnapshotException">It is not.</exception>
    public async Task CheckTargetAsync(CancellationToken cancellationToken, bool mayBeNew = false)
    {
        var isOnOwnDisk = await TargetIdentity.InspectAsync(context.Machine, Target, context.Time, cancellationToken);
        var record = await BackupRecord.ReadAsync(client, Target, cancellationToken);
        var last = record?.Identity is null
            ? (await SnapshotRecord.ReadAsync(client, cancellationToken))?.AtTarget
            : null;
        var server = new TargetUser(
            policy.Server,
            isOnOwnDisk,
            last is { IsOnServer: false } && last.Target == Target,
            context.Time.GetUtcNow()
        );

        // A restored site may find the file deleted, with everything else in a locked bucket.
        var isNewSite = record is null
            ? Site.Length > 0
            : record.Site != Site || (record.Identity is null && Site.Length > 0);
        var identity = await TargetIdentity.CheckAsync(
            repository.Target,
            record?.Identity,
            server,
            mayBeNew || isNewSite,
            cancellationToken
        );
        if (identity != record?.Identity || isNewSite)
        {
            await UpdateAsync(current => current with { Identity = identity }, cancellationToken);
        }
    }

    /// <summary>Stops counting what is damaged or gone, and sums up the rest.</summary>
    public Task ReconcileAsync(CancellationToken cancellationToken) =>
        BackupLock.Backups.RunAsync(client, context, ReconcileLockedAsync, cancellationToken);

    /// <summary>Whether this site took a backup. After a rotation of the CA, its older ones have other names.</summary>
    internal bool IsOwn(ListedBackup backup) =>
        backup.Set is { } set ? set.Site == Site : backup.Name.Split('-')[0] == policy.NamePrefix;

    internal async Task ReconcileLockedAsync(CancellationToken cancellationToken)
    {
        // In this order, the copies and the snapshot that count are in the listing.
        var counted = (await SnapshotRecord.ReadAsync(client, cancellationToken))?.AtTarget;
        var claims = await _claims.ListAsync(cancellationToken);
        var catalog = await BackupCatalog.ReadAsync(repository, cancellationToken);

        // The listing of a bare mount point would make every copy look missing.
        await CheckTargetAsync(cancellationToken);
        foreach (var claimed in claims)
        {
            if (
                await _claims.FindLastAsync(claimed, Target, cancellationToken) is { } last
                && catalog.DamageOf(last) is { } reason
            )
            {
                await _claims.ForgetAsync(claimed, $"Its last backup cannot be restored: {reason}", cancellationToken);
            }
        }

        var own = (await catalog.ListAsync(cancellationToken)).FindAll(IsOwn);
        await (
            counted?.Target == Target ? ForgetSnapshotAsync(counted, catalog, cancellationToken) : Task.CompletedTask
        );
        var newest = own.FindLast(backup => backup.Set is not null)?.Set;
        var summary = new BackupSummary(
            own.Count,
            own.Count(backup => backup.State == BackupState.Damaged),
            own.FirstOrDefault()?.Taken,
            own.FindLast(backup => backup.State == BackupState.Good)?.Taken,
            own.Sum(backup => catalog.Snapshots.GetValueOrDefault(backup.Name))
        )
        {
            LockedUntil = newest?.LockedUntil,
            LockWarning = LockWarningOf(own, newest),
            HostPaths =
            [
                .. (newest?.Volumes ?? [])
                    .Where(entry => entry.Volume is null)
                    .Take(MaxHostPaths)
                    .Select(entry => $"{entry.Name}: {entry.Omission}"),
            ],
        };
        await UpdateAsync(
            record => record with { Summary = summary with { IsLockUnknown = record.Summary?.IsLockUnknown == true } },
            cancellationToken
        );
    }

    // It ends when the last lock has run out, because a user may have removed the rule on purpose.
    private string? LockWarningOf(List<ListedBackup> own, BackupSet? newest) =>
        newest is { LockedUntil: null }
        && own.Max(backup => backup.Set?.LockedUntil) is { } until
        && until > context.Time.GetUtcNow()
            ? $"Object Lock no longer protects new backups, and the last protection ends at {BackupAnnotations.Format(until)}: check the bucket's default retention and the key's rights"
            : null;

    private async Task ForgetSnapshotAsync(
        TargetSnapshot counted,
        BackupCatalog catalog,
        CancellationToken cancellationToken
    )
    {
        var second = DateTimeOffset.FromUnixTimeSeconds(counted.Taken.ToUnixTimeSeconds());
        var isIntact = catalog.Snapshots.Keys.Any(name =>
            BackupCatalog.TimeOf(name) == second && catalog.DamageOfSnapshot(name) is null
        );
        if (
            !isIntact
            && await SnapshotRecord.ReadAsync(client, cancellationToken) is { } record
            && record.AtTarget == counted
        )
        {
            // With a warning, the schedule takes another one.
            var forgotten = record with
            {
                AtTarget = null,
                Warning = "the last snapshot at snapshotTarget is missing or damaged",
            };
            await forgotten.WriteAsync(client, cancellationToken);
        }
    }
}
