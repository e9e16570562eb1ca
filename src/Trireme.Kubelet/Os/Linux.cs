using System.Runtime.InteropServices;
using Trireme.Component.Files;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Kubelet.Os;

/// <summary>The few system calls that .NET has no name for.</summary>
internal static partial class Linux
{
    private const int MountDetach = 2;
    private const int UmountNoFollow = 8;
    private const nuint MountBind = 0x1000;
    private const nuint MountRecursive = 0x4000;
    private const nuint MountPrivate = 0x40000;
    private const nuint MountSlave = 0x80000;

    /// <summary>Mounts memory that is never swapped to a disk, where the kernel can promise that (6.4).</summary>
    /// <param name="target">An existing directory.</param>
    /// <param name="options">Of tmpfs.</param>
    /// <exception cref="IOException">The kernel refused.</exception>
    public static void MountMemory(string target, string options)
    {
        if (Libc.Mount("tmpfs", target, "tmpfs", 0, options + ",noswap") != 0)
        {
            Check(Libc.Mount("tmpfs", target, "tmpfs", 0, options), $"mount tmpfs on {target}");
        }
    }

    /// <exception cref="IOException">The kernel has no pages of this size.</exception>
    public static void MountHugePages(string target, long pageBytes) =>
        Check(Libc.Mount("nodev", target, "hugetlbfs", 0, $"pagesize={pageBytes}"), $"mount hugetlbfs on {target}");

    /// <summary>Shows a file or directory in a second place as well.</summary>
    /// <param name="source">What is shown.</param>
    /// <param name="target">An existing file or directory.</param>
    /// <param name="shared">Whether mounts made below the target shall appear in the source; mounts below the source always appear in the target.</param>
    /// <exception cref="IOException">The kernel refused.</exception>
    public static void Bind(string source, string target, bool shared)
    {
        Check(Libc.Mount(source, target, null, MountBind, null), $"bind on {target}");
        if (!shared)
        {
            Check(Libc.Mount(null, target, null, MountSlave, null), $"mount --make-slave {target}");
        }
    }

    /// <summary>Takes a bind mount down with all that is mounted below it, and leaves the same mounts alone in the place that it shows.</summary>
    public static bool TryUnbind(string target) =>
        Libc.Mount(null, target, null, MountPrivate | MountRecursive, null) == 0 && Libc.Unmount(target, MountDetach | UmountNoFollow) == 0;

    /// <summary>Takes a mount off its place; users that still have files open keep them.</summary>
    public static bool TryUnmount(string target) => Libc.Unmount(target, MountDetach | UmountNoFollow) == 0;

    /// <param name="path">A symbolic link itself is changed, not what it points to.</param>
    /// <param name="user">-1 leaves the owner.</param>
    /// <param name="group">-1 leaves the group.</param>
    public static void ChangeOwner(string path, long user, long group) =>
        Check(Libc.ChangeOwner(path, unchecked((uint)user), unchecked((uint)group)), $"chown {path}");

    /// <summary>Gives a file, link or directory another name in one step, over what was there.</summary>
    public static void Rename(string from, string to) => Check(Libc.Rename(from, to), $"rename {from} to {to}");

    /// <summary>rmdir(2): removes a directory that the kernel counts as empty, such as a cgroup.</summary>
    public static void RemoveDirectory(string path) => Check(Libc.RemoveDirectory(path), $"rmdir {path}");

    /// <summary>What a path leads to, links followed; null when it leads nowhere.</summary>
    public static FileKind? KindOf(string path) => (FileKind?)(FileStatus.Of(path)?.Mode & 0xF000);

    /// <summary>Group of what a path leads to; null when it leads nowhere.</summary>
    public static uint? GroupOf(string path) => FileStatus.Of(path)?.Group;

    /// <summary>Size and free space of the file system on which a path lies.</summary>
    public static (long TotalBytes, long AvailableBytes) DiskSpace(string path)
    {
        var drive = new DriveInfo(path);
        return (drive.TotalSize, drive.AvailableFreeSpace);
    }

    /// <summary>Files that the file system at a path can hold, and those that can still be made; both 0 where it has no such bound.</summary>
    /// <exception cref="IOException">There is no such path.</exception>
    public static (long Total, long Free) Inodes(string path)
    {
        // struct statvfs begins with eleven words on 64-bit systems: the sixth and eighth are files, and files free for all.
        Span<long> result = stackalloc long[16];
        Check(Libc.StatVfs(path, ref MemoryMarshal.GetReference(result)), $"statvfs {path}");
        return (result[5], result[7]);
    }

    /// <summary>Number of the disk on which a path lies; null when there is no such path.</summary>
    public static ulong? DeviceOf(string path) => FileStatus.Of(path)?.Device;

    /// <summary>Sends SIGKILL; false when the process is gone.</summary>
    public static bool TryKill(int process) => Libc.Kill(process, 9) == 0;

    private static void Check(int result, string what)
    {
        if (result != 0)
        {
            throw new IOException($"{what}: {Marshal.GetLastPInvokeErrorMessage()}");
        }
    }
}
