using Trireme.Client;
using Trireme.Primitives;

namespace Trireme.Import.Restoring.Holding;

/// <summary>Repeats a step until nothing is left to wait for.</summary>
internal sealed class Waiter(TimeProvider time, TimeSpan timeout)
{
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(250);

    public Waiter AtMost(TimeSpan limit) => new(time, limit < timeout ? limit : timeout);

    /// <param name="step">Returns what it waits for, or null when it is done.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <exception cref="ConfigurationException">The time has run out.</exception>
    public async Task UntilAsync(Func<Task<Obstacle?>> step, CancellationToken cancellationToken)
    {
        if (await TryUntilAsync(step, cancellationToken) is { } obstacle)
        {
            throw new ConfigurationException($"{obstacle.Reason}. Fix that, and run this again");
        }
    }

    /// <summary>As <see cref="UntilAsync"/>, but returns what it was still waiting for.</summary>
    public async Task<Obstacle?> TryUntilAsync(Func<Task<Obstacle?>> step, CancellationToken cancellationToken)
    {
        var start = time.GetTimestamp();
        while (true)
        {
            Obstacle? obstacle;
            try
            {
                obstacle = await step();
            }
            catch (ApiException error) when (error.IsConflict || error.IsNotFound)
            {
                // An object is gone, or a new one has its name. The next look shows which.
                obstacle = new(error.Message);
            }

            if (obstacle is null || time.GetElapsedTime(start) > timeout)
            {
                return obstacle;
            }

            await Task.Delay(s_pollInterval, time, cancellationToken);
        }
    }
}
