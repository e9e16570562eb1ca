using System.Collections.Concurrent;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>Completes a backup: records which copy of each volume belongs to a snapshot, and what is left out.</summary>
/// <param name="client">The API.</param>
/// <param name="context">The server.</param>
/// <param name="repository">Holds the snapshot.</param>
/// <param name="policy">Null unless that is the cluster's target.</param>
public sealed class SetWriter(
    IApiClient client,
    BackupContext context,
    BackupRepository repository,
    BackupPolicy? policy
)
{
    private readonly ClaimBackups _backups = new(client, context);

    /// <summary>The copies that a command has just taken. Without them, the schedule's round counts.</summary>
    public IReadOnlyList<CopyResult>? Results { get; init; }

    /// <summary>When that command began. It takes the place of a round.</summary>
    public DateTimeOffset? Started { get; init; }

    /// <param name="snapshot">Its name.</param>
    /// <param name="snapshotProblem">Why it has failed its test.</param>
    /// <param name="cancellationToken">Leaves the snapshot without a set.</param>
    public async Task<BackupSet> WriteAsync(
        string snapshot,
        string? snapshotProblem,
        CancellationToken cancellationToken
    )
    {
        if (policy?.Target is null)
        {
            return await WriteLockedAsync(
                snapshot,
                snapshotProblem,
                null,
                await repository.Target.ReadLockAsync(cancellationToken),
                cancellationToken
            );
        }

        var ledger = new BackupLedger(client, context, repository, policy);
        var (written, hadPending) = (context.Time.GetUtcNow(), false);
        try
        {
            var locking = await repository.Target.ReadLockAsync(cancellationToken);
            var plan = new BackupPlan(
                await _backups.ListAsync(cancellationToken),
                policy,
                await ledger.ReadAsync(cancellationToken),
                written
            );
            hadPending = Results is null && plan.HasPendingVolumes;
            var set = await BackupLock.Backups.GetAsync(
                client,
                context,
                stop => WriteLockedAsync(snapshot, snapshotProblem, plan, locking, stop),
                cancellationToken
            );
            try
            {
                await new BackupPruner(client, context, repository, policy).PruneSetsAsync(cancellationToken);
            }
            finally
            {
                await ledger.ReconcileAsync(cancellationToken);
            }

            await ledger.UpdateAsync(
                record =>
                    Finish(record, null) with
                    {
                        Summary = record.Summary! with { IsLockUnknown = locking.Refusal is not null },
                    },
                cancellationToken
            );
            return set;
        }
        catch (Exception error) when (ExpectedFailure.Is(error))
        {
            // Another snapshot would not help, and each would stay at the target.
            await ledger.UpdateAsync(record => Finish(record, error.Message), cancellationToken);
            throw;
        }

        BackupRecord Finish(BackupRecord record, string? failure) =>
            record with
            {
                RoundStarted = Started is { } started
                    ? DateTimeOffset.FromUnixTimeSeconds(started.ToUnixTimeSeconds())
                    : record.RoundStarted,
                SetWritten = written,
                HadPendingVolumes = hadPending,
                Failure = failure,
            };
    }

    // A lock counts from the upload, and only the chunks' locks are extended.
    private static DateTimeOffset? LockedUntil(TargetLock? rule, DateTimeOffset taken, IEnumerable<StoredBackup> copies)
    {
        List<DateTimeOffset?> ends =
        [
            taken + rule?.Period,
            .. copies.SelectMany(copy => new[] { copy.Manifest?.LockedUntil, copy.Name.Taken + rule?.Period }),
        ];
        return ends.Contains(null) ? null : ends.Min();
    }

    private async Task<BackupSet> WriteLockedAsync(
        string snapshot,
        string? snapshotProblem,
        BackupPlan? plan,
        TargetLocking locking,
        CancellationToken cancellationToken
    )
    {
        var (name, claims) = (BackupCatalog.NameOf(snapshot), await _backups.ListAsync(cancellationToken));
        var catalog = await BackupCatalog.ReadAsync(repository, cancellationToken);
        var (entries, copies) = (
            new ConcurrentBag<SetVolume>(await UnprotectedData.ListAsync(client, cancellationToken)),
            new ConcurrentBag<StoredBackup>()
        );
        var options = new ParallelOptions { MaxDegreeOfParallelism = 8, CancellationToken = cancellationToken };
        await Parallel.ForEachAsync(claims, options, async (claimed, stop) =>
            entries.Add(await DescribeAsync(claimed, stop))
        );

        var bytes = catalog.Snapshots.TryGetValue(name, out var size)
            ? size
            : throw new BackupException($"{repository.Place} does not list {snapshot}");
        var set = new BackupSet(
            BackupSite.Of(context.Machine).Id,
            bytes,
            [.. entries.OrderBy(entry => entry.Name, StringComparer.Ordinal)]
        )
        {
            Round = Results is null && plan?.IsSlowRound == true ? plan.RoundStarted : null,
            SnapshotProblem = snapshotProblem,
            LockedUntil = LockedUntil(locking.Rule, BackupCatalog.TimeOf(name)!.Value, copies),
        };
        await repository.Sets.WriteJsonAsync(name, set, RecordJson.Default.BackupSet, cancellationToken);
        if (locking.Refusal is { } refusal)
        {
            context.Warn($"It is unknown whether the bucket has Object Lock, so no lock is extended: {refusal}");
        }

        return set;

        async Task<SetVolume> DescribeAsync(ClaimedVolume claimed, CancellationToken stop)
        {
            var entry = new SetVolume($"{claimed.Name}", claimed.Source.Volume, null);
            var result = Results?.FirstOrDefault(result => result.Volume == claimed.Source.Volume);
            var omission = BackupCoverage.OmissionOf(claimed.Claim, claimed.Volume);
            var copy = result?.Copy ?? await FindEarlierAsync(claimed, catalog, stop);
            if (copy is null)
            {
                var isNew =
                    result is null
                    && plan?.Claims.Exists(one =>
                        one.Claimed.Name == claimed.Name
                        && (one.Schedule.IsPending || one.Schedule.Due is null || ProblemOf(claimed) is not null)
                    ) != true;
                omission ??= isNew ? "it is newer than this backup's copies" : null;
                return entry with
                {
                    Omission = omission,
                    Problem = omission is null
                        ? $"it has no copy. {result?.Error ?? ProblemOf(claimed)}".TrimEnd(' ', '.')
                        : null,
                };
            }

            var stored = await repository.ReadAsync(copy, stop);
            copies.Add(stored);
            var outdated = $"its copy is from {BackupAnnotations.Format(copy.Taken)}";
            var isCurrent = result?.Copy is not null || (result is null && IsOnSchedule(claimed, copy, plan));
            return entry with
            {
                Copy = copy.ToString(),
                Warning = stored.Manifest?.Warning,
                Omission = omission is null || isCurrent ? null : $"{omission}, and {outdated}",
                Problem = stored.Error
                    ?? (
                        isCurrent || omission is not null
                            ? null
                            : $"{outdated}. {result?.Error ?? ProblemOf(claimed)}".TrimEnd(' ', '.')
                    ),
            };
        }
    }

    private static string? ProblemOf(ClaimedVolume claimed) =>
        BackupAnnotations.TextOf(claimed.Volume, ClaimBackups.ProblemAnnotation);

    private static bool IsOnSchedule(ClaimedVolume claimed, BackupName copy, BackupPlan? plan) =>
        plan?.Claims.Find(one => one.Claimed.Name == claimed.Name).Schedule
            is { Due: not null, IsPending: false, RetryAt: null, IsOverdue: false }
        && copy.Taken == BackupAnnotations.TimeOf(claimed.Volume, BackupAnnotations.Last);

    // Not simply the newest: that may be one of a group whose other copies were never finished.
    private async Task<BackupName?> FindEarlierAsync(
        ClaimedVolume claimed,
        BackupCatalog catalog,
        CancellationToken cancellationToken
    )
    {
        if (policy?.Target is null || await _backups.FindSeriesAsync(claimed, cancellationToken) is not { } series)
        {
            return null;
        }

        var recorded = BackupAnnotations.LastAt(claimed.Volume, policy.Target);
        return catalog.Copies[series].LastOrDefault(copy => !(copy.Taken > recorded) && catalog.DamageOf(copy) is null);
    }
}
