namespace Trireme.Chaos.Evidence;

/// <summary>The one clock of a run: whatever is recorded is dated by it, so that "before" means the same for all clients. It never jumps.</summary>
/// <param name="time">Source of the ticks, and of timers.</param>
public sealed class RunClock(TimeProvider time)
{
    private readonly long _start = time.GetTimestamp();

    /// <summary>For timers and delays.</summary>
    public TimeProvider Time => time;

    /// <summary>When the run began, by the calendar.</summary>
    public DateTimeOffset Began { get; } = time.GetUtcNow();

    /// <summary>Seconds since the run began.</summary>
    public double Now => time.GetElapsedTime(_start).TotalSeconds;
}
