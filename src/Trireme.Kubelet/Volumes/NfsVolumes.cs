using System.Collections.Concurrent;
using Trireme.Component.Mounts;
using Trireme.Kubelet.Os;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Kubelet.Volumes;

/// <summary>Mounts and unmounts the NFS volumes of pods.</summary>
/// <remarks>Only the mount table is consulted: even a stat of a mount point waits for the server.</remarks>
internal sealed class NfsVolumes(KubeletPaths paths, TimeProvider time)
{
    private static readonly TimeSpan s_mountTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_unmountTimeout = TimeSpan.FromSeconds(10);

    // By pod, so that retries wait for a blocked thread instead of adding more.
    private readonly ConcurrentDictionary<string, Task> _unmounting = new();

    /// <summary>Where mount(8) also looks for it.</summary>
    public string MountProgram { get; init; } = "/sbin/mount.nfs";

    /// <summary>Mounts the export unless it is mounted, and returns the mount point.</summary>
    /// <exception cref="VolumeException">It cannot be mounted.</exception>
    public async Task<string> SetUpAsync(
        string podUid,
        string name,
        NfsExport export,
        CancellationToken cancellationToken
    )
    {
        var mountPoint = Path.Combine(DirectoryOf(podUid), name);
        if (MountPoints.IsMountPoint(mountPoint))
        {
            return mountPoint;
        }

        var arguments = export.MountArguments(mountPoint);
        if (!File.Exists(MountProgram))
        {
            throw new VolumeException($"{MountProgram} is missing on this node: install nfs-common or nfs-utils");
        }

        Directory.CreateDirectory(mountPoint);
        var result = await new ChildProcess(MountProgram, arguments, s_mountTimeout).RunAsync(cancellationToken);

        // The exit code is not enough: with "nofail" the pod would write to this node's disk.
        if (!MountPoints.IsMountPoint(mountPoint))
        {
            var error = result.Error?.ReplaceLineEndings(" ") ?? "mount.nfs mounted nothing";
            throw new VolumeException($"cannot mount {arguments[0]}: {error}");
        }

        return mountPoint;
    }

    /// <summary>Unmounts all NFS volumes of a pod, also if their server is down.</summary>
    /// <exception cref="VolumeException">One is still mounted.</exception>
    public async Task TearDownAsync(string podUid, CancellationToken cancellationToken)
    {
        if (!Directory.Exists(paths.NfsVolumes(podUid)))
        {
            return;
        }

        var directory = DirectoryOf(podUid);
        var unmounting = _unmounting.GetOrAdd(podUid, _ => DetachAsync(directory));
        try
        {
            await unmounting.WaitAsync(s_unmountTimeout, time, cancellationToken);
        }
        catch (TimeoutException)
        {
            // The kernel removes the mount first, and then waits to end its session with the server.
        }

        var left = MountPoints.Below(directory);
        if (unmounting.IsCompleted || left.Count == 0)
        {
            _unmounting.TryRemove(podUid, out _);
        }

        if (left.Count > 0)
        {
            throw new VolumeException($"NFS volume \"{Path.GetFileName(left[^1])}\" is still mounted");
        }
    }

    // Nested exports go with their parent. Forcing would fail the requests of other pods that use the same export.
    private static Task DetachAsync(string directory) =>
        Task.WhenAll(
            MountPoints
                .Below(directory)
                .Where(mount => Path.GetDirectoryName(mount) == directory)
                .Select(mount => BlockingCall.RunAsync(() => Linux.TryUnmount(mount)))
        );

    private string DirectoryOf(string podUid) => MountPoints.RealPath(paths.NfsVolumes(podUid));
}
