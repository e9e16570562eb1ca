using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using Trireme.Primitives;

namespace Trireme.Component.Files;

/// <summary>System calls on the content of files that .NET lacks.</summary>
public static partial class FileData
{
    /// <summary>The parts of a file that are not holes.</summary>
    /// <remarks>To bound the list, the holes after the first million count as data.</remarks>
    public static List<(long Offset, long Length)> Extents(SafeFileHandle file, long length)
    {
        const int SeekData = 3;
        const int SeekHole = 4;
        const int NoMoreData = 6;
        const int MaxExtents = 1_000_000;
        var extents = new List<(long, long)>();
        for (long offset = 0; offset < length; )
        {
            var start = Libc.Seek(file, offset, SeekData);
            if (start < 0 && Marshal.GetLastPInvokeError() != NoMoreData)
            {
                return [(0, length)];
            }

            if (start < 0 || start >= length)
            {
                break;
            }

            // tar needs whole blocks, and the file may be changing.
            var end = Libc.Seek(file, start, SeekHole);
            var takesRest = end <= start || extents.Count == MaxExtents;
            offset = takesRest ? length : Math.Min((end + 511) / 512 * 512, length);
            extents.Add((start, offset - start));
        }

        return extents;
    }

    /// <summary>Writes dirty pages out. Only after that does a write through mmap change the file's time again.</summary>
    public static void CleanPages(SafeFileHandle file)
    {
        const uint WaitAndWrite = 3;
        _ = Libc.SyncRange(file, 0, 0, WaitAndWrite);
    }

    /// <summary>Makes a file share another's blocks, at once. False where the file system cannot, as on ext4.</summary>
    public static bool TryClone(SafeFileHandle source, SafeFileHandle target)
    {
        const nuint Clone = 0x40049409;
        return Libc.Ioctl(target, Clone, source) == 0;
    }

    /// <exception cref="IOException">Something on the directory's file system could not be written.</exception>
    public static void FlushFileSystem(string directory)
    {
        using var held = HeldFile.Open(directory);
        using var opened = held.OpenForBackup();
        if (Libc.SyncFileSystem(opened) != 0)
        {
            throw new IOException($"Cannot flush {directory}: {Marshal.GetLastPInvokeErrorMessage()}");
        }
    }
}
