using Trireme.Primitives.Processes;

namespace Trireme.Ceph.Mounts;

/// <summary>Runs the programs that touch volumes.</summary>
/// <remarks>
/// I/O on a stalled volume cannot be interrupted. In a child it does not keep this process from restarting.
/// </remarks>
public static class HostTool
{
    /// <summary>Long, because a retry would only add another blocked process, or restart a file system check.</summary>
    public static TimeSpan IoTimeout { get; } = TimeSpan.FromHours(6);

    public static ChildProcess Create(string[] command, TimeSpan timeout) =>
        new(command[0], command[1..], timeout) { Environment = { ["LC_ALL"] = "C", ["CEPH_ARGS"] = null } };

    public static Task<ProcessResult> TryAsync(string[] command, CancellationToken cancellationToken) =>
        Create(command, IoTimeout).RunAsync(cancellationToken);

    /// <summary>Returns the trimmed output.</summary>
    /// <exception cref="IOException">The program failed.</exception>
    public static async Task<string> RunAsync(string[] command, CancellationToken cancellationToken)
    {
        var result = await TryAsync(command, cancellationToken);
        return result.Succeeded ? result.Output.Trim() : throw Failure(command[0], result);
    }

    public static IOException Failure(string program, ProcessResult result) =>
        new($"{program} failed: {result.Error?.ReplaceLineEndings(" ")}");
}
