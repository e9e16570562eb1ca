using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Trireme.Primitives;

namespace Trireme.Component.Resources;

/// <summary>A time since 1970, which may be outside the range of <see cref="DateTime"/>.</summary>
[StructLayout(LayoutKind.Sequential)]
public readonly record struct FileTime(long Seconds, uint Nanoseconds);

/// <summary>The fields of <c>struct statx</c> that .NET does not expose.</summary>
/// <remarks>Unlike <c>struct stat</c>, it has the same layout on every architecture.</remarks>
[StructLayout(LayoutKind.Explicit, Size = 256)]
public readonly struct FileStatus
{
    private const int NoFollow = 0x100;
    private const int CachedOnly = 0x4000;

    [field: FieldOffset(16)]
    public uint Links { get; }

    [field: FieldOffset(20)]
    public uint User { get; }

    [field: FieldOffset(24)]
    public uint Group { get; }

    [field: FieldOffset(28)]
    public ushort Mode { get; }

    [field: FieldOffset(32)]
    public ulong Inode { get; }

    [field: FieldOffset(40)]
    public long Length { get; }

    [field: FieldOffset(48)]
    public long Blocks { get; }

    /// <summary>When the content or the metadata last changed. No program can set it.</summary>
    [field: FieldOffset(96)]
    public FileTime Changed { get; }

    [field: FieldOffset(112)]
    public FileTime Modified { get; }

    /// <summary>The major and minor number that a device file stands for; 0 for other files.</summary>
    [field: FieldOffset(128)]
    public ulong SpecialDevice { get; }

    /// <summary>The major and minor number of the file system.</summary>
    [field: FieldOffset(136)]
    public ulong Device { get; }

    public long Bytes => Blocks * 512;

    /// <summary>For a link in <c>/proc/PID/fd</c>, this says whether the file is open for writing.</summary>
    public bool IsWritable => ((UnixFileMode)Mode).HasFlag(UnixFileMode.UserWrite);

    /// <summary>Follows links; null when the file cannot be reached.</summary>
    public static FileStatus? Of(string path) => Read(path, 0);

    /// <summary>Like <see cref="Of"/>, but does not wait for an unreachable NFS server to confirm it.</summary>
    public static FileStatus? Cached(string path) => Read(path, CachedOnly);

    /// <summary>The status of a link itself.</summary>
    public static FileStatus? OfLink(string path) => Read(path, NoFollow);

    private static FileStatus? Read(string path, int flags)
    {
        const int CurrentDirectory = -100;
        const uint BasicFields = 0x7ff;
        FileStatus status = default;
        return Libc.Statx(CurrentDirectory, path, flags, BasicFields, ref Unsafe.As<FileStatus, long>(ref status)) == 0
            ? status
            : null;
    }
}
