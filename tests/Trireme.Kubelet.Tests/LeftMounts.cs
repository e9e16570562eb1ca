using Trireme.Component.Mounts;
using Trireme.Kubelet.Os;

namespace Trireme.Kubelet.Tests;

internal static class LeftMounts
{
    /// <summary>Unmounts the local volumes of pods that a test has not ended.</summary>
    public static void Release(string directory)
    {
        var local = MountPoints
            .Below(directory)
            .Where(path => path.Contains("~local-volume/", StringComparison.Ordinal));
        Assert.All(local, mount => Assert.True(Linux.TryUnmount(mount)));
    }
}
