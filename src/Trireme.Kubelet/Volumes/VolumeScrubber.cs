using Trireme.Component.Mounts;
using Trireme.Kubelet.Os;

namespace Trireme.Kubelet.Volumes;

/// <summary>The work of the pod that recycles a PersistentVolume.</summary>
public static class VolumeScrubber
{
    /// <summary>Deletes everything in a mounted volume, without following links or entering other mounts.</summary>
    /// <exception cref="IOException">It is not a mounted directory, or is not empty afterwards.</exception>
    public static void Scrub(string mountPoint)
    {
        var mounts = MountPoints.Below(mountPoint);
        if (!mounts.Contains(mountPoint) || !Directory.Exists(mountPoint))
        {
            throw new IOException($"{mountPoint} is not a mounted directory");
        }

        if (mounts[0] != mountPoint)
        {
            throw new IOException($"another file system is mounted at {mounts[0]}, so nothing was deleted");
        }

        if (!Removal.TryEmpty(mountPoint))
        {
            throw new IOException("some files cannot be deleted: check that root can write to the volume");
        }
    }
}
