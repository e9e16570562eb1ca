using System.Diagnostics;
using Trireme.Bench.Macro;

namespace Trireme.Bench.Compare;

/// <summary>Servers that run in a temporary directory, each with a log named after its role.</summary>
internal sealed class ProcessSet : IDisposable
{
    private static readonly TimeSpan s_startTimeout = TimeSpan.FromMinutes(2);

    private readonly List<(string Role, Process Process)> _running = [];

    public string Folder { get; } = Directory.CreateTempSubdirectory("trireme-compare-").FullName;

    public void Start(string role, string[] command)
    {
        var start = new ProcessStartInfo("sh", ["-c", "exec \"$@\" >> \"$0.log\" 2>&1", role, .. command])
        {
            WorkingDirectory = Folder,
        };
        _running.Add((role, Process.Start(start)!));
    }

    /// <summary>CPU time so far, by role.</summary>
    public Dictionary<string, TimeSpan> CpuTimes() =>
        _running.AggregateBy(p => p.Role, TimeSpan.Zero, (sum, p) => sum + p.Process.TotalProcessorTime).ToDictionary();

    /// <summary>The sum of a field of <c>smaps_rollup</c> over some roles, in MiB.</summary>
    public double Memory(IReadOnlyList<string> roles, string field) =>
        _running
            .Where(p => roles.Contains(p.Role))
            .Sum(p => ProcessMeasurements.ProportionalSetSize(p.Process.Id, field) / 1024.0);

    public async Task AwaitAsync(string what, Func<Task<bool>> condition, CancellationToken cancellationToken)
    {
        var elapsed = Stopwatch.StartNew();
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
        while (!await condition())
        {
            CheckAlive();
            if (elapsed.Elapsed > s_startTimeout)
            {
                throw new BenchException($"timed out waiting for {what}");
            }

            await timer.WaitForNextTickAsync(cancellationToken);
        }
    }

    public void CheckAlive()
    {
        if (_running.Find(p => p.Process.HasExited) is { Role: { } role })
        {
            var log = File.ReadLines(Path.Combine(Folder, $"{role}.log")).TakeLast(5);
            throw new BenchException($"{role} exited:\n{string.Join('\n', log)}");
        }
    }

    public void Dispose()
    {
        foreach (var (_, process) in _running)
        {
            process.Kill();
            process.WaitForExit();
            process.Dispose();
        }

        Directory.Delete(Folder, recursive: true);
    }
}
