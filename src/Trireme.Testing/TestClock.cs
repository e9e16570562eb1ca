namespace Trireme.Testing;

/// <summary>The clock of a <see cref="TestCluster"/>: it goes as the real one does, and leaps when it is told to. Thread-safe.</summary>
/// <remarks>
/// Give it to the code under test too. Unlike a clock that stands still, it keeps no retry and no poll waiting for the test.
/// A leap shortens the waits that have begun, and no later ones.
/// </remarks>
public sealed class TestClock : TimeProvider
{
    private readonly Lock _lock = new();
    private readonly HashSet<Alarm> _set = [];
    private long _ahead;

    internal TestClock(TimeSpan ahead) => _ahead = ahead.Ticks;

    /// <summary>Its dates with the real patience: a leap must not time out the requests that are under way.</summary>
    internal TimeProvider Calendar => field ??= new Dates(this);

    internal TimeSpan Ahead => TimeSpan.FromTicks(Volatile.Read(ref _ahead));

    /// <inheritdoc/>
    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    /// <inheritdoc/>
    public override DateTimeOffset GetUtcNow() => System.GetUtcNow() + Ahead;

    /// <inheritdoc/>
    public override long GetTimestamp() => (System.GetElapsedTime(0) + Ahead).Ticks;

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var alarm = new Alarm(this, callback, state);
        alarm.Change(dueTime, period);
        return alarm;
    }

    /// <summary>Leaps ahead. Timers that are due by then fire soon after, on the thread pool; a periodic one once, however many periods were left out.</summary>
    /// <param name="by">How far.</param>
    /// <exception cref="ArgumentOutOfRangeException">It is negative.</exception>
    public void Advance(TimeSpan by)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(by, TimeSpan.Zero);
        lock (_lock)
        {
            Volatile.Write(ref _ahead, _ahead + by.Ticks);
            foreach (var alarm in _set)
            {
                alarm.Wind();
            }
        }
    }

    private sealed class Dates(TestClock clock) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => clock.GetUtcNow();
    }

    private sealed class Alarm : ITimer
    {
        private readonly TestClock _clock;
        private readonly ITimer _real;
        private TimeSpan _period;
        private long _due;
        private bool _isDisposed;

        public Alarm(TestClock clock, TimerCallback callback, object? state)
        {
            _clock = clock;
            _real = System.CreateTimer(
                _ =>
                {
                    if (Rings())
                    {
                        callback(state);
                    }
                },
                null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            lock (_clock._lock)
            {
                if (_isDisposed || dueTime == Timeout.InfiniteTimeSpan)
                {
                    _clock._set.Remove(this);
                    return !_isDisposed;
                }

                (_due, _period) = (_clock.GetTimestamp() + dueTime.Ticks, period);
                _real.Change(dueTime, Timeout.InfiniteTimeSpan);
                _clock._set.Add(this);
                return true;
            }
        }

        // Real timers count whole milliseconds, and would ring early for less.
        public void Wind() => _real.Change(TimeSpan.FromMilliseconds(Math.Ceiling(Math.Max(_due - _clock.GetTimestamp(), 0) / (double)TimeSpan.TicksPerMillisecond)), Timeout.InfiniteTimeSpan);

        public void Dispose()
        {
            lock (_clock._lock)
            {
                _isDisposed = true;
                _clock._set.Remove(this);
                _real.Dispose();
            }
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }

        private bool Rings()
        {
            lock (_clock._lock)
            {
                if (!_clock._set.Contains(this))
                {
                    return false;
                }

                if (_clock.GetTimestamp() < _due)
                {
                    Wind();
                    return false;
                }

                return Change(_period > TimeSpan.Zero ? _period : Timeout.InfiniteTimeSpan, _period);
            }
        }
    }
}
