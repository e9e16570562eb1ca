using System.Diagnostics;

namespace Trireme.Simulation.Tests;

/// <summary>The runs that the tests look at. They are made by two processes only, for each takes seconds to compile the control plane.</summary>
public sealed class Simulations : IAsyncLifetime
{
    /// <summary>Every seed that has failed, as <c>SCENARIO SEED 1</c>. Workloads 89 showed that pods of a Job go with their node, which an invariant had overlooked.</summary>
    private static readonly string[] s_onceFailed = ["workloads 89 1", "disruptions 319 1", "disruptions 526 1"];

    /// <summary>Two seeds of each scenario, those that once failed, and the first seed again.</summary>
    public IReadOnlyList<Run> Plain { get; private set; } = [];

    /// <summary>The second seed of each scenario, then the planted bugs.</summary>
    public IReadOnlyList<Run> Other { get; private set; } = [];

    public async ValueTask InitializeAsync()
    {
        var plain = RunAsync(["all 1 2", .. s_onceFailed, "disruptions 3 48", "all 1 1"]);
        var other = RunAsync("all 2 1", "election+Unfenced 1 100", "caches+LostUpdate 1 100", "caches+WatchGap 1 100", "workloads+TwoSchedulers 1 100", "disruptions+NoLock 1 100", "disruptions+HiddenLag 1 100",
            "fencing+ForgottenPromise 1 100", "fencing+NoWatchdog 1 100", "fencing+CheckpointStart 1 100",
            "fencing+FastClock 1 100");
        await Task.WhenAll(plain, other);
        (Plain, Other) = (await plain, await other);
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    private static async Task<IReadOnlyList<Run>> RunAsync(params string[] orders)
    {
        var here = new DirectoryInfo(AppContext.BaseDirectory);
        var program = Path.Combine(here.Parent!.Parent!.FullName, "Trireme.Simulation", here.Name, "Trireme.Simulation");
        using var process = Process.Start(new ProcessStartInfo(program, orders.SelectMany(order => order.Split(' '))) { RedirectStandardOutput = true, RedirectStandardError = true })!;

        // Code that blocks its thread stops the simulation for good. Kill it before ./test kills us, or it would outlive the run.
        using var patience = new CancellationTokenSource(TimeSpan.FromMinutes(8));
        using var killing = patience.Token.Register(process.Kill);
        var said = await Task.WhenAll(process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
        await process.WaitForExitAsync();
        Assert.True(process.ExitCode is 0 or 1, $"The simulation ended with {process.ExitCode}: {said[0]}{said[1]}");

        // Further lines of an outcome are indented.
        return [.. said[0].Split('\n').Where(line => line is [not ' ', ..]).Select(line => line.Split(' ', 4)).Select(words => new Run(words[0], words[1], words[2], words[3]))];
    }
}

/// <summary>One line of <c>eng/simulate</c>.</summary>
public sealed record Run(string Scenario, string Seed, string Hash, string Outcome);
