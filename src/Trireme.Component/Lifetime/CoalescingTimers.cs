using System.Diagnostics;
using Microsoft.Win32.SafeHandles;
using Trireme.Primitives;

namespace Trireme.Component.Lifetime;

/// <summary>The system's clock, with timers that wake the process only when one of them is due.</summary>
/// <remarks>
/// .NET's timers wake a thread whenever an earlier one is set, and two more at the due time of one that was cancelled.
/// At rest nearly all timers are timeouts that get cancelled. These move one timerfd(2) instead. Longer ones fire up to
/// 10 ms late, so that those of one tick share a wake-up.
/// </remarks>
public sealed class CoalescingTimers : TimeProvider
{
    private const int Monotonic = 1;
    private const int CloseOnExec = 0x80000;
    private const int Absolute = 1;
    private const long NanosecondsPerSecond = 1_000_000_000;
    private const long Grid = 10_000_000;
    private const long Unset = 0;

    private static readonly TimeSpan s_shortestRounded = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_longest = TimeSpan.FromMilliseconds(uint.MaxValue - 1);

    private readonly SafeFileHandle _alarm;
    private readonly Lock _lock = new();
    private readonly SortedSet<Timer> _timers = new(
        Comparer<Timer>.Create((a, b) => (a.Due, a.Sequence).CompareTo((b.Due, b.Sequence)))
    );
    private long _armedFor = Unset;
    private long _sequence;

    private CoalescingTimers(SafeFileHandle alarm) => _alarm = alarm;

    /// <summary>How often its thread has woken.</summary>
    internal long Wakeups { get; private set; }

    /// <summary>Starts a thread that lasts as long as the process. Falls back to .NET's timers without timerfd.</summary>
    public static TimeProvider Start()
    {
        var hasKernelClock = OperatingSystem.IsLinux() && Stopwatch.Frequency == NanosecondsPerSecond;
        if (!hasKernelClock || Libc.CreateAlarm(Monotonic, CloseOnExec) is not (>= 0 and var descriptor))
        {
            return System;
        }

        var timers = new CoalescingTimers(new SafeFileHandle(descriptor, ownsHandle: true));
        new Thread(timers.Run) { IsBackground = true, Name = "timers" }.UnsafeStart();
        return timers;
    }

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new Timer(this, callback, state);
        timer.Change(dueTime, period);
        return timer;
    }

    private static void Validate(TimeSpan span)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan((long)span.TotalMilliseconds, Timeout.Infinite);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(span, s_longest);
    }

    private static bool IsInfinite(TimeSpan span) => (long)span.TotalMilliseconds == Timeout.Infinite;

    private void Run()
    {
        List<Timer> due = [];
        while (true)
        {
            // An interrupted read finds nothing due, and comes back.
            _ = Libc.Read(_alarm, out _, sizeof(long));
            lock (_lock)
            {
                Wakeups++;
                var now = Stopwatch.GetTimestamp();
                while (_timers.Min is { } first && first.Due <= now)
                {
                    var hasMissedPeriod = GetElapsedTime(first.Requested, now) >= first.Period;
                    Schedule(first, first.Period, start: hasMissedPeriod ? now : first.Requested);
                    due.Add(first);
                }

                Arm();
            }

            // Callbacks run their continuations, which may block. Each is therefore a work item of its own.
            due.ForEach(timer => ThreadPool.UnsafeQueueUserWorkItem(timer, preferLocal: false));
            due.Clear();
        }
    }

    private void Schedule(Timer timer, TimeSpan delay, long start)
    {
        if (timer.Due != Unset)
        {
            _timers.Remove(timer);
            timer.Due = Unset;
        }

        if (!IsInfinite(delay))
        {
            timer.Requested = start + (delay.Ticks * TimeSpan.NanosecondsPerTick);
            timer.Due = delay < s_shortestRounded ? timer.Requested : ((timer.Requested / Grid) + 1) * Grid;
            timer.Sequence = _sequence++;
            _timers.Add(timer);
        }
    }

    private void Arm()
    {
        var due = _timers.Min?.Due ?? Unset;
        if (due != _armedFor)
        {
            _armedFor = due;
            _ = Libc.SetAlarm(_alarm, Absolute, [0, 0, due / NanosecondsPerSecond, due % NanosecondsPerSecond], 0);
        }
    }

    private sealed class Timer(CoalescingTimers owner, TimerCallback callback, object? state)
        : ITimer,
            IThreadPoolWorkItem
    {
        private readonly ExecutionContext? _context = ExecutionContext.Capture();
        private volatile bool _isDisposed;

        /// <summary>The due time before rounding. Periods count from it, so that they do not drift.</summary>
        public long Requested { get; set; }

        public long Due { get; set; }

        public long Sequence { get; set; }

        public TimeSpan Period { get; private set; }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            Validate(dueTime);
            Validate(period);
            lock (owner._lock)
            {
                Period = period.TotalMilliseconds >= 1 ? period : Timeout.InfiniteTimeSpan;
                owner.Schedule(this, _isDisposed ? Timeout.InfiniteTimeSpan : dueTime, Stopwatch.GetTimestamp());
                owner.Arm();
                return !_isDisposed;
            }
        }

        public void Execute()
        {
            if (_context is null)
            {
                Fire();
            }
            else
            {
                ExecutionContext.Run(_context, static timer => ((Timer)timer!).Fire(), this);
            }
        }

        public void Dispose()
        {
            _isDisposed = true;
            Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }

        private void Fire()
        {
            if (!_isDisposed)
            {
                callback(state);
            }
        }
    }
}
