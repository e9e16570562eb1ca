using Trireme.Chaos.Evidence;
using Trireme.Chaos.Faults;

namespace Trireme.Chaos.Matrix;

/// <summary>Holds a cell's fault until there is a verdict, and undoes it whatever happens.</summary>
internal static class CellTrial
{
    public static async Task<CellResult> RunAsync(
        Cell cell,
        Strike strike,
        Func<CellResult?> decide,
        TimeProvider time,
        CancellationToken stop
    )
    {
        CellResult? result = null;
        string? injectionError;
        string? undoError;
        try
        {
            injectionError = await Attempt.OfAsync(() => cell.InjectAsync(strike, stop));
            while (injectionError is null && !stop.IsCancellationRequested && (result = decide()) is null)
            {
                await Attempt.OfAsync(() => Task.Delay(TimeSpan.FromSeconds(1), time, stop));
            }
        }
        finally
        {
            undoError = await Attempt.OfAsync(strike.UndoAsync);
        }

        result ??= new CellResult(cell.Part, cell.Mode, cell.Description).Fail(
            stop.IsCancellationRequested ? CellResult.Interrupted : $"the fault did not take effect: {injectionError}"
        );
        result = result with { Machine = strike.Machines[0], Notes = [.. strike.Notes.Distinct()] };
        return undoError is null ? result : result.Fail($"holding or undoing the fault failed: {undoError}");
    }
}
