namespace Trireme.Primitives;

/// <summary>Lets polling loops share their wake-ups, which cost more CPU than most polls do.</summary>
public static class Polling
{
    private static readonly TimeSpan s_longestAligned = TimeSpan.FromSeconds(2);

    /// <summary>Set at the start of a process whose timers are real. Simulated time must stay reproducible.</summary>
    public static bool HasRealTimers { get; set; }

    /// <summary>Whether polls at this interval are aligned. Rare ones gain nothing by it.</summary>
    public static bool IsAligned(TimeSpan interval) =>
        HasRealTimers && interval.TotalMilliseconds >= 1 && interval <= s_longestAligned;

    /// <summary>Waits one interval on average. It may return early, so it is no timeout.</summary>
    public static Task NextAsync(TimeSpan interval, TimeProvider time, CancellationToken cancellationToken) =>
        Task.Delay(
            IsAligned(interval) ? UntilNext(interval, Environment.TickCount64) : interval,
            time,
            cancellationToken
        );

    /// <summary>Polls until cancelled, which throws.</summary>
    public static async Task EveryAsync(
        TimeSpan interval,
        TimeProvider time,
        Func<CancellationToken, Task> poll,
        CancellationToken cancellationToken
    )
    {
        var next = NextAsync(interval, time, cancellationToken);
        while (true)
        {
            await next;
            cancellationToken.ThrowIfCancellationRequested();

            // The wait runs beside the poll, so that a renewal that timed out is retried at once.
            next = NextAsync(interval, time, cancellationToken);
            await poll(cancellationToken);
        }
    }

    /// <summary>The time to the next multiple of the interval that is at least a quarter of it away.</summary>
    public static TimeSpan UntilNext(TimeSpan interval, long nowMilliseconds)
    {
        var remaining = interval - TimeSpan.FromMilliseconds(nowMilliseconds % (long)interval.TotalMilliseconds);
        return remaining < interval / 4 ? remaining + interval : remaining;
    }
}
