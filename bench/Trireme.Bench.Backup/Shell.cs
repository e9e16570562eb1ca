using System.Diagnostics;
using Trireme.Primitives.Processes;

namespace Trireme.Bench.Backup;

/// <summary>Runs and times the steps of a measurement.</summary>
internal static class Shell
{
    public static async Task<string> RunAsync(string program, params string[] arguments)
    {
        var result = await new ChildProcess(program, arguments, TimeSpan.FromHours(1)).RunAsync(default);
        return result.Succeeded
            ? result.Output
            : throw new IOException($"{program} failed: {result.Error} {result.Output}");
    }

    /// <summary>Flushes the disk first, so that no step pays for the writes of the one before.</summary>
    public static async Task<double> SecondsAsync(string directory, Func<Task> step)
    {
        await RunAsync("sync", "--file-system", directory);
        var start = Stopwatch.GetTimestamp();
        await step();
        return Stopwatch.GetElapsedTime(start).TotalSeconds;
    }

    /// <summary>Trireme reads a file again in the next backup if it changed in the last two seconds.</summary>
    public static Task LetFilesSettleAsync() => Task.Delay(TimeSpan.FromSeconds(3));
}
