using System.Globalization;
using Trireme.Component.Files;
using Trireme.Component.Mounts;
using Trireme.Kubelet.Os;
using Trireme.Primitives;

namespace Trireme.Kubelet.Volumes;

/// <summary>Gives containers the part of a volume that a mount's subPath names.</summary>
/// <remarks>
/// The runtime gets a path and opens it later, when a container that shares the volume may have put a link to the machine's files there (CVE-2017-1002101,
/// CVE-2021-25741). So the part is held by descriptor and bound to a place that no pod can write, and the runtime gets that place. A container that has
/// started has a mount of its own: the place is taken down then, or before the pod's next sync when this process died in between.
/// </remarks>
public sealed class SubPaths(KubeletPaths paths)
{
    /// <summary>Binds a part of a volume and returns where; directories that are missing are made.</summary>
    /// <param name="podUid">Uid of the pod.</param>
    /// <param name="container">Name of the container.</param>
    /// <param name="index">Tells the container's mounts apart.</param>
    /// <param name="volume">Where the volume lies.</param>
    /// <param name="subPath">Path in it. Symbolic links are followed as long as they stay in the volume.</param>
    /// <param name="shared">Whether what the container mounts there shall be seen outside of it.</param>
    /// <param name="make">Whether to make what is not there.</param>
    /// <exception cref="VolumeException">The path leaves the volume, or leads nowhere.</exception>
    /// <exception cref="IOException">It cannot be opened or bound.</exception>
    public string Bind(string podUid, string container, int index, string volume, string subPath, bool shared, bool make = true)
    {
        using var part = Open(volume, subPath, make);
        var place = Path.Combine(paths.SubPaths(podUid), container, index.ToString(CultureInfo.InvariantCulture));
        if (part.Kind == FileKind.Directory)
        {
            Directory.CreateDirectory(place);
        }
        else
        {
            Directory.CreateDirectory(Path.GetDirectoryName(place)!);
            new FileStream(place, FileMode.CreateNew).Dispose(); // Never one that is there: it could be a container's, still bound.
        }

        Linux.Bind(part.Path, place, shared);
        return place;
    }

    /// <summary>Like <see cref="Release"/>, without blocking the thread pool on a volume that hangs.</summary>
    public Task<bool> ReleaseAsync(string podUid) =>
        Directory.Exists(paths.SubPaths(podUid)) ? BlockingCall.RunAsync(() => Release(podUid)) : Task.FromResult(true);

    /// <summary>Takes down what was bound for a pod; false when something had to stay.</summary>
    public bool Release(string podUid)
    {
        var directory = paths.SubPaths(podUid);
        if (!Directory.Exists(directory))
        {
            return true;
        }

        // Outermost first: what is mounted below comes along, and is not taken down where it came from.
        foreach (var mount in MountPoints.Below(directory).Reverse())
        {
            Linux.TryUnbind(mount);
        }

        try
        {
            return Removal.TryRemove(directory);
        }
        catch (IOException)
        {
            return false;
        }
    }

    /// <summary>Opens a part of a volume; no link leads out of it, however often names change meanwhile.</summary>
    internal static HeldFile Open(string volume, string subPath, bool make = true)
    {
        if (Path.IsPathRooted(subPath) || subPath.Split('/').Contains(".."))
        {
            throw new VolumeException($"subPath {subPath} must be relative and not contain '..'");
        }

        using var root = HeldFile.Open(volume);
        try
        {
            return root.Find(subPath, Way.Any) ?? (make ? Make(root, subPath) : throw new VolumeException($"subPath {subPath} does not exist in the volume"));
        }
        catch (ForbiddenWayException e)
        {
            throw new VolumeException($"subPath {subPath} is not in the volume path", e);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new VolumeException($"failed to prepare subPath {subPath}: {e.Message}", e);
        }
    }

    private static HeldFile Make(HeldFile root, string subPath)
    {
        var mode = File.GetUnixFileMode(root.Path);
        var parts = subPath.Split('/', StringSplitOptions.RemoveEmptyEntries);
        var current = root.Find(".", Way.NoLinks)!;
        for (var i = 0; i < parts.Length; i++)
        {
            using var parent = current;
            var next = root.Find(string.Join('/', parts[..(i + 1)]), Way.Any);
            if (next is null)
            {
                Directory.CreateDirectory(Path.Combine(parent.Path, parts[i]));
                next = parent.Find(parts[i], Way.NoLinks) ?? throw new IOException($"failed to create subPath {subPath}");

                // As open as the volume itself: a container that does not run as root could not use it otherwise. The process's umask does not count.
                File.SetUnixFileMode(next.Path, mode);
            }

            current = next;
        }

        return current;
    }
}
