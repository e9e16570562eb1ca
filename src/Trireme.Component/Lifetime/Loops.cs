using System.Runtime.CompilerServices;
using Trireme.Primitives;

namespace Trireme.Component.Lifetime;

/// <summary>What runs for as long as a process does. Its loops are of no use without each other: half a server would look as if it were a whole one.</summary>
public static class Loops
{
    /// <summary>Runs loops until cancelled, or until one fails: then the others are stopped and the failure is the caller's.</summary>
    /// <exception cref="Exception">What a loop failed with. Being cancelled is no failure.</exception>
    public static async Task RunTogetherAsync(CancellationToken cancellationToken, params IEnumerable<Func<CancellationToken, Task>> loops)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        await Task.WhenAll([.. loops.Select(GuardAsync)]);

        async Task GuardAsync(Func<CancellationToken, Task> loop)
        {
            try
            {
                await loop(stop.Token);
            }
            catch (OperationCanceledException) when (stop.IsCancellationRequested)
            {
                // Stopping.
            }
            catch
            {
                await stop.CancelAsync();
                throw;
            }
        }
    }

    /// <summary>Does a round in each period until cancelled, the first after about one. Rounds never overlap: after one that takes longer the next begins at once.</summary>
    /// <exception cref="Exception">What a round failed with. Being cancelled is no failure.</exception>
    public static async Task EveryAsync(TimeSpan period, TimeProvider time, Func<CancellationToken, Task> round, CancellationToken cancellationToken, [CallerFilePath] string loop = "")
    {
        try
        {
            if (Polling.IsAligned(period))
            {
                await Polling.EveryAsync(period, time, round, cancellationToken, loop);
                return;
            }

            using var timer = new PeriodicTimer(period, time);
            while (await timer.WaitForNextTickAsync(cancellationToken))
            {
                await round(cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Stopping.
        }
    }
}
