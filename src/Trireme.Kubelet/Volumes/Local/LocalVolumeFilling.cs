using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;

namespace Trireme.Kubelet.Volumes.Local;

/// <summary>Warns of local volumes that fill. Those of the default StorageClass are measured against their claims.</summary>
internal sealed class LocalVolumeFilling(
    IPersistentVolumes volumes,
    KubeletPaths paths,
    IEventRecorder events,
    TimeProvider time
)
{
    private Dictionary<NamespacedName, FillingWatch> _watches = [];

    /// <param name="pods">The running pods.</param>
    /// <param name="figuresOf">A claim's figures, in the order of <see cref="Server.VolumeMetrics"/>.</param>
    public void Check(IEnumerable<Pod> pods, Func<NamespacedName, long[]?> figuresOf)
    {
        var written =
            from pod in pods
            from volume in volumes.Found(pod.Uid())
            where volume.IsManaged && !IsReadOnly(pod, volume)
            select (Pod: pod, Volume: volume);
        Dictionary<NamespacedName, FillingWatch> watches = [];
        foreach (var (pod, volume) in written.DistinctBy(use => use.Volume.Claim))
        {
            var watch = watches[volume.Claim] = _watches.GetValueOrDefault(volume.Claim) ?? new(events, time);
            if (figuresOf(volume.Claim) is [var size, var used, var available, _, var inodes, var freeInodes])
            {
                // A full disk is the node's problem, and a larger claim would not help.
                var sharesDisk = Path.GetDirectoryName(volume.Path) == paths.LocalVolumes;
                var bytes = new Occupancy(used, sharesDisk ? Math.Max(0, size - used) : available);
                watch.Observe(pod, volume.Claim.Name, bytes, sharesDisk ? default : new(inodes, freeInodes));
            }
        }

        _watches = watches;
    }

    private static bool IsReadOnly(Pod pod, HostVolume volume) =>
        volume.IsReadOnlyMany
        || pod.Spec?.Volumes?.Find(source => source.PersistentVolumeClaim?.ClaimName == volume.Claim.Name)
            is { PersistentVolumeClaim.ReadOnly: true };
}
