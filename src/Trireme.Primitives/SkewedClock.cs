namespace Trireme.Primitives;

/// <summary>How a machine's clocks differ from the true ones; by default not at all.</summary>
/// <param name="Since">When this began to hold, on the true monotonic clock, which all processes of a host share.</param>
/// <param name="Calendar">How far the calendar was ahead then.</param>
/// <param name="Monotonic">How far the monotonic clock was ahead then.</param>
/// <param name="Drift">Seconds that both gain in each second since; above -1.</param>
public readonly record struct ClockSkew(TimeSpan Since, TimeSpan Calendar, TimeSpan Monotonic, double Drift)
{
    /// <summary>The same clocks, said of the present.</summary>
    /// <param name="time">The true clock.</param>
    public ClockSkew Now(TimeProvider time)
    {
        var now = time.GetElapsedTime(0);
        var gained = (now - Since) * Drift;
        return new(now, Calendar + gained, Monotonic + gained, Drift);
    }
}

/// <summary>The clock of a lab's machine: as wrong as its <see cref="Switchboard"/> says. The monotonic one never goes back.</summary>
/// <remarks>A timer's first wait goes by the drift at the time when it was made; its period and later changes go by the true clock.</remarks>
/// <param name="board">The machine's.</param>
/// <param name="time">The true clock.</param>
public sealed class SkewedClock(Switchboard board, TimeProvider time) : TimeProvider
{
    // A slow clock must not stretch a wait beyond the 49 days that timers take.
    private static readonly TimeSpan s_longestScaled = TimeSpan.FromDays(1);

    private readonly Lock _lock = new();
    private long _latest;

    public override long TimestampFrequency => time.TimestampFrequency;

    public override DateTimeOffset GetUtcNow() => time.GetUtcNow() + board.Skew.Now(time).Calendar;

    public override long GetTimestamp()
    {
        var skew = board.Skew;
        if (skew.Drift == 0 && skew.Monotonic == TimeSpan.Zero)
        {
            return time.GetTimestamp();
        }

        // A new drift is in force a little later than it says, and meanwhile the old one has gone on.
        lock (_lock)
        {
            return _latest = Math.Max(_latest, time.GetTimestamp() + (long)(skew.Now(time).Monotonic.TotalSeconds * TimestampFrequency));
        }
    }

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        time.CreateTimer(callback, state, dueTime > TimeSpan.Zero && dueTime < s_longestScaled ? dueTime / (1 + board.Skew.Drift) : dueTime, period);
}
