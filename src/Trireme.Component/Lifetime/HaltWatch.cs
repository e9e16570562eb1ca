using System.Globalization;
using Microsoft.Win32.SafeHandles;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Component.Lifetime;

/// <summary>
/// Knows when this process stood still (SIGSTOP, a frozen machine) and went on. What lies in its sockets then was sent by clients who may have given up long
/// ago and done something else meanwhile: a write among it, carried out now, would undo what they did.
/// </summary>
/// <remarks>
/// <para>
/// The watch beats; whoever asks for <see cref="Halts"/> compares the last beat with the clock, so that the very first read after a halt knows of it and need
/// not win a race against the next beat. Thread-safe.
/// </para>
/// <para>
/// A busy process or machine is none that stood still, and all clients at once coming anew would be the last it needs. So a thread of its own beats, which no
/// crowd in the thread pool delays. Where even that one is late, two things are no halt: the time for which it stood in line for a processor, as the kernel counts
/// it, and as in a long garbage collection the processors' time that the process used, had all of them worked for it.
/// </para>
/// <para>
/// A garbage collection in a starved process shows in neither: it suspends the thread, and uses little CPU. Its pause is therefore excused too, but only
/// briefly, because a real stop in the middle of a collection looks the same.
/// </para>
/// </remarks>
public sealed class HaltWatch : IDisposable
{
    private static readonly TimeSpan s_beat = TimeSpan.FromMilliseconds(500);

    /// <summary>A client that waits for less long is rare.</summary>
    private static readonly TimeSpan s_halt = TimeSpan.FromSeconds(2);

    // Together with the limit of a halt, this is the time after which API clients give up.
    private static readonly TimeSpan s_maxExcusedPause = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan s_recheck = TimeSpan.FromSeconds(1);

    [ThreadStatic]
    private static SafeFileHandle? s_schedulerStatistics;

    private readonly TimeProvider _time;
    private readonly Func<TimeSpan> _processorTime;
    private readonly Func<TimeSpan> _pauseTime;
    private readonly Thread? _thread;
    private readonly ITimer? _timer;
    private readonly Lock _lock = new(); // serializes the discovery of a halt
    private readonly object _bell = new(); // between the thread and those who ask; guards the next two
    private int _beats;
    private bool _ended;
    private long _lastBeat;
    private TimeSpan _lastProcessorTime;
    private TimeSpan _lastPauseTime;
    private int _halts;

    /// <summary>Watches from now on.</summary>
    public HaltWatch(TimeProvider time)
        : this(time, static () => Environment.CpuUsage.TotalTime, QueueTime, GC.GetTotalPauseDuration)
    {
    }

    /// <param name="time">The clock.</param>
    /// <param name="processorTime">What all threads of this process have used of all processors.</param>
    /// <param name="queueTime">For how long the thread that calls it has stood in line for a processor; null for a watch without a thread.</param>
    /// <param name="pauseTime">The total pause for garbage collections; null if a pause counts as a halt.</param>
    internal HaltWatch(TimeProvider time, Func<TimeSpan> processorTime, Func<TimeSpan>? queueTime, Func<TimeSpan>? pauseTime = null)
    {
        _time = time;
        _processorTime = processorTime;
        _ended = queueTime is null;
        _lastBeat = time.GetTimestamp();
        _lastProcessorTime = processorTime();
        _pauseTime = pauseTime ?? NoTime;
        _lastPauseTime = _pauseTime();

        // The thread keeps the system's time. A clock that goes by another has beats of its own.
        var needsTimer = queueTime is null || !Polling.HasRealTimers;
        _timer = !needsTimer ? null : time.CreateTimer(static watch => ((HaltWatch)watch!).Look(), this, s_beat, s_beat);
        if (queueTime is not null)
        {
            _thread = new Thread(() => Watch(queueTime)) { IsBackground = true, Name = "halt-watch" };
            _thread.Start();
        }
    }

    /// <summary>Raised once after each halt, by whoever discovers it: reader or watch.</summary>
    public event Action? Resumed;

    /// <summary>Halts so far. Who remembers the number and finds another later has been through a halt in between.</summary>
    public int Halts
    {
        get
        {
            CatchUp();
            return Volatile.Read(ref _halts);
        }
    }

    private bool IsLate => _time.GetElapsedTime(Volatile.Read(ref _lastBeat)) > s_halt;

    /// <summary>A watch that asks nothing but the clock, for one that is simulated: the machine's threads and processors have no part in that time.</summary>
    public static HaltWatch ByClockAlone(TimeProvider time) => new(time, NoTime, null);

    /// <summary>A watch for which a long garbage collection is a halt, for callers that must know when they observed nothing.</summary>
    public static HaltWatch CountingCollections(TimeProvider time) => new(time, static () => Environment.CpuUsage.TotalTime, QueueTime);

    public void Dispose()
    {
        _timer?.Dispose();
        lock (_bell)
        {
            _ended = true;
            Monitor.PulseAll(_bell);
        }
    }

    private static TimeSpan NoTime() => TimeSpan.Zero;

    // The second number of three, in nanoseconds: Documentation/scheduler/sched-stats.rst of the kernel.
    private static TimeSpan QueueTime()
    {
        return KernelFile.Text(s_schedulerStatistics ??= KernelFile.Open("/proc/thread-self/schedstat")).Split(' ') is [_, var nanoseconds, ..]
            ? TimeSpan.FromTicks(long.Parse(nanoseconds, CultureInfo.InvariantCulture) / TimeSpan.NanosecondsPerTick)
            : TimeSpan.Zero; // a kernel that does not count it
    }

    private void Watch(Func<TimeSpan> queueTime)
    {
        // A new thread has stood in no line yet. Asked now, it would leave out the time for which it waited to start.
        var queued = TimeSpan.Zero;
        var newlyQueued = () =>
        {
            var before = queued;
            queued = queueTime();
            return queued - before;
        };
        while (true)
        {
            lock (_bell)
            {
                if (!_ended)
                {
                    Monitor.Wait(_bell, s_beat);
                }

                if (_ended)
                {
                    return;
                }
            }

            Beat(newlyQueued);
            lock (_bell)
            {
                _beats++;
                Monitor.PulseAll(_bell);
            }
        }
    }

    private void Look()
    {
        CatchUp();
        Beat(NoTime);
    }

    // The thread is asked first: nobody else knows what has kept it.
    private void CatchUp()
    {
        while (IsLate)
        {
            if (Thread.CurrentThread == _thread || !WaitForBeat())
            {
                Beat(NoTime);
            }
        }
    }

    private bool WaitForBeat()
    {
        lock (_bell)
        {
            var before = _beats;
            Monitor.PulseAll(_bell);
            var waited = TimeSpan.Zero;
            while (!_ended && !HasBeaten() && waited < PeerConnection.ProcessTimeout)
            {
                waited += Monitor.Wait(_bell, s_recheck) ? TimeSpan.Zero : s_recheck;
            }

            return HasBeaten();

            // The thread counts its beat only after the handlers of a halt, which may be slow.
            bool HasBeaten() => _beats != before || !IsLate;
        }
    }

    private void Beat(Func<TimeSpan> newlyQueued)
    {
        bool halted;
        lock (_lock)
        {
            // A wait between reading the counters and the clock would be charged without its excuse.
            long began, now;
            TimeSpan used, paused, queued = TimeSpan.Zero;
            do
            {
                began = _time.GetTimestamp();
                (used, paused) = (_processorTime(), _pauseTime());
                queued += newlyQueued();
                now = _time.GetTimestamp();
            }
            while (_time.GetElapsedTime(began, now) > s_beat);

            var ran = (used - _lastProcessorTime) / Environment.ProcessorCount;
            var excusedPause = TimeSpan.FromTicks(Math.Min((paused - _lastPauseTime).Ticks, s_maxExcusedPause.Ticks));
            var waited = queued + excusedPause;
            halted = _time.GetElapsedTime(_lastBeat, now) - (ran > waited ? ran : waited) > s_halt;
            if (halted)
            {
                Volatile.Write(ref _halts, _halts + 1);
            }

            (_lastProcessorTime, _lastPauseTime) = (used, paused);
            Volatile.Write(ref _lastBeat, now);
        }

        if (halted)
        {
            Resumed?.Invoke();
        }
    }
}
