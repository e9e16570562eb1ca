using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Component.Lifetime;
using Trireme.Kubelet.Volumes.Csi;
using Trireme.Primitives;

namespace Trireme.Kubelet.Volumes.Local;

/// <summary>Completes the expansion of a claim after its local volume has been enlarged.</summary>
internal sealed class LocalVolumeExpansion(
    LocalVolumeMounts mounts,
    KubeletPaths paths,
    IApiClient client,
    IEventRecorder events,
    TimeProvider time,
    ILogger logger
)
{
    // A node may read the claims of its pods, but not watch them.
    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(30);

    /// <summary>Without it, volumes of the default StorageClass are left alone.</summary>
    public DirectoryGrowth? Directories { get; init; }

    public Task RunAsync(CancellationToken cancellationToken) =>
        Loops.EveryAsync(s_period, time, ExpandAllAsync, cancellationToken, LoopWatch.Unbounded);

    internal async Task ExpandAllAsync(CancellationToken cancellationToken)
    {
        var managed = mounts
            .InUse.Where(mount => mount.Volume.IsManaged)
            .DistinctBy(mount => mount.Volume.Claim)
            .ToLookup(IsProvisioned);
        foreach (var mount in managed[true])
        {
            await (mounts.Sizes?.WhileMountedAsync(mount.Volume) ?? Task.CompletedTask).WaitAsync(cancellationToken);
        }

        foreach (var mount in managed[false].Concat(Directories?.FindChanged([.. managed[true]]) ?? []))
        {
            try
            {
                await ExpandAsync(mount, cancellationToken).WaitAsync(cancellationToken);
            }
            catch (Exception e) when (e is ApiException or ApiUnavailableException or IOException)
            {
                logger.LogDebug("Failed to check the size of claim {Claim}: {Error}", mount.Volume.Claim, e.Message);
            }
        }
    }

    private bool IsProvisioned(LocalMount mount) => Path.GetDirectoryName(mount.Volume.Path) == paths.LocalVolumes;

    private async Task ExpandAsync(LocalMount mount, CancellationToken cancellationToken)
    {
        var name = mount.Volume.Claim;
        var claim = await client.FindAsync<PersistentVolumeClaim>(name.Namespace, name.Name, cancellationToken);
        if (claim is not { Status: { } status, Spec.VolumeName: { Length: > 0 } volumeName })
        {
            return;
        }

        var directories = IsProvisioned(mount) ? Directories : null;
        directories?.Record(volumeName, VolumeExpansion.SizeOf(status.Capacity));
        var requested = VolumeExpansion.SizeOf(claim.Spec.Resources?.Requests);
        if (requested <= VolumeExpansion.SizeOf(status.Capacity) && !VolumeExpansion.WaitsForNode(status))
        {
            return;
        }

        var volume = await client.GetAsync<PersistentVolume>(null, volumeName, cancellationToken);
        if (volume.Spec?.Local?.Path != mount.Volume.Path)
        {
            return;
        }

        var size = VolumeExpansion.SizeOf(volume.Spec.Capacity);
        if (size < requested && directories is not null)
        {
            // The volume controller is about to raise it.
            return;
        }

        if (size < requested)
        {
            events.Event(
                claim,
                "Normal",
                "ExternalExpanding",
                $"Waiting for an administrator to enlarge {mount.Volume.Path} and the capacity of volume {volumeName}"
            );
            return;
        }

        try
        {
            await (directories?.RequireRoomAsync(mount.Path, size, cancellationToken) ?? GrowAsync(mount, size));
        }
        catch (VolumeException e)
        {
            events.Event(claim, "Warning", "VolumeResizeFailed", $"Failed to expand volume {volumeName}: {e.Message}");
            return;
        }

        await client.UpdateStatusAsync(VolumeExpansion.Finished(claim, size), cancellationToken);
        directories?.Record(volumeName, size);
        events.Event(claim, "Normal", "FileSystemResizeSuccessful", $"Expanded volume {volumeName} to {size}");
    }

    /// <summary>As in Kubernetes, the file system under a directory is the administrator's to grow.</summary>
    private static async Task GrowAsync(LocalMount mount, Quantity size)
    {
        if (!mount.IsMountedDevice && !mount.Volume.IsBlock)
        {
            return;
        }

        var device = new LocalDevice(Path.GetFullPath(mount.Volume.Path));
        var actual = await device.SizeAsync();
        if (actual < size.LongValue)
        {
            throw new VolumeException($"{mount.Volume.Path} has {actual >> 20}Mi, less than the capacity of {size}");
        }

        if (mount.IsMountedDevice)
        {
            await device.GrowAsync(mount.Path);
        }
    }
}
