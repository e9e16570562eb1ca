using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>The loops for volume backups, on the server that leads storage.</summary>
public static class VolumeBackupHost
{
    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(30);

    public static async Task RunAsync(
        MachineDirectory directory,
        IApiClient client,
        TimeProvider time,
        ILoggerFactory loggers,
        CancellationToken cancellationToken
    )
    {
        var logger = loggers.CreateLogger<BackupScheduler>();
        using var ceph = BackupContext.Connect(directory);
        var context = new BackupContext(directory, ceph, time, logger);
        var events = new EventRecorder(client, "volume-backup", null, logger, time);
        var scheduler = new BackupScheduler(client, context, events);

        // Reporting has its own loop, so that a backup that hangs is seen as overdue.
        await Loops.RunTogetherAsync(
            cancellationToken,
            events.RunAsync,
            Repeat(TakeDueAsync),
            Repeat(ReportAsync),
            Repeat(CleanUpAsync)
        );

        async Task TakeDueAsync(CancellationToken stop)
        {
            if (MachineConfig.TryLoad(directory) is { SnapshotTarget: { } place } config)
            {
                await scheduler.TakeDueAsync(() => Open(place), config.SnapshotRetention, stop);
            }
        }

        async Task ReportAsync(CancellationToken stop)
        {
            if (MachineConfig.TryLoad(directory) is { } config)
            {
                await scheduler.ReportAsync(config.SnapshotTarget is not null, config.SnapshotRetention.Interval, stop);
            }
        }

        async Task CleanUpAsync(CancellationToken stop)
        {
            await context.Mount.RemoveAbandonedAsync();
            if (await VolumeRestorer.UnfinishedAsync(ceph, stop) is not null)
            {
                await BackupLock.Restores.RunAsync(
                    client,
                    context,
                    new VolumeRestorer(context).DiscardUnfinishedAsync,
                    stop
                );
            }
        }

        BackupRepository Open(string place)
        {
            var key = RecoveryKey.Of(new PkiDirectory(directory.Pki, time, logger));
            return new(SnapshotTargets.Open(directory, place, time), key);
        }

        Func<CancellationToken, Task> Repeat(Func<CancellationToken, Task> round) =>
            stop =>
                Loops.EveryAsync(s_period, time, token => TryAsync(round, logger, token), stop, LoopWatch.Unbounded);
    }

    private static async Task TryAsync(
        Func<CancellationToken, Task> round,
        ILogger logger,
        CancellationToken cancellationToken
    )
    {
        try
        {
            await round(cancellationToken);
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            logger.LogWarning("Failed to check volume backups: {Error}", e.Message);
        }
    }
}
