using Microsoft.Extensions.Logging;
using Trireme.Client;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>Removes from Ceph what a killed restore has left. It runs on the server that leads storage.</summary>
public static class RestoreCleanup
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
        var logger = loggers.CreateLogger<VolumeRestorer>();
        using var ceph = CephVolumes.TryConnect(directory) ?? throw new BackupException(BackupContext.NoStorage);
        var context = new BackupContext(directory, ceph, time, logger);
        await Loops.EveryAsync(s_period, time, CleanUpAsync, cancellationToken, LoopWatch.Unbounded);

        async Task CleanUpAsync(CancellationToken stop)
        {
            try
            {
                await context.Mount.RemoveAbandonedAsync();
                if (await VolumeRestorer.UnfinishedAsync(ceph.Client, stop) is not null)
                {
                    await BackupLock.Restores.RunAsync(
                        client,
                        context,
                        new VolumeRestorer(context).DiscardUnfinishedAsync,
                        stop
                    );
                }
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                logger.LogWarning("Failed to clean up after a restore: {Error}", e.Message);
            }
        }
    }
}
