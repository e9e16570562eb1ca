using Trireme.Primitives.Processes;

namespace Trireme.Cluster.Engines;

/// <summary>Runs programs of the system to their end.</summary>
internal static class SystemTool
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromMinutes(10);

    /// <summary>Runs a program to its end, without a shell.</summary>
    /// <param name="program">Its name.</param>
    /// <param name="arguments">Its arguments.</param>
    /// <param name="cancellationToken">Kills it.</param>
    /// <param name="timeout">Null for ten minutes.</param>
    /// <returns>What it printed.</returns>
    /// <exception cref="PhaseException">It is not there, or it failed; the message holds its first words.</exception>
    public static async Task<string> RunAsync(
        string program,
        IEnumerable<string> arguments,
        CancellationToken cancellationToken,
        TimeSpan? timeout = null)
    {
        var child = new ChildProcess(program, arguments, timeout ?? s_timeout);
        child.Environment["LC_ALL"] = "C";
        return await child.RunAsync(cancellationToken) switch
        {
            { Succeeded: true } result => result.Output,
            { Outcome: ProcessOutcome.NotStarted } => throw new PhaseException($"{program} is not installed"),
            { Outcome: ProcessOutcome.TimedOut } result => throw new PhaseException(result.Errors),
            var result => throw new PhaseException($"{program} failed: {result.FirstErrorLine}"),
        };
    }
}
