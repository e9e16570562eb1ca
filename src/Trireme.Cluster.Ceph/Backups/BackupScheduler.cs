using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>What the schedule asks for now.</summary>
/// <param name="HasClaims">Whether any claim follows the cluster's interval.</param>
/// <param name="IsRoundDue">Whether those claims are due, and with them a snapshot.</param>
/// <param name="IsAnyDue">Whether any claim is, such as a new one, or one whose backup has failed.</param>
/// <param name="IsDrillDue">Whether a backup is to be tried.</param>
public sealed record DueBackups(bool HasClaims, bool IsRoundDue, bool IsAnyDue, bool IsDrillDue);

/// <summary>Takes the backups that are due, and reports those that fail or are overdue.</summary>
public sealed class BackupScheduler(IApiClient client, BackupContext context, IEventRecorder events)
{
    private const string Apart = "it was not taken at the same instant as its replicas";

    private readonly ClaimBackups _backups = new(client, context);

    /// <summary>The claims that are due. A round also takes all others that follow the cluster's interval.</summary>
    public async Task<List<ClaimedVolume>> ListDueAsync(
        BackupPolicy policy,
        bool isRound,
        CancellationToken cancellationToken
    )
    {
        var now = context.Time.GetUtcNow();
        return
        [
            .. from claimed in await _backups.ListAsync(cancellationToken)
            let schedule = BackupSchedule.Of(claimed, policy.Target, policy.Retention.Interval, now)
            where schedule.Due <= now || (isRound && schedule.FollowsCluster)
            orderby schedule.Due
            select claimed,
        ];
    }

    /// <summary>Backs claims up, and returns how many of them failed.</summary>
    /// <param name="repository">Where to.</param>
    /// <param name="claims">The claims.</param>
    /// <param name="full">Whether all data is read.</param>
    /// <param name="policy">Null if the repository is not the cluster's target, so that nothing is recorded.</param>
    /// <param name="cancellationToken">Stops after the backups that are committed.</param>
    /// <param name="completesWorkloads">Whether a claim takes the scheduled claims of its workload along.</param>
    public async Task<int> TakeAsync(
        BackupRepository repository,
        IReadOnlyList<ClaimedVolume> claims,
        bool full,
        BackupPolicy? policy,
        CancellationToken cancellationToken,
        bool completesWorkloads = false
    )
    {
        var (failed, now) = (0, context.Time.GetUtcNow());
        var others =
            completesWorkloads && policy is not null
                ? (await _backups.ListAsync(cancellationToken)).FindAll(claimed =>
                    BackupSchedule.Of(claimed, policy.Target, policy.Retention.Interval, now).Due is not null
                )
                : [];
        var all = claims.UnionBy(others, claimed => claimed.Name);
        foreach (var workload in await _backups.GroupAsync(all, BackupUnit.Workload, cancellationToken))
        {
            if (!workload.Exists(claims.Contains) || await TryTakeAsync(workload, null) is not { } error)
            {
                continue;
            }

            // A node that is down must not keep the other replicas from their backups.
            var pods = await _backups.GroupAsync(workload, BackupUnit.Pod, cancellationToken);
            foreach (var group in pods.Where(group => group.Exists(claims.Contains)))
            {
                if ((pods.Count == 1 ? error : await TryTakeAsync(group, Apart)) is { } cause)
                {
                    failed += group.Count;
                    var reason = ExpectedFailure.Is(cause) ? cause.Message : $"{cause.GetType().Name}: {cause.Message}";
                    foreach (var claimed in group)
                    {
                        await FailAsync(claimed, $"The backup failed: {reason.ReplaceLineEndings(" ")}");
                    }
                }
            }
        }

        return failed;

        async Task<Exception?> TryTakeAsync(List<ClaimedVolume> group, string? caveat)
        {
            try
            {
                context.Report(
                    $"Backing up {string.Join(", ", group.Select(claimed => claimed.Name))} to {repository.Place}"
                );
                var sources = group.ConvertAll(claimed => claimed.Source);
                var backups = await _backups.CreateAsync(
                    repository,
                    sources,
                    IsFull,
                    policy,
                    cancellationToken,
                    caveat
                );
                foreach (var (claimed, backup) in group.Zip(backups))
                {
                    Announce(claimed, backup);
                }

                return null;
            }
            catch (Exception error) when (!cancellationToken.IsCancellationRequested)
            {
                // Whatever the cause, the other volumes still get their turn.
                return error;
            }

            // A drill that finds damage removes the record, so that nothing is built on that backup.
            bool IsFull(BackupSource source) =>
                full
                || (policy is not null && group.Exists(claimed => claimed.Source == source && !HasRecord(claimed)));
        }

        async Task FailAsync(ClaimedVolume claimed, string problem)
        {
            context.Warn($"{claimed.Name}: {problem}");
            if (policy is not null)
            {
                events.Event(claimed.Claim, "Warning", "BackupFailed", problem);
                await _backups.AnnotateAsync(
                    claimed.Source.Volume,
                    new() { [ClaimBackups.ProblemAnnotation] = problem },
                    null,
                    cancellationToken
                );
            }
        }
    }

    /// <summary>Records what is wrong with the schedule, and says what is due.</summary>
    public async Task<DueBackups> ReportAsync(BackupPolicy policy, CancellationToken cancellationToken)
    {
        var (now, due) = (context.Time.GetUtcNow(), new DueBackups(false, false, false, false));
        foreach (var claimed in await _backups.ListAsync(cancellationToken))
        {
            var schedule = BackupSchedule.Of(claimed, policy.Target, policy.Retention.Interval, now);
            due = new(
                due.HasClaims || schedule.FollowsCluster,
                due.IsRoundDue || (schedule is { FollowsCluster: true, IsInGoodOrder: true } && schedule.Due <= now),
                due.IsAnyDue || schedule.Due <= now,
                due.IsDrillDue
                    || (schedule is { Due: not null, IsInGoodOrder: true } && VolumeDrill.IsDue(claimed.Volume, now))
            );
            await ReportAsync(claimed, schedule, cancellationToken);
        }

        return due;
    }

    private static bool HasRecord(ClaimedVolume claimed) =>
        BackupAnnotations.TextOf(claimed.Volume, BackupAnnotations.Last) is not null;

    private void Announce(ClaimedVolume claimed, StoredBackup backup)
    {
        context.Report($"Saved {backup.Name} ({backup.Type}, {StoredBackup.Size(backup.Manifest?.UploadedBytes)} new)");
        events.Event(claimed.Claim, "Normal", "BackedUp", $"Saved the backup {backup.Name}");
        if (backup.Manifest?.Warning is { } warning)
        {
            context.Warn($"{claimed.Name}: {warning}");
            events.Event(claimed.Claim, "Warning", "BackupDoubtful", warning);
        }
    }

    private async Task ReportAsync(ClaimedVolume claimed, BackupSchedule schedule, CancellationToken cancellationToken)
    {
        var metadata = claimed.Volume.Metadata;
        var reported = metadata.Annotations?.GetValueOrDefault(ClaimBackups.ProblemAnnotation);

        // A failure says more than the delay that follows from it, and stays until a backup succeeds.
        var isAboutBackup = reported?.StartsWith(BackupSchedule.IntervalAnnotation, StringComparison.Ordinal) == false;
        if (reported == schedule.Problem || (isAboutBackup && schedule.Due is not null))
        {
            return;
        }

        await _backups.AnnotateAsync(
            metadata.Name!,
            new() { [ClaimBackups.ProblemAnnotation] = schedule.Problem },
            metadata.ResourceVersion,
            cancellationToken
        );
        if (schedule.Problem is not null)
        {
            events.Event(claimed.Claim, "Warning", "BackupNotOnSchedule", schedule.Problem);
        }
    }
}
