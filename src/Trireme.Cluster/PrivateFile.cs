using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using Trireme.Primitives;

namespace Trireme.Cluster;

/// <summary>Files that only root may read, replaced as a whole: a reader or a power cut sees the old content or the new, never a part.</summary>
public static partial class PrivateFile
{
    private const int CloseOnExec = 0x80000; // O_CLOEXEC, the same on every architecture that .NET runs on

    /// <summary>Writes <paramref name="content"/> beside <paramref name="path"/>, flushes it to the disk and renames it into place.</summary>
    /// <param name="path">File to replace; its directory is made when missing.</param>
    /// <param name="content">The whole content.</param>
    /// <param name="durable">False leaves out the flush, for files that can be made again.</param>
    /// <exception cref="IOException">The disk is full or broken; the old content stands.</exception>
    public static void Write(string path, ReadOnlySpan<byte> content, bool durable = false) =>
        AtomicFile.Write(path, content, durable, AtomicFile.OwnerOnly);

    /// <inheritdoc cref="Write(string, ReadOnlySpan{byte}, bool)"/>
    public static void Write(string path, string content, bool durable = false) =>
        Write(path, System.Text.Encoding.UTF8.GetBytes(content), durable);

    /// <summary>As <see cref="Write(string, ReadOnlySpan{byte}, bool)"/>, for what a running machine can do without: a full disk must not stop what works.</summary>
    /// <returns>Why it could not be written; null when it was.</returns>
    public static string? TryWrite(string path, ReadOnlySpan<byte> content, bool durable = false)
    {
        try
        {
            Write(path, content, durable);
            return null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e.Message;
        }
    }

    /// <summary>Writes a file unless it holds just that: what is derived anew at each start needs no room for it.</summary>
    /// <returns>Whether it was written.</returns>
    /// <exception cref="IOException">It holds something else, and the disk is full or broken.</exception>
    public static bool Ensure(string path, string content)
    {
        if (File.Exists(path) && File.ReadAllText(path) == content)
        {
            return false;
        }

        Write(path, content);
        return true;
    }

    /// <summary>Takes a lock that ends with this process or the stream. Whoever may read a file may lock it, so nobody else may.</summary>
    /// <exception cref="IOException">Another process holds it.</exception>
    public static FileStream Lock(string path)
    {
        var stream = new FileStream(
            path, new FileStreamOptions { Mode = FileMode.OpenOrCreate, Access = FileAccess.ReadWrite, Share = FileShare.None, BufferSize = 0, UnixCreateMode = AtomicFile.OwnerOnly });

        // An earlier version made it for all to read.
        File.SetUnixFileMode(stream.SafeFileHandle, AtomicFile.OwnerOnly);
        return stream;
    }

    /// <summary>Makes a directory that only root may enter; an existing one keeps its mode.</summary>
    public static void CreateDirectory(string path) =>
        Directory.CreateDirectory(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);

    /// <summary>Waits until all is on the disk that anybody has written to the file system of a directory.</summary>
    /// <exception cref="IOException">The disk is full or broken.</exception>
    internal static void FlushFileSystem(string directory) => Flush(directory, Libc.SyncFileSystem);

    /// <summary>Flushes a directory and everything in it, without waiting for other writers on the file system.</summary>
    internal static void FlushTree(string directory)
    {
        foreach (var path in Directory.GetFileSystemEntries(directory, "*", SearchOption.AllDirectories).Append(directory))
        {
            Flush(path, DiskSync.TryFlush);
        }
    }

    private static void Flush(string path, Func<SafeFileHandle, int> sync)
    {
        using var handle = new SafeFileHandle(Libc.Open(path, CloseOnExec), ownsHandle: true);
        if (handle.IsInvalid || sync(handle) != 0)
        {
            throw new IOException($"{path} could not be flushed to the disk: {Marshal.GetPInvokeErrorMessage(Marshal.GetLastPInvokeError())}");
        }
    }
}
