using Microsoft.Extensions.Logging;
using Trireme.Cluster.Watchdogs;
using Trireme.Component.Fencing;
using Trireme.Component.Mounts;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Cluster.Fencing;

/// <summary>
/// The process that holds the watchdog while a node has fenced pods. It is separate from the supervisor, so that
/// stopping, restarting or hanging the supervisor neither resets the machine nor leaves a pod unguarded.
/// </summary>
public static partial class GuardHost
{
    /// <summary>The name of its command, log and PID file.</summary>
    public const string Name = "fencing-guard";

    private const int LockUsedPages = 1 | 2 | 4; // MCL_CURRENT, MCL_FUTURE and MCL_ONFAULT
    private static readonly TimeSpan s_period = TimeSpan.FromMilliseconds(100);

    /// <summary>Runs until nothing is left to guard. Cancelling it kills the pods first.</summary>
    /// <exception cref="IOException">Another guard is running.</exception>
    public static async Task RunAsync(
        MachineDirectory directory,
        ILogger logger,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        // Paging in from a slow disk could miss a feed. Without the privilege the guard is still safe.
        _ = Libc.LockMemory(LockUsedPages);
        using var single = PrivateFile.Lock(Path.Combine(directory.Run, Name + ".lock"));
        using var watchdog = MachineWatchdog.Create();
        var state = new FencingFiles(directory.Run, BootClock.ReadBootId());
        var killer = new PodKiller(Cgroup.Root);
        var volumes = new VolumeUnmounter(MountPoints.RealPath(directory.Kubelet));
        var guard = new PermitGuard(
            state,
            watchdog,
            uid => killer.TryKill(uid) && volumes.TryUnmount(uid),
            BootClock.Now,
            logger
        );
        string? lastError = null;
        while (true)
        {
            try
            {
                if (!await guard.StepAsync(cancellationToken.IsCancellationRequested))
                {
                    return;
                }
            }
            catch (Exception e) when (ExpectedFailure.Is(e))
            {
                if (lastError != e.Message)
                {
                    logger.LogError("Failed to enforce the fencing permit: {Error}", e.Message);
                }

                lastError = e.Message;
            }

            await Task.Delay(s_period, time, CancellationToken.None);
        }
    }
}
