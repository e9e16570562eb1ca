using System.Globalization;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using Trireme.Primitives;
using Trireme.Primitives.Processes;

namespace Trireme.Ceph.Mounts;

public enum SyncOutcome
{
    Written,
    Failed,
    TimedOut,
}

/// <summary>Writes out a volume's cached data. Some versions of <c>sync</c> and <c>dd</c> hide its errors.</summary>
/// <param name="command">A program that calls <see cref="Serve"/> with its next argument.</param>
public sealed class VolumeSync(IReadOnlyList<string> command)
{
    private const int ReadOnlyCloseOnExec = 0x80000;

    /// <summary>Syncs a device or the file system of a directory, and prints the errno. It may block for ever.</summary>
    public static void Serve(string path, TextWriter output)
    {
        var descriptor = Libc.Open(path, ReadOnlyCloseOnExec);
        if (descriptor < 0)
        {
            output.WriteLine(Marshal.GetLastPInvokeError());
            return;
        }

        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        var isDevice = path.StartsWith("/dev/", StringComparison.Ordinal) && !Directory.Exists(path);
        output.WriteLine(isDevice ? DiskSync.TryFlush(handle) : SyncAll(handle));
    }

    /// <exception cref="IOException">The program did not run, which says nothing about the volume.</exception>
    public async Task<SyncOutcome> RunAsync(string path, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var result = await HostTool.Create([.. command, path], timeout).RunAsync(cancellationToken);
        if (result.Outcome == ProcessOutcome.TimedOut)
        {
            return SyncOutcome.TimedOut;
        }

        return int.TryParse(result.Output, CultureInfo.InvariantCulture, out var errno) switch
        {
            true when errno == 0 => SyncOutcome.Written,
            true => SyncOutcome.Failed,
            false => throw HostTool.Failure("syncing the volume", result),
        };
    }

    private static int SyncAll(SafeFileHandle handle) =>
        Libc.SyncFileSystem(handle) == 0 ? 0 : Marshal.GetLastPInvokeError();
}
