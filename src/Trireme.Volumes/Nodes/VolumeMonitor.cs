using Microsoft.Extensions.Logging;
using Trireme.Ceph;
using Trireme.Ceph.Mounts;
using Trireme.Component.Lifetime;
using Trireme.Primitives;

namespace Trireme.Volumes.Nodes;

/// <summary>Retires clients that failed, froze or were fenced, and those that a crash or reboot left behind.</summary>
internal sealed class VolumeMonitor(
    NodePluginOptions options,
    NodeVolumes volumes,
    VolumeProbe probe,
    VolumeLocks locks,
    TimeProvider time,
    ILogger logger
)
{
    private const int PeriodsUntilStalled = 5;
    private readonly Dictionary<ClientDirectory, Task> _checks = [];

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await Loops.EveryAsync(options.ProbePeriod, time, StartChecksAsync, cancellationToken);
        await Task.WhenAll(_checks.Values);
    }

    private async Task StartChecksAsync(CancellationToken cancellationToken)
    {
        foreach (var (client, check) in _checks.Where(pair => pair.Value.IsCompleted).ToList())
        {
            _checks.Remove(client);
            await check;
        }

        foreach (var client in ClientDirectory.List(options.KubeletRoot).Where(client => !_checks.ContainsKey(client)))
        {
            _checks[client] = WatchAsync(client, cancellationToken);
        }
    }

    private async Task WatchAsync(ClientDirectory client, CancellationToken cancellationToken)
    {
        try
        {
            var check = CheckAsync(client, cancellationToken);
            if (!await CompletesAsync(check, periods: 1))
            {
                await Task.WhenAll(
                    WatchStallAsync(client, check, cancellationToken),
                    AbortIfFrozenAsync(client, check)
                );
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Stopping.
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            logger.LogWarning("Failed to check or clean up volume {Volume}: {Error}", client.Volume, e.Message);
        }
        finally
        {
            volumes.Stalled.TryRemove(client, out _);
        }
    }

    private async Task CheckAsync(ClientDirectory client, CancellationToken cancellationToken)
    {
        if (await FindFailureAsync() is not null && !(client.IsReady && options.IsAutomationPaused()))
        {
            await locks.RunAsync(client.Volume, ConfirmAndRetireAsync, cancellationToken);
        }

        // Without the lock, the client may only have been in the middle of staging or unstaging.
        async Task ConfirmAndRetireAsync()
        {
            if (Directory.Exists(client.Root) && await FindFailureAsync() is { } failure)
            {
                await volumes.RetireAsync(client, failure, cancellationToken);
            }
        }

        async Task<string?> FindFailureAsync() =>
            client.IsReady ? await probe.FindFailureAsync(client, cancellationToken) : "it is not in use";
    }

    private async Task<bool> CompletesAsync(Task check, int periods)
    {
        try
        {
            await check.WaitAsync(options.ProbePeriod * periods, time);
            return true;
        }
        catch (TimeoutException) when (!check.IsFaulted)
        {
            return false;
        }
    }

    // A client that is only slow, or waits for Ceph, still runs its timers. Periods are counted, not timed, so that a
    // pause of the whole machine is no evidence.
    private async Task AbortIfFrozenAsync(ClientDirectory client, Task check)
    {
        string? previous = null;
        var idlePeriods = 0;
        var isCounted = false;
        do
        {
            var activity = client.IsReady ? client.ReadActivity() : null;
            idlePeriods = activity is not null && activity == previous ? idlePeriods + 1 : 0;
            previous = activity;
            if (idlePeriods > 0 && !isCounted)
            {
                isCounted = true;
                options.Health.Froze(minGap: options.ProbePeriod * 3);
            }

            if (options.ProbePeriod * idlePeriods >= options.FrozenAfter && !options.IsAutomationPaused())
            {
                logger.LogWarning("Killing the frozen Ceph client of volume {Volume}", client.Volume);
                VolumeCleanup.Abort(client);
                return;
            }
        } while (!await CompletesAsync(check, periods: 1));
    }

    private async Task WatchStallAsync(ClientDirectory client, Task check, CancellationToken cancellationToken)
    {
        for (
            var periods = PeriodsUntilStalled - 1;
            !await CompletesAsync(check, periods);
            periods = PeriodsUntilStalled
        )
        {
            volumes.Stalled[client] = true;
            await AbortIfFencedAsync(client, cancellationToken);
        }
    }

    // A hung client never learns that it is blocklisted, and whoever holds the lock may be waiting for its I/O.
    private async Task AbortIfFencedAsync(ClientDirectory client, CancellationToken cancellationToken)
    {
        try
        {
            if (client.IsReady && await volumes.IsFencedAsync(client, cancellationToken))
            {
                VolumeCleanup.Abort(client);
            }
        }
        catch (CephException e)
        {
            logger.LogWarning("Volume {Volume} is waiting for Ceph: {Error}", client.Volume, e.Message);
        }
    }
}
