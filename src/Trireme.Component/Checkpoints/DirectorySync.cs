using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Trireme.Component.Checkpoints;

/// <summary>Makes a directory's entries survive a power cut. .NET cannot open a directory.</summary>
internal static partial class DirectorySync
{
    private const int CloseOnExec = 0x80000;

    public static bool TryFlush(string path) => Flush(path) == 0;

    /// <summary>Returns the errno, or 0. Unlike FileStream.Flush, it reports every failure.</summary>
    public static int Flush(SafeFileHandle handle) => FSync(handle) == 0 ? 0 : Marshal.GetLastPInvokeError();

    /// <summary>Returns the errno, or 0.</summary>
    public static int Flush(string path)
    {
        // With the slash, a FIFO or a device is refused instead of opened.
        var descriptor = Open(path + "/", CloseOnExec);
        if (descriptor < 0)
        {
            return Marshal.GetLastPInvokeError();
        }

        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        return Flush(handle);
    }

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int FSync(SafeFileHandle handle);
}
