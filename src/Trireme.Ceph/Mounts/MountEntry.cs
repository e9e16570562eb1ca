using System.Text.RegularExpressions;

namespace Trireme.Ceph.Mounts;

/// <summary>A line of /proc/self/mountinfo, which can be read while a file system is stalled.</summary>
/// <param name="Device">MAJOR:MINOR, shared by all mounts of a file system.</param>
/// <param name="Root">The mounted path within that file system.</param>
/// <param name="Path">The mount point.</param>
/// <param name="Type">The file system type.</param>
public sealed record MountEntry(string Device, string Root, string Path, string Type)
{
    private static readonly TimeSpan s_unmountTimeout = TimeSpan.FromSeconds(30);

    /// <summary>How it was mounted. An error that makes the file system read-only does not change this.</summary>
    public bool IsWritable { get; init; }

    public static List<MountEntry> All() =>
        [
            .. File.ReadLines("/proc/self/mountinfo")
                .Select(line => line.Split(' '))
                .Select(f => new MountEntry(f[2], f[3], Regex.Unescape(f[4]), f[Array.IndexOf(f, "-") + 1])
                {
                    IsWritable = f[5].StartsWith("rw", StringComparison.Ordinal),
                }),
        ];

    public static MountEntry? At(string path) => All().FindLast(mount => mount.Path == path);

    /// <summary>Unmounts a path if it is mounted, even while it is in use.</summary>
    /// <param name="path">The mount point.</param>
    /// <param name="force">Also shuts down a FUSE or CephFS client, for all its mounts.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    /// <exception cref="IOException">It is still mounted.</exception>
    public static async Task DetachAsync(string path, bool force, CancellationToken cancellationToken)
    {
        if (At(path) is null)
        {
            return;
        }

        string[] command = ["umount", "--no-canonicalize", "--internal-only", force ? "-lf" : "-l", path];
        var result = await HostTool.Create(command, s_unmountTimeout).RunAsync(cancellationToken);
        if (At(path) is not null)
        {
            throw new IOException($"{path} is still mounted: {result.FirstErrorLine}");
        }
    }
}
