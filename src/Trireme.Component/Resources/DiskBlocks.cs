using Microsoft.Win32.SafeHandles;
using Trireme.Primitives;

namespace Trireme.Component.Resources;

/// <summary>The disk space behind a file. Sparse files have less than their length, preallocated ones more.</summary>
public static partial class DiskBlocks
{
    /// <summary>Bytes allocated to a file, without following links; null when it cannot be reached.</summary>
    public static long? AllocatedBytes(string path) => FileStatus.OfLink(path)?.Bytes;

    /// <summary>Allocates the first bytes of an existing file. Its content and length stay as they are.</summary>
    /// <returns>False when the file is missing, the disk is full, or the file system cannot preallocate.</returns>
    public static bool TryAllocate(string path, long bytes)
    {
        const int WriteOnlyCloseOnExec = 0x80001;
        const int KeepSize = 1;

        // File.OpenHandle would take an advisory lock, which conflicts with the owner's.
        using var file = new SafeFileHandle(Libc.Open(path, WriteOnlyCloseOnExec), ownsHandle: true);
        return !file.IsInvalid && Libc.Fallocate(file, KeepSize, 0, bytes) == 0;
    }
}
