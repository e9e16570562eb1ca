using Trireme.Ceph;
using Trireme.Ceph.Mounts;

namespace Trireme.Volumes.Nodes;

/// <summary>Reads from a volume. Ceph clients wait through an outage, and fail only when they are broken.</summary>
internal static class VolumeProbe
{
    private const int BlocksPerObject = 1024;
    private const int MaxBlockedReads = 6;
    private static readonly TimeSpan s_mapRefreshPeriod = TimeSpan.FromSeconds(1);

    /// <summary>Returns why a client is unusable, or null. It waits for as long as the volume stalls.</summary>
    public static async Task<string?> FindFailureAsync(
        ClientDirectory client,
        TimeProvider time,
        CancellationToken cancellationToken
    )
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
                await RefreshOsdMapAsync(device, read, time, cancellationToken);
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

        return MountEntry.At(client.Mount) is null
            ? "its mount is gone"
            : await ErrorOfAsync(["stat", "-c", "%s", client.Mount], cancellationToken);
    }

    // The kernel takes 30 s to give up on a dead monitor, and meanwhile waits for the OSDs that died with it.
    // Any live OSD sends the new map with its answer, so this reads other objects until the stalled read completes.
    private static async Task RefreshOsdMapAsync(
        string device,
        Task stalled,
        TimeProvider time,
        CancellationToken cancellationToken
    )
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

    private static Task<string?> ReadAsync(string device, int objectNumber, CancellationToken cancellationToken)
    {
        var skip = $"skip={objectNumber * BlocksPerObject}";
        return ErrorOfAsync(
            ["dd", $"if={device}", "of=/dev/null", "iflag=direct", "bs=4096", "count=1", skip],
            cancellationToken
        );
    }

    // A probe that could not start, was killed or ran out of memory says nothing about the volume.
    private static async Task<string?> ErrorOfAsync(string[] command, CancellationToken cancellationToken)
    {
        var result = await HostTool.TryAsync(command, cancellationToken);
        var lacksMemory = result.FirstErrorLine?.EndsWith("allocate memory", StringComparison.Ordinal) == true;
        return result.ExitCode == 1 && !lacksMemory ? result.FirstErrorLine : null;
    }
}
