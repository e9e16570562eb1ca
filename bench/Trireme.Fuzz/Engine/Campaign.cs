using System.Diagnostics;
using SharpFuzz;

namespace Trireme.Fuzz.Engine;

/// <summary>Runs each target in a process of its own, one for each core, and notices what a process cannot say of itself: that it hangs, or that its stack overflowed.</summary>
internal sealed class Campaign(string folder, long inputs, int seconds)
{
    private const string Row = "{0,-12}{1,14:N0}{2,12:N0}{3,8}{4,8}{5,10}";

    private static readonly TimeSpan s_hang = TimeSpan.FromSeconds(10);
    private static readonly string[] s_instrumented = ["Trireme.Api", "Trireme.ApiServer", "Trireme.Cel", "Trireme.Component", "Trireme.Dns", "Trireme.Primitives", "YamlDotNet"];

    private readonly string _programs = Path.Combine(folder, "bin");

    /// <summary>Prints the table; false when something was found.</summary>
    public async Task<bool> RunAsync(string[] targets)
    {
        Instrument();
        Console.WriteLine(Row, "target", "inputs", "per second", "edges", "corpus", "findings");
        var (total, found) = (0L, 0);
        await Parallel.ForEachAsync(targets, async (target, _) =>
        {
            using var progress = new Progress(folder, target);
            progress.Reset();
            var clock = Stopwatch.StartNew();
            var findings = new Findings(folder, target);
            if (await WatchAsync(target, progress) is { } death)
            {
                findings.Add("death", progress.Input, death);
            }

            Console.WriteLine(Row, target, progress.Inputs, progress.Inputs / clock.Elapsed.TotalSeconds, progress.Edges, progress.Corpus, findings.Count);
            Interlocked.Add(ref total, progress.Inputs);
            Interlocked.Add(ref found, findings.Count);
        });
        Console.WriteLine(Row, "all", total, "", "", "", found);
        if (found > 0)
        {
            Console.WriteLine($"Inputs and what they did are in {Path.Combine(folder, "findings")}.");
        }

        return found == 0;
    }

    /// <summary>Copies this program, and has SharpFuzz make the product's code in the copy count the branches that it takes.</summary>
    private void Instrument()
    {
        foreach (var file in Directory.EnumerateFiles(AppContext.BaseDirectory, "*", SearchOption.AllDirectories))
        {
            var copy = Path.Combine(_programs, Path.GetRelativePath(AppContext.BaseDirectory, file));
            if (File.GetLastWriteTimeUtc(copy) == File.GetLastWriteTimeUtc(file))
            {
                continue;
            }

            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(file, copy, overwrite: true);
            if (s_instrumented.Any(name => Path.GetFileName(file) == name + ".dll"))
            {
                File.SetLastWriteTimeUtc(copy, DateTime.UnixEpoch);
                Fuzzer.Instrument(copy, type => !type.StartsWith("Trireme.Api.Models.", StringComparison.Ordinal) || type.Count(c => c == '.') == 3, Options.Value);
            }

            File.SetLastWriteTimeUtc(copy, File.GetLastWriteTimeUtc(file));
        }
    }

    /// <summary>How the worker died; null when it did its work to the end.</summary>
    private async Task<string?> WatchAsync(string target, Progress progress)
    {
        using var worker = Process.Start(new ProcessStartInfo(Path.Combine(_programs, "Trireme.Fuzz"), ["--worker", folder, target, $"{inputs}", $"{seconds}"])
        {
            RedirectStandardError = true,

            // In hexadecimal: 2 GiB, so that what has no bound ends in an exception and not in the machine's death, and 16 MiB. Hot code is optimized at once.
            Environment = { ["DOTNET_GCHeapHardLimit"] = "80000000", ["DOTNET_GCgen0size"] = "1000000", ["DOTNET_TC_CallCountingDelayMs"] = "0" },
        })!;
        var (said, ended) = (worker.StandardError.ReadToEndAsync(), worker.WaitForExitAsync());
        for (var seen = -1L; await Task.WhenAny(ended, Task.Delay(s_hang)) != ended; seen = progress.Inputs)
        {
            if (progress.Inputs == seen)
            {
                worker.Kill();
                await ended;
                return $"no end after {s_hang.TotalSeconds} s";
            }
        }

        return worker.ExitCode == 0 ? null : string.Join('\n', (await said).Split('\n').Take(60).Prepend($"exit code {worker.ExitCode}"));
    }
}
