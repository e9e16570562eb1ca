using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Resources;
using Trireme.Kubelet.Cri;
using Trireme.Primitives;

namespace Trireme.Kubelet.Eviction;

/// <summary>Stops a pod that fills the disk faster than ordinary eviction reacts.</summary>
/// <remarks>
/// One fallocate call takes a whole disk, so no polling is early enough. etcd writes into preallocated space while the
/// pod is found and killed. Only then is the <see cref="DiskReserve"/> released, or the pod would take that too.
/// </remarks>
internal sealed class DiskGuard(
    KubeletOptions options,
    string directory,
    NodeSignals signals,
    DiskUsage usage,
    UrgentEviction eviction,
    TimeProvider time,
    ILogger<DiskGuard> logger
)
{
    /// <summary>With less than this free, etcd cannot create a segment of its write-ahead log.</summary>
    public const long FullBytes = 96 << 20;

    private static readonly TimeSpan s_shortestPause = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan s_runtimeTimeout = TimeSpan.FromSeconds(5);

    private readonly HiddenWrites _hidden = new(directory, eviction.ProcessesOf);

    // The most that was free since the last action. A disk that is low but steady is left to ordinary eviction.
    private long _highestFree;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        if (options.HardThreshold(EvictionSignal.NodeFsAvailable) is not { } threshold)
        {
            return;
        }

        using var reserve = new DiskReserve(directory);
        var headroom = 0L;
        while (true)
        {
            // Never longer than a tick, because fallocate takes no time.
            await Task.Delay(Headroom.Pause(headroom, s_shortestPause, Polling.Tick), time, cancellationToken);
            try
            {
                headroom = await CheckAsync(threshold, reserve, cancellationToken);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                logger.LogDebug("Free disk space was not checked: {Error}", e.Message);
            }
        }
    }

    /// <returns>The bytes that can be written before the next check has to act.</returns>
    private async Task<long> CheckAsync(
        EvictionThreshold threshold,
        DiskReserve reserve,
        CancellationToken cancellationToken
    )
    {
        // Free space includes the blocks that ext4 keeps for root: etcd can use them, and so can most containers.
        var disk = new DriveInfo(directory);
        var minimum = threshold.Value.Of(disk.TotalSize);
        var critical = DiskReserves.Critical(minimum);
        var free = disk.TotalFreeSpace;
        _highestFree = Math.Max(_highestFree, free);
        var isRunningOut = free < critical && free < _highestFree / 2;
        if (!isRunningOut)
        {
            reserve.Grow(disk.AvailableFreeSpace, minimum);
            return free - critical;
        }

        var isLastChance = !reserve.IsComplete && free < FullBytes;
        if (await FindCauseAsync(critical, isLastChance, cancellationToken) is { } pod)
        {
            var left = new Observation(disk.AvailableFreeSpace, disk.TotalSize);
            eviction.Kill(pod, EvictionTarget.Explain(pod, threshold, left, []), threshold.Signal);

            // Writes that are under way still land, and must not count against the next pod.
            await Task.Delay(s_shortestPause, time, cancellationToken);
        }

        _highestFree = disk.TotalFreeSpace;
        if (_highestFree < FullBytes && reserve.Release())
        {
            // Not measured again: a writer that is still running may have taken the space already.
            _highestFree += Math.Min(FullBytes, minimum);
            logger.LogWarning("The disk of {Directory} is full: reserved space was released", directory);
        }

        return 0;
    }

    /// <summary>The pod that has just written most beyond its request, if enough to explain the shortage.</summary>
    /// <remarks>When the reserve is running out too, old files and those within a claim count as well.</remarks>
    private async Task<Pod?> FindCauseAsync(long significant, bool isLastChance, CancellationToken cancellationToken)
    {
        try
        {
            var measure = await usage
                .MeasureNowAsync(time.GetUtcNow(), cancellationToken)
                .WaitAsync(s_runtimeTimeout, time, cancellationToken);
            var pods = eviction.Candidates().Select(p => (Pod: p, Disk: measure(p))).ToList();
            return Largest((pod, disk) => Math.Min(Excess(pod, disk), Written(disk).RecentBytes))
                ?? Largest((pod, _) => _hidden.InDeletedFiles(pod))
                // Others can write to a hostPath too, so the pod's own counters must confirm it.
                ?? Largest((pod, _) => Math.Min(_hidden.ByProcesses(pod), InHostPaths(pod)))
                ?? (isLastChance ? Largest(Everything) : null);

            long InHostPaths(Pod pod) => _hidden.InHostPaths(pod, time.GetUtcNow());

            decimal Everything(Pod pod, PodDisk disk) =>
                Written(disk).Bytes + disk.WithinClaimsBytes + InHostPaths(pod);

            Pod? Largest(Func<Pod, PodDisk, decimal> bytes) =>
                pods.Select(p => (p.Pod, Bytes: bytes(p.Pod, p.Disk)))
                    .Where(p => p.Bytes >= significant)
                    .OrderByDescending(p => p.Bytes)
                    .Select(p => p.Pod)
                    .FirstOrDefault();
        }
        catch (Exception e) when (e is CriException or TimeoutException)
        {
            logger.LogWarning("Cannot determine which pod is filling the disk: {Error}", e.Message);
            return null;
        }
    }

    private decimal Excess(Pod pod, PodDisk disk) =>
        Written(disk).Bytes - PodResources.Requested(pod, ResourceName.EphemeralStorage);

    private DiskAmount Written(PodDisk disk) =>
        (signals.ImagesApart ? disk.OnNodeFs : disk.Ephemeral) + disk.BeyondClaims;
}
