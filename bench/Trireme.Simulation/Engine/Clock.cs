namespace Trireme.Simulation.Engine;

/// <summary>The clocks of one process: they run up to 2 % fast or slow, and the one on the wall is some seconds off and may be set.</summary>
internal sealed class Clock(Process process) : TimeProvider
{
    private static readonly DateTimeOffset s_beginning = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly double _rate = 0.98 + (0.04 * process.World.Random.NextDouble());
    private readonly TimeSpan _uptime = process.World.Seconds(10, 100_000);

    /// <summary>How far the wall clock is ahead.</summary>
    public TimeSpan Skew { get; set; } = process.World.Seconds(-2, 2);

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override TimeZoneInfo LocalTimeZone => TimeZoneInfo.Utc;

    private TimeSpan Elapsed => process.World.Now * _rate;

    public override long GetTimestamp() => (_uptime + Elapsed).Ticks;

    public override DateTimeOffset GetUtcNow() => s_beginning + Skew + Elapsed;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new Alarm(process, _rate, () => callback(state));
        timer.Change(dueTime, period);
        return timer;
    }

    private sealed class Alarm(Process process, double rate, Action callback) : ITimer
    {
        // What was queued under another number is void.
        private int _setting;
        private Action? _callback = callback;

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            var setting = ++_setting;
            if (_callback is not null && dueTime != Timeout.InfiniteTimeSpan)
            {
                // Never early, and a little late.
                process.World.After((dueTime / rate) + process.World.Seconds(0.000001, 0.001), process, new Action(() => Ring(setting, period)));
            }

            return _callback is not null;
        }

        public void Dispose() => _callback = null;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }

        private void Ring(int setting, TimeSpan period)
        {
            if (setting != _setting)
            {
                return;
            }

            if (period > TimeSpan.Zero)
            {
                Change(period, period);
            }

            _callback?.Invoke();
        }
    }
}
