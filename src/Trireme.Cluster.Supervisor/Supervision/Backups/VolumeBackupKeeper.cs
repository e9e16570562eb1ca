using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Supervision.Processes;

namespace Trireme.Cluster.Supervision.Backups;

/// <summary>Starts the volumes' backups, drills and pruning when they are due. Each runs in a process of its own.</summary>
internal sealed class VolumeBackupKeeper(
    MachineDirectory directory,
    Func<IReadOnlyList<string>> program,
    IApiClient client,
    IEventRecorder events,
    TimeProvider time,
    ILogger logger
)
{
    private static readonly TimeSpan s_retryDelay = TimeSpan.FromMinutes(5);

    // Without a target, there is only a warning to keep current.
    private static readonly TimeSpan s_idleInterval = TimeSpan.FromMinutes(30);

    // A short round gets its snapshot without waiting for the next tick.
    private static readonly TimeSpan s_roundWait = TimeSpan.FromSeconds(50);

    private readonly BackupScheduler _scheduler = new(client, new(directory, null, time, logger), events);
    private readonly Job _backups = new();
    private readonly Job _drills = new();
    private readonly Job _pruning = new();
    private List<ClaimedVolume> _started = [];
    private long? _checkedAt;

    /// <summary>Starts what is due.</summary>
    /// <param name="policy">The current settings.</param>
    /// <param name="lastSnapshot">When the target last got one.</param>
    /// <param name="cancellationToken">Kills the processes.</param>
    /// <returns>What is due afterwards; null without a target.</returns>
    public async Task<BackupPlan?> TendAsync(
        BackupPolicy policy,
        DateTimeOffset? lastSnapshot,
        CancellationToken cancellationToken
    )
    {
        if (policy.Target is null && _checkedAt is { } last && time.GetElapsedTime(last) < s_idleInterval)
        {
            return null;
        }

        var failure = _backups.Running.IsCompleted ? _backups.Failure : null;
        var plan = await _scheduler.ReportAsync(policy, cancellationToken);
        _checkedAt = time.GetTimestamp();
        if (policy.Target is null)
        {
            return null;
        }

        if (failure is not null && _started.Count > 0)
        {
            await _scheduler.RecordCrashAsync(_started, plan, failure, cancellationToken);
            (_started, plan) = ([], await _scheduler.PlanAsync(policy, cancellationToken));
        }

        plan = plan.IsRoundDue(lastSnapshot) ? await _scheduler.BeginRoundAsync(policy, cancellationToken) : plan;

        // Each volume has its own delay after a failure, so that none holds up the others.
        if (plan.Due.Count > 0 && _backups.Running.IsCompleted)
        {
            _started = plan.Due;
            Start(_backups, ["backup", "create", "--due"], cancellationToken);
            if (plan.HasPendingVolumes)
            {
                await _backups
                    .Running.WaitAsync(s_roundWait, time, cancellationToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                plan = await _scheduler.PlanAsync(policy, cancellationToken);
            }
        }

        return plan;
    }

    /// <summary>Starts pruning or drills. Nothing is deleted during a drill, so they take turns.</summary>
    public void TendHistory(BackupPlan plan, CancellationToken cancellationToken)
    {
        if (!_pruning.Running.IsCompleted || !_drills.Running.IsCompleted)
        {
            return;
        }

        if (plan.IsPruneDue && MayStart(_pruning))
        {
            Start(_pruning, ["backup", "prune"], cancellationToken);
        }
        else if (plan.NextDrill() is not null && MayStart(_drills))
        {
            Start(_drills, ["backup", "verify", "--due"], cancellationToken);
        }
    }

    private bool MayStart(Job job) =>
        job.Running.IsCompleted && !(job.FailedAt is { } failed && time.GetElapsedTime(failed) < s_retryDelay);

    private void Start(Job job, string[] arguments, CancellationToken cancellationToken)
    {
        job.Running = RunAsync();

        async Task RunAsync()
        {
            try
            {
                var output = await OwnCommand.RunAsync(
                    program(),
                    directory,
                    arguments,
                    cancellationToken,
                    TransferProcess.MaxDuration,
                    time,
                    isBackground: true
                );
                logger.LogInformation("{Output}", output.ReplaceLineEndings("; "));
                (job.FailedAt, job.Failure) = (null, null);
            }
            catch (PhaseException error)
            {
                logger.LogWarning("'trireme {Command}' failed: {Reason}", string.Join(' ', arguments), error.Message);
                (job.FailedAt, job.Failure) = (time.GetTimestamp(), error.Message);
            }
        }
    }

    private sealed class Job
    {
        public Task Running { get; set; } = Task.CompletedTask;

        public long? FailedAt { get; set; }

        public string? Failure { get; set; }
    }
}
