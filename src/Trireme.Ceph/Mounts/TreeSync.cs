using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Ceph.Mounts;

/// <summary>Calls fsync on each file of a tree. Neither .NET nor the sync of uutils reports its errors.</summary>
public static partial class TreeSync
{
    private const int ReadOnlyCloseOnExec = 0x80000;

    /// <returns>The result of listing the files.</returns>
    /// <exception cref="IOException">A file could not be written.</exception>
    public static Task<ProcessResult> RunAsync(string root, CancellationToken cancellationToken) =>
        new ChildProcess("find", [root, "-type", "f,d", "-print0"], TimeSpan.FromDays(1))
        {
            ReadOutput = (paths, stop) => Task.Run(() => SyncEach(paths), stop).WaitAsync(stop),
        }.RunAsync(cancellationToken);

    // Names stay bytes, because they need not be UTF-8.
    private static void SyncEach(Stream paths)
    {
        using var buffered = new BufferedStream(paths);
        List<byte> path = [];
        while (buffered.ReadByte() is >= 0 and var next)
        {
            path.Add((byte)next);
            if (next == 0)
            {
                Sync([.. path]);
                path.Clear();
            }
        }
    }

    private static void Sync(byte[] path)
    {
        var descriptor = Libc.Open(path, ReadOnlyCloseOnExec);
        using var owner = new SafeFileHandle(descriptor, ownsHandle: true);
        if (descriptor < 0 || DiskSync.TryFlush(owner) != 0)
        {
            var reason = Marshal.GetLastPInvokeErrorMessage();
            throw new IOException($"cannot sync {Encoding.UTF8.GetString(path).TrimEnd('\0')}: {reason}");
        }
    }
}
