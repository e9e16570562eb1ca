using Trireme.Primitives;

namespace Trireme.Cluster.Diagnostics;

/// <summary>Collects files concurrently. Each either arrives in time or is listed as missing.</summary>
internal sealed class ReportBuilder(TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
{
    private readonly List<(string Name, Task<string> Text)> _parts = [];

    /// <summary>Starts to collect a file. One without content is left out.</summary>
    public void Add(string name, Func<CancellationToken, Task<string>> collect) =>
        _parts.Add((name, Deadline.RunAsync(timeout, time, stop => Detach(collect, stop), cancellationToken)));

    public void Add(string name, Func<string> collect) => Add(name, _ => Task.FromResult(collect()));

    public async Task<MachineReport> FinishAsync()
    {
        var report = new MachineReport([], []);
        foreach (var (name, part) in _parts)
        {
            try
            {
                if (await part is { Length: > 0 } text)
                {
                    report.Files[name] = text;
                }
            }
            catch (Exception error) when (error is not OperationCanceledException)
            {
                // A bundle is wanted when things are broken, so even a bug costs only one file.
                report.Missing[name] = ExpectedFailure.Is(error) ? error.Message : $"internal error: {error}";
            }
        }

        return report;
    }

    // A read from a dead disk ignores cancellation.
    private static Task<string> Detach(Func<CancellationToken, Task<string>> collect, CancellationToken stop) =>
        Task.Run(() => collect(stop), stop).WaitAsync(stop);
}
