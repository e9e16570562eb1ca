using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Component.Mounts;

namespace Trireme.Kubelet.Volumes;

/// <summary>Names a claim's mount point after its PersistentVolume, where tools such as Velero look for it.</summary>
internal static class MountNames
{
    public static string Of(Pod pod, Volume volume, string persistentVolume, string directory)
    {
        var volumes = pod.Spec?.Volumes ?? [];
        var claim = VolumeClaims.NameOf(pod, volume);

        // A second use of the claim may need other options, and another volume may have that name.
        var isFirstUse = volumes.Find(other => VolumeClaims.NameOf(pod, other) == claim)?.Name == volume.Name;
        var isFree = persistentVolume.Length > 0 && !volumes.Exists(other => other.Name == persistentVolume);
        var wasMountedByEarlierVersion = MountPoints.IsMountPoint(Path.Combine(directory, volume.Name!));
        return isFirstUse && isFree && !wasMountedByEarlierVersion ? persistentVolume : volume.Name!;
    }
}
