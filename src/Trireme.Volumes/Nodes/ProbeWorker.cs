using System.Globalization;
using System.Runtime.InteropServices;
using Trireme.Component.Mounts;
using Trireme.Primitives;

namespace Trireme.Volumes.Nodes;

internal enum ProbeCall
{
    /// <summary>Reads a block of a device, past the page cache.</summary>
    Read,
    Stat,

    /// <summary>Checks that a file system accepts writes, without writing.</summary>
    Write,
    Usage,
}

/// <summary>Makes the system calls of volume probes, each of which may block for ever.</summary>
/// <remarks>A request is the line "ID CALL OFFSET PATH", and its answer is "ID ERRNO OUTPUT".</remarks>
public static partial class ProbeWorker
{
    private const int CurrentDirectory = -100;
    private const int SizeField = 0x200;
    private const int InputOutputError = 5;
    private const int ReadOnlyFileSystem = 30;

    /// <summary>Answers requests in any order, until the input ends.</summary>
    /// <exception cref="IOException">A line is not a request.</exception>
    public static void Serve(TextReader input, TextWriter output)
    {
        var answers = TextWriter.Synchronized(output);
        while (input.ReadLine() is { } line)
        {
            if (
                line.Split(' ', 4) is not [var id, var name, var number, var path]
                || !Enum.TryParse<ProbeCall>(name, out var call)
                || !long.TryParse(number, CultureInfo.InvariantCulture, out var offset)
            )
            {
                throw new IOException("the input is not a volume probe request");
            }

            _ = Task.Factory.StartNew(
                () => answers.WriteLine($"{id} {Answer(call, Uri.UnescapeDataString(path), offset)}"),
                CancellationToken.None,
                TaskCreationOptions.LongRunning,
                TaskScheduler.Default
            );
        }
    }

    private static string Answer(ProbeCall call, string path, long offset)
    {
        // Large enough for struct statx and struct statvfs.
        var fields = new long[32];
        var errno = call switch
        {
            ProbeCall.Read => BlockDeviceProbe.Read(path, offset, out _),
            ProbeCall.Stat => ErrnoOf(Libc.Statx(CurrentDirectory, path, 0, SizeField, ref fields[0])),
            ProbeCall.Write => CheckWritable(path),
            _ => ErrnoOf(Libc.StatVfs(path, ref fields[0])),
        };

        // The block size; total, free and available blocks; total and free inodes.
        return $"{errno} {(call == ProbeCall.Usage ? string.Join(' ', fields[1..7]) : "")}";
    }

    private static int CheckWritable(string path) =>
        FileSystemProbe.Check(path) switch
        {
            FileSystemFault.None => 0,
            FileSystemFault.ReadOnly => ReadOnlyFileSystem,
            _ => InputOutputError,
        };

    private static int ErrnoOf(nint result) => result < 0 ? Marshal.GetLastPInvokeError() : 0;
}
