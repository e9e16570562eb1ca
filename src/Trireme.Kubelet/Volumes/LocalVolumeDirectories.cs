using Trireme.Kubelet.Os;

namespace Trireme.Kubelet.Volumes;

/// <summary>The directories of the volumes that lie on this node's disk.</summary>
/// <param name="parent">Holds them all; only root gets in, as their own modes keep nobody out.</param>
/// <param name="reserve">How many bytes of a disk, by its size, volumes leave free: below that pods are evicted.</param>
/// <param name="space">Bytes of the file system at a path, all and free; null asks the kernel.</param>
internal sealed class LocalVolumeDirectories(string parent, Func<long, long> reserve, Func<string, (long Total, long Free)>? space = null)
{
    public string PathOf(string volume) => Path.Combine(parent, volume);

    /// <summary>What new volumes may take.</summary>
    public long AvailableBytes()
    {
        EnsureParent();
        var (total, free) = (space ?? Linux.DiskSpace)(parent);
        return Math.Max(0, free - reserve(total));
    }

    /// <summary>What the trash and backups may take. It keeps a distance from evictions, and can be negative.</summary>
    public long SpareBytes()
    {
        EnsureParent();
        var (total, free) = (space ?? Linux.DiskSpace)(parent);
        return free - reserve(total) - Math.Min(total / 20, 4L << 30);
    }

    /// <summary>Makes the directory of a volume, or finds it as an earlier try left it.</summary>
    public string Create(string volume)
    {
        EnsureParent();
        var path = PathOf(volume);
        Directory.CreateDirectory(path);
        File.SetUnixFileMode(path, (UnixFileMode)0x1FF); // 0777: containers run as any user. The process's umask does not count.
        return path;
    }

    /// <summary>Removes what pods have put into a volume, and the directory; false when something had to stay.</summary>
    /// <exception cref="IOException">The directory cannot be read.</exception>
    public bool TryRemove(string volume) => Removal.TryRemove(PathOf(volume));

    private void EnsureParent()
    {
        const UnixFileMode mode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
        Directory.CreateDirectory(parent, mode);
        File.SetUnixFileMode(parent, mode);
    }
}
