using Trireme.Ceph;
using Trireme.Ceph.Mounts;

namespace Trireme.Volumes.Nodes;

/// <summary>Reads from a volume. Ceph clients wait through an outage, and fail only when they are broken.</summary>
internal static class VolumeProbe
{
    /// <summary>Returns why a client is unusable, or null. It waits for as long as the volume stalls.</summary>
    public static async Task<string?> FindFailureAsync(ClientDirectory client, CancellationToken cancellationToken)
    {
        if (client.Volume.Kind == VolumeKind.Rbd)
        {
            if (client.FindDevice() is not { } device)
            {
                return "its device is gone";
            }

            string[] read = ["dd", $"if={device}", "of=/dev/null", "iflag=direct", "bs=4096", "count=1"];
            if (await ErrorOfAsync(read, cancellationToken) is { } error)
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

    // A probe that could not start, was killed or ran out of memory says nothing about the volume.
    private static async Task<string?> ErrorOfAsync(string[] command, CancellationToken cancellationToken)
    {
        var result = await HostTool.TryAsync(command, cancellationToken);
        var lacksMemory = result.FirstErrorLine?.EndsWith("allocate memory", StringComparison.Ordinal) == true;
        return result.ExitCode == 1 && !lacksMemory ? result.FirstErrorLine : null;
    }
}
