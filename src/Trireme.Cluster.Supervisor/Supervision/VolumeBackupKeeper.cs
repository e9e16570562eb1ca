using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Backups;

namespace Trireme.Cluster.Supervision;

/// <summary>Starts the volumes' backups and drills when they are due. Each runs in a process of its own.</summary>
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

    // Well before the snapshot would count as overdue.
    private static readonly TimeSpan s_maxSnapshotDelay = TimeSpan.FromMinutes(10);

    private readonly BackupScheduler _scheduler = new(client, new(directory, null, time, logger), events);
    private readonly Job _backups = new();
    private readonly Job _drills = new();
    private long? _checkedAt;

    /// <summary>Starts what is due. In a round it waits a while for the volumes, because the snapshot comes last.</summary>
    /// <param name="policy">The current settings.</param>
    /// <param name="isSnapshotDue">A snapshot takes the volumes along, as they take it.</param>
    /// <param name="cancellationToken">Kills the processes.</param>
    /// <returns>Whether a round has begun, which needs a snapshot.</returns>
    public async Task<bool> TendAsync(BackupPolicy policy, bool isSnapshotDue, CancellationToken cancellationToken)
    {
        if (policy.Target is null && _checkedAt is { } last && time.GetElapsedTime(last) < s_idleInterval)
        {
            return false;
        }

        var due = await _scheduler.ReportAsync(policy, cancellationToken);
        _checkedAt = time.GetTimestamp();
        if (due.IsDrillDue && MayStart(_drills))
        {
            Start(_drills, ["backup", "verify", "--due"], cancellationToken);
        }

        var isRound = due.HasClaims && (due.IsRoundDue || isSnapshotDue);
        if (!(isRound || due.IsAnyDue) || !(MayStart(_backups) || (isSnapshotDue && _backups.Running.IsCompleted)))
        {
            return false;
        }

        Start(
            _backups,
            ["backup", "create", "--due", .. isRound ? ["--round"] : Array.Empty<string>()],
            cancellationToken
        );
        if (isRound)
        {
            var limit = TimeSpan.FromTicks(Math.Min(policy.Retention.Interval.Ticks / 2, s_maxSnapshotDelay.Ticks));
            await _backups
                .Running.WaitAsync(limit, time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return isRound;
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
                job.FailedAt = null;
            }
            catch (PhaseException error)
            {
                logger.LogWarning("'trireme {Command}' failed: {Reason}", string.Join(' ', arguments), error.Message);
                job.FailedAt = time.GetTimestamp();
            }
        }
    }

    private sealed class Job
    {
        public Task Running { get; set; } = Task.CompletedTask;

        public long? FailedAt { get; set; }
    }
}
