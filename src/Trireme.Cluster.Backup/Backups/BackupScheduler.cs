using System.Collections.Concurrent;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>What became of one claim's backup.</summary>
/// <param name="Volume">Its PersistentVolume.</param>
/// <param name="Copy">Null if it failed.</param>
/// <param name="Error">Why it did.</param>
public sealed record CopyResult(string Volume, BackupName? Copy, string? Error = null);

/// <summary>Takes the backups of volumes, several at once, and reports those that fail or are overdue.</summary>
public sealed class BackupScheduler(IApiClient client, BackupContext context, IEventRecorder events)
{
    private const string Apart = "it was not taken at the same instant as its replicas";

    private static readonly TimeSpan s_pollInterval = TimeSpan.FromSeconds(15);

    private readonly ClaimBackups _backups = new(client, context);
    private readonly WorkloadQueue _queue = new(context.Time);
    private readonly ConcurrentDictionary<string, bool> _open = [];

    public async Task<BackupPlan> PlanAsync(BackupPolicy policy, CancellationToken cancellationToken)
    {
        var record = await BackupRecord.ReadAsync(client, policy.Target, cancellationToken);
        var isOwn = record?.Site == BackupSite.Of(context.Machine).Id;
        return new(
            await _backups.ListAsync(cancellationToken),
            policy,
            isOwn ? record : null,
            context.Time.GetUtcNow()
        );
    }

    /// <summary>Makes every claim due that follows the cluster's interval.</summary>
    public async Task<BackupPlan> BeginRoundAsync(BackupPolicy policy, CancellationToken cancellationToken)
    {
        // In whole seconds, as the times of copies are.
        var now = DateTimeOffset.FromUnixTimeSeconds(context.Time.GetUtcNow().ToUnixTimeSeconds());
        await BackupRecord.UpdateAsync(
            client,
            policy.Target!,
            BackupSite.Of(context.Machine).Id,
            record => record with { RoundStarted = now, SetWritten = null, Pruned = null },
            cancellationToken
        );
        return await PlanAsync(policy, cancellationToken);
    }

    /// <summary>Backs up the claims that are due, and those that become due while one of them is still running.</summary>
    /// <param name="repository">The cluster's target.</param>
    /// <param name="policy">Reads the settings. Another target cancels the running backups.</param>
    /// <param name="cancellationToken">Stops after the backups that are committed.</param>
    public async Task<List<CopyResult>> TakeDueAsync(
        BackupRepository repository,
        Func<BackupPolicy> policy,
        CancellationToken cancellationToken
    )
    {
        var (settings, batches) = (policy(), new List<Task<List<CopyResult>>>());
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        do
        {
            try
            {
                var plan = await PlanAsync(settings, cancellationToken);
                var workloads = await GroupAsync(
                    plan.Due.FindAll(claimed => !_open.ContainsKey(claimed.Source.Volume)),
                    plan,
                    cancellationToken
                );
                batches.RemoveAll(batch => batch.IsCompletedSuccessfully && batch.Result.Count == 0);
                batches.Add(
                    TakeAsync(
                        new(repository, plan, plan.Due, IsFull: false, settings, IsScheduled: true),
                        workloads,
                        stop.Token
                    )
                );
            }
            catch (Exception error) when (error is ApiException or ApiUnavailableException && batches.Count > 0)
            {
                // The running backups go on, and the next look may succeed.
            }

            Task running = Task.WhenAll(batches);
            await running
                .WaitAsync(s_pollInterval, context.Time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var current = policy();
            if (current.Target != settings.Target)
            {
                await stop.CancelAsync();
                await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                return [];
            }

            settings = current;
        } while (!batches.TrueForAll(batch => batch.IsCompleted) && !cancellationToken.IsCancellationRequested);

        return [.. (await Task.WhenAll(batches)).SelectMany(results => results)];
    }

    /// <summary>Records a failure for the claims that a process was started for and has left as they were.</summary>
    /// <remarks>They then wait as after any failure, instead of having their pods frozen again at once.</remarks>
    public async Task RecordCrashAsync(
        IReadOnlyList<ClaimedVolume> started,
        BackupPlan plan,
        string reason,
        CancellationToken cancellationToken
    )
    {
        foreach (var claimed in plan.Due.IntersectBy(started.Select(StateOf), StateOf))
        {
            await RecordFailureAsync(claimed, $"The backup failed: {reason}", cancellationToken);
        }

        static (string, string?, string?) StateOf(ClaimedVolume claimed) =>
            (
                claimed.Source.Volume,
                BackupAnnotations.TextOf(claimed.Volume, BackupAnnotations.Last),
                BackupAnnotations.TextOf(claimed.Volume, BackupAnnotations.FailedAt)
            );
    }

    /// <summary>Backs claims up now.</summary>
    /// <param name="repository">Where to.</param>
    /// <param name="claims">The claims.</param>
    /// <param name="full">Whether all data is read.</param>
    /// <param name="policy">Null if the repository is not the cluster's target, so that nothing is recorded.</param>
    /// <param name="cancellationToken">Stops after the backups that are committed.</param>
    /// <param name="completesWorkloads">Whether a claim takes the scheduled claims of its workload along.</param>
    public async Task<List<CopyResult>> TakeAsync(
        BackupRepository repository,
        IReadOnlyList<ClaimedVolume> claims,
        bool full,
        BackupPolicy? policy,
        CancellationToken cancellationToken,
        bool completesWorkloads = false
    )
    {
        var plan = completesWorkloads && policy is not null ? await PlanAsync(policy, cancellationToken) : null;
        var workloads = await GroupAsync(claims, plan, cancellationToken);
        return await TakeAsync(
            new(repository, plan, claims, full, policy, IsScheduled: false),
            workloads,
            cancellationToken
        );
    }

    /// <summary>Records what is wrong with the schedule, and says what is due.</summary>
    public async Task<BackupPlan> ReportAsync(BackupPolicy policy, CancellationToken cancellationToken)
    {
        var plan = await PlanAsync(policy, cancellationToken);
        foreach (var (claimed, schedule) in plan.Claims)
        {
            await ReportAsync(claimed, schedule, cancellationToken);
        }

        return plan;
    }

    private async Task<List<ClaimGroup>> GroupAsync(
        IReadOnlyList<ClaimedVolume> claims,
        BackupPlan? plan,
        CancellationToken cancellationToken
    )
    {
        var (names, spaces) = (
            claims.Select(claimed => claimed.Name).ToHashSet(),
            claims.Select(claimed => claimed.Name.Namespace).ToHashSet()
        );
        var others = (plan?.Claims ?? [])
            .Where(one => one.Schedule.Due is not null && spaces.Contains(one.Claimed.Name.Namespace))
            .Select(one => one.Claimed);
        var workloads = await _backups.GroupAsync(
            claims.UnionBy(others, claimed => claimed.Name),
            BackupUnit.Workload,
            cancellationToken
        );
        return workloads.FindAll(workload =>
            workload.Claims.Exists(claimed => names.Contains(claimed.Name))
            && !workload.Claims.Exists(claimed => _open.ContainsKey(claimed.Source.Volume))
        );
    }

    private async Task<List<CopyResult>> TakeAsync(
        Batch batch,
        List<ClaimGroup> workloads,
        CancellationToken cancellationToken
    )
    {
        List<CopyResult> results = [.. (await Task.WhenAll(workloads.Select(QueueAsync))).SelectMany(some => some)];
        if (batch.Policy?.Target is not null && results.Count > 0)
        {
            await new BackupLedger(client, context, batch.Repository, batch.Policy).AddDownloadsAsync(
                cancellationToken
            );
        }

        return results;

        async Task<List<CopyResult>> QueueAsync(ClaimGroup workload)
        {
            workload.Claims.ForEach(claimed => _open[claimed.Source.Volume] = true);
            var hasOwnInterval =
                batch.Plan?.Claims.Exists(one =>
                    one.Schedule is { Due: not null, FollowsCluster: false }
                    && workload.Claims.Exists(claimed => claimed.Name == one.Claimed.Name)
                ) == true;
            try
            {
                return await _queue.RunAsync(
                    workload,
                    hasOwnInterval,
                    inHooks => TakeWorkloadAsync(batch, workload.Claims, inHooks, cancellationToken),
                    cancellationToken
                );
            }
            finally
            {
                workload.Claims.ForEach(claimed => _open.TryRemove(claimed.Source.Volume, out _));
            }
        }
    }

    private async Task<List<CopyResult>> TakeWorkloadAsync(
        Batch batch,
        List<ClaimedVolume> workload,
        Action<bool> inHooks,
        CancellationToken cancellationToken
    )
    {
        if (batch.IsScheduled && await IsTakenCareOfAsync(workload[0], cancellationToken))
        {
            return [];
        }

        var results = await TryTakeAsync(batch, workload, null, inHooks, cancellationToken);
        if (
            results[0].Error is not null
            && await _backups.GroupAsync(workload, BackupUnit.Pod, cancellationToken) is { Count: > 1 } pods
        )
        {
            // A node that is down must not keep the other replicas from their backups.
            results = [];
            foreach (
                var pod in pods.Where(pod =>
                    pod.Claims.Exists(claimed => batch.Wanted.Any(wanted => wanted.Name == claimed.Name))
                )
            )
            {
                results.AddRange(await TryTakeAsync(batch, pod.Claims, Apart, inHooks, cancellationToken));
            }
        }

        foreach (var failure in results.Where(result => result.Error is not null))
        {
            var claimed = workload.First(claimed => claimed.Source.Volume == failure.Volume);
            context.Warn($"{claimed.Name}: {failure.Error}");
            await (
                batch.Policy is null
                    ? Task.CompletedTask
                    : RecordFailureAsync(claimed, failure.Error!, cancellationToken)
            );
        }

        return results;
    }

    private Task RecordFailureAsync(ClaimedVolume claimed, string problem, CancellationToken cancellationToken)
    {
        events.Event(claimed.Claim, "Warning", "BackupFailed", problem);
        var now = BackupAnnotations.Format(context.Time.GetUtcNow());
        return _backups.AnnotateAsync(
            claimed.Source.Volume,
            new() { [ClaimBackups.ProblemAnnotation] = problem, [BackupAnnotations.FailedAt] = now },
            null,
            cancellationToken
        );
    }

    // While it waited for its turn, a command or another server may have taken it, or it may have been deleted.
    private async Task<bool> IsTakenCareOfAsync(ClaimedVolume claimed, CancellationToken cancellationToken)
    {
        var current = await client.FindAsync<PersistentVolume>(null, claimed.Source.Volume, cancellationToken);
        return current is null
            || BackupAnnotations.TextOf(current, BackupAnnotations.Last)
                != BackupAnnotations.TextOf(claimed.Volume, BackupAnnotations.Last)
            || (
                BackupAnnotations.TextOf(current, BackupAnnotations.Series) is { } series
                && await BackupLock.OfSeries(series).IsHeldAsync(client, context.Time, cancellationToken)
            );
    }

    private async Task<List<CopyResult>> TryTakeAsync(
        Batch batch,
        List<ClaimedVolume> group,
        string? caveat,
        Action<bool> inHooks,
        CancellationToken cancellationToken
    )
    {
        try
        {
            context.Report(
                $"Backing up {string.Join(", ", group.Select(claimed => claimed.Name))} to {batch.Repository.Place}"
            );
            var sources = group.ConvertAll(claimed => claimed.Source);
            var writers = new VolumeWriters(client, context, sources) { Caveat = caveat, IsWaitingForHooks = inHooks };
            var backups = await _backups.CreateAsync(
                batch.Repository,
                sources,
                IsFull,
                batch.Policy,
                cancellationToken,
                writers
            );
            return [.. group.Zip(backups, Announce)];
        }
        catch (Exception error) when (!cancellationToken.IsCancellationRequested)
        {
            // Whatever the cause, the other volumes still get their turn.
            var reason = ExpectedFailure.Is(error) ? error.Message : $"{error.GetType().Name}: {error.Message}";
            return group.ConvertAll(claimed => new CopyResult(
                claimed.Source.Volume,
                null,
                $"The backup failed: {reason.ReplaceLineEndings(" ")}"
            ));
        }

        // Damage removes a volume's record, so that nothing is built on that backup.
        bool IsFull(BackupSource source) =>
            batch.IsFull
            || (
                batch.Policy is not null
                && group.Exists(claimed =>
                    claimed.Source == source && BackupAnnotations.TextOf(claimed.Volume, BackupAnnotations.Last) is null
                )
            );
    }

    private CopyResult Announce(ClaimedVolume claimed, StoredBackup backup)
    {
        context.Report($"Saved {backup.Name} ({backup.Type}, {StoredBackup.Size(backup.Manifest?.UploadedBytes)} new)");
        events.Event(claimed.Claim, "Normal", "BackedUp", $"Saved the backup {backup.Name}");
        if (backup.Manifest?.Warning is { } warning)
        {
            context.Warn($"{claimed.Name}: {warning}");
            events.Event(claimed.Claim, "Warning", "BackupDoubtful", warning);
        }

        return new(claimed.Source.Volume, backup.Name);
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

    private sealed record Batch(
        BackupRepository Repository,
        BackupPlan? Plan,
        IReadOnlyList<ClaimedVolume> Wanted,
        bool IsFull,
        BackupPolicy? Policy,
        bool IsScheduled
    );
}
