using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Trireme.Primitives;

/// <summary>Calls fsync. .NET ignores EROFS, which follows a disk error, and cannot open a directory.</summary>
public static partial class DiskSync
{
    private const int CloseOnExec = 0x80000;
    private const int Interrupted = 4; // EINTR
    private const int InvalidArgument = 22; // EINVAL
    private const int NotSupported = 95; // EOPNOTSUPP

    /// <inheritdoc cref="Flush(SafeFileHandle, string)"/>
    public static void Flush(FileStream file)
    {
        file.Flush();
        Flush(file.SafeFileHandle, file.Name);
    }

    /// <summary>Waits until the file is on the disk. A pipe, or a file system without fsync, is no error.</summary>
    /// <exception cref="IOException">The data may be lost. Its HResult is the errno.</exception>
    public static void Flush(SafeFileHandle file, string name) => Check(TryFlush(file), name);

    /// <summary>Makes a directory's entries survive a power cut. A file system without fsync is no error.</summary>
    /// <exception cref="IOException">They may be lost. Its HResult is the errno.</exception>
    public static void FlushDirectory(string path) => Check(TryFlushDirectory(path), path);

    /// <summary>Returns the errno, or 0.</summary>
    public static int TryFlush(SafeFileHandle file)
    {
        int errno;
        do
        {
            errno = Libc.FSync(file) == 0 ? 0 : Marshal.GetLastPInvokeError();
        } while (errno == Interrupted);

        return errno;
    }

    /// <summary>Makes a directory's entries survive a power cut. Returns the errno, or 0.</summary>
    public static int TryFlushDirectory(string path)
    {
        // With the slash, a FIFO or a device is refused instead of opened.
        var descriptor = Libc.Open(path + "/", CloseOnExec);
        if (descriptor < 0)
        {
            return Marshal.GetLastPInvokeError();
        }

        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        return TryFlush(handle);
    }

    private static void Check(int errno, string name)
    {
        if (errno is not (0 or InvalidArgument or NotSupported))
        {
            throw new IOException($"cannot sync {name}: {Marshal.GetPInvokeErrorMessage(errno)}", errno);
        }
    }
}
