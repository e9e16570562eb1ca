using Trireme.Component.Mounts;
using Trireme.Primitives;

namespace Trireme.Cluster.Fencing;

/// <summary>
/// Unmounts a killed pod's CSI block devices. A mounted file system writes without any process, and would corrupt the
/// volume once another node has it. If unmounting hangs or fails, the watchdog resets the machine.
/// </summary>
/// <param name="kubeletRoot">The kubelet's directory, without symbolic links.</param>
internal sealed class VolumeUnmounter(string kubeletRoot)
{
    private const int NoFollow = 8;

    /// <summary>True when nothing is left to unmount.</summary>
    public bool TryUnmount(string uid) =>
        Plan(File.ReadLines("/proc/self/mountinfo"), uid).TrueForAll(path => Libc.Unmount(path, NoFollow) == 0);

    /// <summary>The paths to unmount. The pod's volume comes last, so that a retry still finds the device.</summary>
    internal List<string> Plan(IEnumerable<string> mountInfo, string uid)
    {
        var pod = $"{kubeletRoot}/pods/{uid}/";
        var volumes = pod + "volumes/kubernetes.io~csi/";
        var plan = new List<string>();
        foreach (var device in mountInfo.Select(line => line.Split(' ')).Where(IsBlockDevice).GroupBy(f => f[2]))
        {
            // Some drivers hand out directories of a disk that the machine itself has mounted.
            var paths = device.Select(fields => MountPoints.Unescape(fields[4])).Reverse().ToList();
            if (!paths.Exists(path => IsIn(path, volumes)) || !paths.TrueForAll(IsVolumePath))
            {
                continue;
            }

            var isShared = paths.Exists(path => IsIn(path, $"{kubeletRoot}/pods/") && !IsIn(path, pod));
            plan.AddRange(paths.Where(path => !isShared || IsIn(path, pod)).OrderBy(path => IsIn(path, volumes)));
        }

        return plan;
    }

    // Not only below the kubelet's directory: if that is a bind mount, each volume also appears at its source.
    private static bool IsVolumePath(string path) =>
        path.Contains("/volumes/kubernetes.io~csi/", StringComparison.Ordinal)
        || path.Contains("/volume-subpaths/", StringComparison.Ordinal)
        || path.Contains("/plugins/kubernetes.io/csi/", StringComparison.Ordinal);

    private static bool IsBlockDevice(string[] fields) =>
        fields is [.., "-", _, var source, _] && IsIn(source, "/dev/");

    private static bool IsIn(string path, string directory) => path.StartsWith(directory, StringComparison.Ordinal);
}
