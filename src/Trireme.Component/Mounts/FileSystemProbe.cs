using System.Runtime.InteropServices;
using Trireme.Primitives;

namespace Trireme.Component.Mounts;

/// <summary>Why a file system cannot be used. The names are reasons of Node conditions.</summary>
public enum FileSystemFault
{
    None,
    ReadOnly,

    /// <summary>The mount has lost its export or its FUSE process.</summary>
    Stale,

    /// <summary>It returns I/O errors.</summary>
    Failing,
}

/// <summary>Tests a file system. A call blocks for as long as it hangs, so it needs a thread of its own.</summary>
/// <remarks>A full disk, a missing path and a denied access are not faults of the file system.</remarks>
public static partial class FileSystemProbe
{
    /// <summary>Syncs a directory. It changes nothing, and causes no I/O on an idle ext4.</summary>
    public static FileSystemFault Check(string directory)
    {
        // Network file systems ask their server for this, whatever they have cached.
        Span<long> statistics = stackalloc long[32];
        if (Libc.StatFs(directory, ref MemoryMarshal.GetReference(statistics)) != 0)
        {
            return FaultOf(Marshal.GetLastPInvokeError());
        }

        // After an error, newer kernels leave ext4 mounted "rw". A sync still reports it.
        if (FaultOf(DiskSync.TryFlushDirectory(directory)) is not FileSystemFault.None and var fault)
        {
            return fault;
        }

        // No attribute has this name, but the kernel first gets write access, which waits on a frozen file system.
        var error = Libc.RemoveAttribute(directory, "trireme.probe") == 0 ? 0 : Marshal.GetLastPInvokeError();
        return FaultOf(error) == FileSystemFault.ReadOnly ? FileSystemFault.ReadOnly : FileSystemFault.None;
    }

    /// <summary>Writes and syncs a small file in a directory that belongs to the caller.</summary>
    public static FileSystemFault Write(string directory)
    {
        try
        {
            using var file = File.OpenHandle(
                Path.Combine(directory, "disk-probe"),
                FileMode.OpenOrCreate,
                FileAccess.Write,
                options: FileOptions.WriteThrough
            );
            RandomAccess.Write(file, "probe\n"u8, 0);
            return FileSystemFault.None;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return FaultOf(e.HResult) is not FileSystemFault.None and var fault ? fault : Check(directory);
        }
    }

    internal static FileSystemFault FaultOf(int errno) =>
        errno switch
        {
            30 => FileSystemFault.ReadOnly, // EROFS
            103 or 107 or 108 or 116 => FileSystemFault.Stale, // ECONNABORTED, ENOTCONN, ESHUTDOWN, ESTALE
            5 or 6 or 19 or 74 or 117 => FileSystemFault.Failing, // EIO, ENXIO, ENODEV, EBADMSG, EUCLEAN
            110 or 112 => FileSystemFault.Failing, // ETIMEDOUT, EHOSTDOWN
            _ => FileSystemFault.None,
        };
}
