using System.Diagnostics;
using Trireme.Lab;
using Trireme.Primitives;

namespace Trireme.Bench;

/// <summary>Polls for conditions.</summary>
internal static class Wait
{
    // Longer than Kubernetes' default eviction, so that a baseline gets a figure.
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(360);

    /// <summary>The seconds on the stopwatch when the condition first held; infinity after the timeout.</summary>
    public static async Task<double> TimeAsync(
        Stopwatch stopwatch,
        Func<Task<bool>> condition,
        CancellationToken cancellationToken
    )
    {
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(250));
        while (stopwatch.Elapsed < s_timeout)
        {
            try
            {
                if (await condition())
                {
                    return stopwatch.Elapsed.TotalSeconds;
                }
            }
            catch (ExpectedException)
            {
                // The API is unavailable for a moment after some faults.
            }

            await timer.WaitForNextTickAsync(cancellationToken);
        }

        return double.PositiveInfinity;
    }

    public static async Task UntilAsync(
        string description,
        Func<Task<bool>> condition,
        CancellationToken cancellationToken
    )
    {
        if (!double.IsFinite(await TimeAsync(Stopwatch.StartNew(), condition, cancellationToken)))
        {
            throw new LabException($"timed out waiting until {description}");
        }
    }
}
