using System.Collections.Concurrent;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Mounts;
using Trireme.Kubelet.Disk;
using Trireme.Primitives;

namespace Trireme.Kubelet.Volumes.Local;

/// <summary>Runs <see cref="VolumeQuotas"/> when a pod is about to get a volume, and for the volumes in use.</summary>
/// <param name="quotas">The policy.</param>
/// <param name="directories">The volumes' disk.</param>
/// <param name="paths">Where pods show their volumes.</param>
/// <param name="volumeOf">One of this node's provisioned volumes, from a watch; null for any other.</param>
internal sealed class SizeEnforcement(
    VolumeQuotas quotas,
    LocalVolumeDirectories directories,
    KubeletPaths paths,
    Func<string, PersistentVolume?> volumeOf
)
{
    // One for each volume that is being worked on. A large one must not delay the pods of others.
    private readonly ConcurrentDictionary<string, Task> _running = new();

    /// <summary>Call this before the volume is shown in the pod's directory.</summary>
    /// <exception cref="IOException">Its files are in different projects, so that renames would fail.</exception>
    public async Task BeforeMountAsync(HostVolume source, CancellationToken cancellationToken)
    {
        if (Path.GetDirectoryName(source.Path) != paths.LocalVolumes)
        {
            return;
        }

        await RunAloneAsync(source, () =>
        {
            var isUnused = !IsShownInAnyPod(source);
            quotas.UndoInterruptedChange(source.Path);
            Apply(source, isUnused);
        });

        // A pod that fails at once on a full volume would never live to see its expansion.
        var size = VolumeOf(source)?.Spec!.Capacity?.GetValueOrDefault("storage").LongValue ?? 0;
        if (quotas.UsageOf(source.Path) is { } usage && usage.LimitBytes < size)
        {
            var needed = size - usage.Bytes;
            if (await directories.ConfirmRoomAsync(DiskUse.Workloads, needed, cancellationToken) >= needed)
            {
                quotas.Raise(source.Path, size);
            }
        }
    }

    /// <summary>Follows a changed annotation, as far as that is safe under a running application.</summary>
    public Task WhileMountedAsync(HostVolume source) => RunAloneAsync(source, () => Apply(source, isUnused: false));

    private PersistentVolume? VolumeOf(HostVolume source) =>
        volumeOf(source.VolumeName) is { } volume && volume.Spec?.Local?.Path == source.Path ? volume : null;

    private void Apply(HostVolume source, bool isUnused)
    {
        if (VolumeOf(source) is { } volume)
        {
            quotas.Apply(volume, isUnused);
        }
    }

    private async Task RunAloneAsync(HostVolume source, Action work)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        while (_running.GetOrAdd(source.Path, done.Task) is var other && other != done.Task)
        {
            await other;
        }

        try
        {
            await BlockingCall.RunAsync(work);
        }
        finally
        {
            _running.TryRemove(source.Path, out _);
            done.SetResult();
        }
    }

    // These mounts outlast a restart of the kubelet, as the containers do.
    private bool IsShownInAnyPod(HostVolume source) =>
        Directory.Exists(paths.Pods)
        && Directory
            .EnumerateDirectories(paths.Pods)
            .Select(pod => paths.Volume(Path.GetFileName(pod), "local-volume", source.VolumeName))
            .Any(path => Directory.Exists(path) && MountPoints.IsMountPoint(path));
}
