using System.Diagnostics;
using Trireme.Cluster.Engines;

namespace Trireme.Cluster.Supervision;

/// <summary>Runs a command of Trireme for a supervisor: what takes long or much memory is another process's, which can die alone.</summary>
internal static class OwnCommand
{
    // nice(1) counts from the supervisor's own priority.
    private const int Behind = 10;

    /// <summary>Runs it to its end, behind everything else that the machine does.</summary>
    /// <param name="program">The program and what stands before its command.</param>
    /// <param name="directory">The machine's.</param>
    /// <param name="arguments">Command and options.</param>
    /// <param name="cancellationToken">Kills it.</param>
    /// <returns>What it printed.</returns>
    /// <exception cref="PhaseException">It failed; the message is its own.</exception>
    public static async Task<string> RunAsync(IReadOnlyList<string> program, MachineDirectory directory, IReadOnlyList<string> arguments, CancellationToken cancellationToken)
    {
        var start = new ProcessStartInfo("nice", ["-n", $"{Behind - MachineComponents.Urgent}", .. program, .. arguments, "--data-dir", directory.Root]);
        var (exitCode, output, errors) = await SystemTool.FinishAsync(start, cancellationToken);
        return exitCode == 0
            ? output.TrimEnd()
            : throw new PhaseException(errors.Length > 0 ? errors.Split('\n')[^1] : $"'trireme {string.Join(' ', arguments)}' ended with exit code {exitCode}");
    }
}
