using Trireme.Ceph;
using Trireme.Ceph.Mounts;

namespace Trireme.Volumes.Nodes;

/// <summary>Uses a volume. Ceph clients wait through an outage, and fail only when they are broken.</summary>
internal sealed class VolumeProbe(ProbeProcess process, TimeProvider time)
{
    private const long ObjectBytes = 4 << 20;
    private const int MaxBlockedReads = 6;
    private static readonly TimeSpan s_mapRefreshPeriod = TimeSpan.FromSeconds(1);

    /// <summary>Returns why a client is unusable, or null. It waits for as long as the volume stalls.</summary>
    public async Task<string?> FindFailureAsync(ClientDirectory client, CancellationToken cancellationToken)
    {
        if (client.Volume.Kind == VolumeKind.Rbd)
        {
            if (client.FindDevice() is not { } device)
            {
                return "its device is gone";
            }

            var read = ReadAsync(device, objectNumber: 0, cancellationToken);
            if (client.UsesKernel)
            {
                await RefreshOsdMapAsync(device, read, cancellationToken);
            }

            if (await read is { } error)
            {
                return error;
            }
        }

        if (client.IsRawBlock)
        {
            return null;
        }

        if (MountEntry.At(client.Mount) is not { } mount)
        {
            return "its mount is gone";
        }

        // Earlier versions did not record how they mounted a volume.
        var checksWrites = client.Volume.Kind == VolumeKind.Rbd && (client.IsWritable || mount.IsWritable);
        var call = checksWrites ? ProbeCall.Write : ProbeCall.Stat;
        return (await process.CallAsync(call, client.Mount, 0, cancellationToken)).Failure;
    }

    public Task<ProbeResult> ReadUsageAsync(ClientDirectory client, CancellationToken cancellationToken) =>
        process.CallAsync(ProbeCall.Usage, client.Mount, 0, cancellationToken);

    // The kernel takes 30 s to give up on a dead monitor, and meanwhile waits for the OSDs that died with it.
    // Any live OSD sends the new map with its answer, so this reads other objects until the stalled read completes.
    private async Task RefreshOsdMapAsync(string device, Task stalled, CancellationToken cancellationToken)
    {
        List<Task> reads = [];
        var objectNumber = 1;
        while (await Task.WhenAny(stalled, Task.Delay(s_mapRefreshPeriod, time, CancellationToken.None)) != stalled)
        {
            if (reads is [.., { IsCompleted: false }])
            {
                objectNumber++;
            }

            reads.RemoveAll(read => read.IsCompleted);
            if (reads.Count == MaxBlockedReads)
            {
                break;
            }

            reads.Add(ReadAsync(device, objectNumber, cancellationToken));
        }

        await Task.WhenAll(reads);
    }

    private async Task<string?> ReadAsync(string device, int objectNumber, CancellationToken cancellationToken) =>
        (await process.CallAsync(ProbeCall.Read, device, objectNumber * ObjectBytes, cancellationToken)).Failure;
}
