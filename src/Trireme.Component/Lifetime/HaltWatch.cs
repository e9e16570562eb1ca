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
/// </remarks>
public sealed class HaltWatch : IDisposable
{
    private static readonly TimeSpan s_beat = TimeSpan.FromMilliseconds(500);

    /// <summary>A client that waits for less long is rare.</summary>
    private static readonly TimeSpan s_halt = TimeSpan.FromSeconds(2);

    /// <summary>The thread answers at once, or the machine is so busy that nobody can wait for it.</summary>
    private static readonly TimeSpan s_answer = TimeSpan.FromSeconds(1);

    [ThreadStatic]
    private static SafeFileHandle? s_schedulerStatistics;

    private readonly TimeProvider _time;
    private readonly Func<TimeSpan> _processorTime;
    private readonly ITimer? _timer;
    private readonly Lock _lock = new(); // serializes the discovery of a halt
    private readonly object _bell = new(); // between the thread and those who ask; guards the next two
    private int _beats;
    private bool _ended;
    private long _lastBeat;
    private TimeSpan _lastProcessorTime;
    private int _halts;

    /// <summary>Watches from now on.</summary>
    public HaltWatch(TimeProvider time)
        : this(time, static () => Environment.CpuUsage.TotalTime, QueueTime)
    {
    }

    /// <param name="time">The clock.</param>
    /// <param name="processorTime">What all threads of this process have used of all processors.</param>
    /// <param name="queueTime">For how long the thread that calls it has stood in line for a processor; null for a watch without a thread.</param>
    internal HaltWatch(TimeProvider time, Func<TimeSpan> processorTime, Func<TimeSpan>? queueTime)
    {
        _time = time;
        _processorTime = processorTime;
        _ended = queueTime is null;
        _lastBeat = time.GetTimestamp();
        _lastProcessorTime = processorTime();

        // The thread keeps the system's time. A clock that goes by another has beats of its own.
        var needsTimer = queueTime is null || !Polling.HasRealTimers;
        _timer = !needsTimer ? null : time.CreateTimer(static watch => ((HaltWatch)watch!).Look(), this, s_beat, s_beat);
        if (queueTime is not null)
        {
            new Thread(() => Watch(queueTime)) { IsBackground = true, Name = "halt-watch" }.Start();
        }
    }

    /// <summary>Raised once after each halt, by whoever discovers it: reader or watch.</summary>
    public event Action? Resumed;

    /// <summary>Halts so far. Who remembers the number and finds another later has been through a halt in between.</summary>
    public int Halts
    {
        get
        {
            if (IsLate)
            {
                Look();
            }

            return Volatile.Read(ref _halts);
        }
    }

    private bool IsLate => _time.GetElapsedTime(Volatile.Read(ref _lastBeat)) > s_halt;

    /// <summary>A watch that asks nothing but the clock, for one that is simulated: the machine's threads and processors have no part in that time.</summary>
    public static HaltWatch ByClockAlone(TimeProvider time) => new(time, static () => TimeSpan.Zero, null);

    public void Dispose()
    {
        _timer?.Dispose();
        lock (_bell)
        {
            _ended = true;
            Monitor.PulseAll(_bell);
        }
    }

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

            var now = queueTime();
            Beat(now - queued);
            queued = now;
            lock (_bell)
            {
                _beats++;
                Monitor.PulseAll(_bell);
            }
        }
    }

    private void Look()
    {
        if (IsLate)
        {
            // The thread is asked first: nobody else knows what has kept it.
            lock (_bell)
            {
                var before = _beats;
                Monitor.PulseAll(_bell);
                while (!_ended && _beats == before && Monitor.Wait(_bell, s_answer))
                {
                    // Somebody else rang.
                }
            }
        }

        Beat(TimeSpan.Zero);
    }

    private void Beat(TimeSpan queued)
    {
        bool halted;
        lock (_lock)
        {
            var now = _time.GetTimestamp();
            var used = _processorTime();
            var ran = (used - _lastProcessorTime) / Environment.ProcessorCount;
            halted = _time.GetElapsedTime(_lastBeat, now) - (ran > queued ? ran : queued) > s_halt;
            if (halted)
            {
                Volatile.Write(ref _halts, _halts + 1);
            }

            _lastProcessorTime = used;
            Volatile.Write(ref _lastBeat, now);
        }

        if (halted)
        {
            Resumed?.Invoke();
        }
    }
}
