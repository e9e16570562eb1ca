using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>Takes the backups that are due, and reports those that fail or are overdue.</summary>
internal sealed class BackupScheduler(IApiClient client, BackupContext context, IEventRecorder events)
{
    private static readonly TimeSpan s_retryDelay = TimeSpan.FromMinutes(5);

    private readonly ClaimBackups _backups = new(client, context);
    private readonly Dictionary<string, long> _failedAt = [];

    public async Task TakeDueAsync(
        Func<BackupRepository> open,
        SnapshotRetention retention,
        CancellationToken cancellationToken
    )
    {
        foreach (var (volume, _) in _failedAt.Where(f => context.Time.GetElapsedTime(f.Value) >= s_retryDelay).ToList())
        {
            _failedAt.Remove(volume);
        }

        var now = context.Time.GetUtcNow();
        var waiting =
            from claimed in await _backups.ListAsync(cancellationToken)
            let due = BackupSchedule.Of(claimed, hasTarget: true, retention.Interval, now).Due
            where due <= now && !_failedAt.ContainsKey(claimed.Source.Volume)
            orderby due
            select claimed;
        foreach (var claimed in waiting.ToList())
        {
            try
            {
                using var repository = open();
                var backup = await _backups.CreateAsync(
                    repository,
                    claimed.Source,
                    full: false,
                    retention,
                    cancellationToken
                );
                context.Logger.LogInformation("Backed up {Claim} as {Backup}", claimed.Name, backup.Name);
                events.Event(claimed.Claim, "Normal", "BackedUp", $"Saved the backup {backup.Name}");
            }
            catch (Exception e) when (!cancellationToken.IsCancellationRequested)
            {
                // Whatever the cause, the other volumes still get their turn.
                _failedAt[claimed.Source.Volume] = context.Time.GetTimestamp();
                var problem = $"The backup failed: {e.Message.ReplaceLineEndings(" ")}";
                context.Logger.LogWarning(
                    ExpectedFailure.Is(e) ? null : e,
                    "{Claim}: {Problem}",
                    claimed.Name,
                    problem
                );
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

    public async Task ReportAsync(bool hasTarget, TimeSpan interval, CancellationToken cancellationToken)
    {
        foreach (var claimed in await _backups.ListAsync(cancellationToken))
        {
            var metadata = claimed.Volume.Metadata;
            var schedule = BackupSchedule.Of(claimed, hasTarget, interval, context.Time.GetUtcNow());
            var reported = metadata.Annotations?.GetValueOrDefault(ClaimBackups.ProblemAnnotation);

            // A failure says more than the delay that follows from it, and stays until a backup succeeds.
            var isAboutBackup =
                reported?.StartsWith(BackupSchedule.IntervalAnnotation, StringComparison.Ordinal) == false;
            if (reported == schedule.Problem || (isAboutBackup && schedule.Due is not null))
            {
                continue;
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
}
