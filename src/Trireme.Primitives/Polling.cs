using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace Trireme.Primitives;

/// <summary>Lets polling loops share their wake-ups, which cost more CPU than most polls do.</summary>
public static class Polling
{
    /// <summary>The period that all polls of a process share. Only failure detection may need a shorter one.</summary>
    public static TimeSpan Tick { get; } = TimeSpan.FromSeconds(1);

    /// <summary>Set at the start of a process whose timers are real. Simulated time must stay reproducible.</summary>
    public static bool HasRealTimers { get; set; }

    /// <summary>Whether polls at this interval are aligned.</summary>
    public static bool IsAligned(TimeSpan interval) => HasRealTimers && interval.TotalMilliseconds >= 1;

    /// <summary>About one interval, ending on a tick. It may be up to one tick shorter, so it is no timeout.</summary>
    public static TimeSpan Align(TimeSpan interval) =>
        IsAligned(interval) ? UntilNext(interval, (long)Stopwatch.GetElapsedTime(0).TotalMilliseconds) : interval;

    /// <summary>Waits one interval on average. It may return early, so it is no timeout.</summary>
    public static Task NextAsync(TimeSpan interval, TimeProvider time, CancellationToken cancellationToken) =>
        Task.Delay(Align(interval), time, cancellationToken);

    /// <summary>
    /// The pause of a command that has waited so long for something to start. It grows with the wait, because on a
    /// slow machine the polls compete with what they wait for.
    /// </summary>
    public static TimeSpan PauseAfter(TimeSpan waited) =>
        TimeSpan.FromMilliseconds(Math.Clamp(waited.TotalMilliseconds / 10, 50, 500));

    /// <summary>Polls until cancelled, which throws.</summary>
    public static async Task EveryAsync(
        TimeSpan interval,
        TimeProvider time,
        Func<CancellationToken, Task> poll,
        CancellationToken cancellationToken,
        [CallerFilePath] string loop = ""
    )
    {
        var next = NextAsync(interval, time, cancellationToken);
        while (true)
        {
            await next;
            cancellationToken.ThrowIfCancellationRequested();

            // The wait runs beside the poll, so that a renewal that timed out is retried at once.
            next = NextAsync(interval, time, cancellationToken);
            using var round = LoopWatch.Begin(loop);
            await poll(cancellationToken);
        }
    }

    /// <summary>
    /// The time to the next multiple of a short interval that is at least a quarter of it away, or to the tick that is
    /// nearest to the end of a long one.
    /// </summary>
    public static TimeSpan UntilNext(TimeSpan interval, long nowMilliseconds)
    {
        if (interval > 2 * Tick)
        {
            var tick = (long)Tick.TotalMilliseconds;
            var end = nowMilliseconds + (long)interval.TotalMilliseconds + (tick / 2);
            return TimeSpan.FromMilliseconds(end - (end % tick) - nowMilliseconds);
        }

        var remaining = interval - TimeSpan.FromMilliseconds(nowMilliseconds % (long)interval.TotalMilliseconds);
        return remaining < interval / 4 ? remaining + interval : remaining;
    }
}
