using Trireme.Cluster.Disruptions;
using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Supervision.Processes;

/// <summary>Runs a command of Trireme for a supervisor: what takes long or much memory is another process's, which can die alone.</summary>
internal static class OwnCommand
{
    private const int Behind = 10;

    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(30);

    /// <summary>Runs it to its end.</summary>
    /// <param name="program">The program and what stands before its command.</param>
    /// <param name="directory">The machine's.</param>
    /// <param name="arguments">Command and options.</param>
    /// <param name="cancellationToken">Kills it.</param>
    /// <param name="timeout">Null for 30 minutes.</param>
    /// <param name="time">Measures the timeout; null for the system clock.</param>
    /// <param name="isBackground">Whether it yields the CPU to everything else. A repair must not.</param>
    /// <param name="cause">Why the supervisor runs it, as shown by <c>trireme status</c>.</param>
    /// <returns>What it printed.</returns>
    /// <exception cref="PhaseException">It timed out, or failed with this message.</exception>
    public static async Task<string> RunAsync(
        IReadOnlyList<string> program,
        MachineDirectory directory,
        IReadOnlyList<string> arguments,
        CancellationToken cancellationToken,
        TimeSpan? timeout = null,
        TimeProvider? time = null,
        bool isBackground = false,
        string cause = "automatic repair")
    {
        var limit = timeout ?? s_timeout;
        string[] command = [.. program, .. arguments, "--data-dir", directory.Root];

        // nice(1) counts from the supervisor's own priority.
        var adjustment = (isBackground ? Behind : 0) - MachineComponents.Urgent;
        var child = new ChildProcess("nice", ["-n", $"{adjustment}", .. command], limit)
        {
            Time = time,
            Environment = { [DisruptionGate.AutomaticVariable] = cause },
        };
        var name = $"'trireme {string.Join(' ', arguments)}'";
        return await child.RunAsync(cancellationToken) switch
        {
            { Succeeded: true } result => result.Output.TrimEnd(),
            { Outcome: ProcessOutcome.TimedOut } =>
                throw new PhaseException($"{name} timed out after {limit.TotalSeconds:0} s"),
            { Errors: "" } result => throw new PhaseException($"{name} failed with exit code {result.ExitCode}"),
            var result => throw new PhaseException(result.LastErrorLine!),
        };
    }
}
