using System.Runtime.CompilerServices;
using System.Threading.Channels;

namespace Trireme.Primitives;

/// <summary>A queue of keys to work on, each at most once in the queue and at most with one worker at a time.</summary>
/// <remarks>
/// A key added while it waits is the same entry; a key added while it is being worked on is handed out again after
/// <see cref="Done"/>. So an event is never lost and never worked on twice at once. Thread-safe.
/// </remarks>
public sealed class WorkQueue<T> : IDisposable
    where T : notnull
{
    // The first list puts every object into many queues, once.
    private const int KeptCapacity = 1024;

    // Timers take 49 days at most; keys may wait for years.
    private static readonly TimeSpan s_longestTimer = TimeSpan.FromDays(30);

    private static readonly TimeSpan s_leap = TimeSpan.FromSeconds(1);

    private readonly TimeProvider _time;
    private readonly TimeSpan _baseDelay;
    private readonly TimeSpan _maxDelay;

    // Guards all that follows. Times are timestamps, not clock times: a clock that jumps must not hold work back.
    private readonly Lock _lock = new();
    private readonly HashSet<T> _dirty;
    private readonly HashSet<T> _processing;
    private readonly Dictionary<T, int> _failures;
    private readonly Dictionary<T, long> _delayed;
    private readonly PriorityQueue<T, long> _waiting = new();
    private readonly ITimer _timer;
    private long? _wakeAt;
    private bool _shutDown;

    private readonly Channel<(T Key, long Since)> _ready = Channel.CreateUnbounded<(T, long)>();

    /// <param name="time">Clock of the delays.</param>
    /// <param name="baseDelay">Pause after the first failure of a key, doubled with each; 5 ms when null, as upstream.</param>
    /// <param name="maxDelay">Longest pause; 30 s when null, so that a long outage does not hold work back for minutes when it ends.</param>
    /// <param name="comparer">Equality of keys.</param>
    public WorkQueue(TimeProvider time, TimeSpan? baseDelay = null, TimeSpan? maxDelay = null, IEqualityComparer<T>? comparer = null)
    {
        _time = time;
        _baseDelay = baseDelay ?? TimeSpan.FromMilliseconds(5);
        _maxDelay = maxDelay ?? TimeSpan.FromSeconds(30);
        _dirty = new HashSet<T>(comparer);
        _processing = new HashSet<T>(comparer);
        _failures = new Dictionary<T, int>(comparer);
        _delayed = new Dictionary<T, long>(comparer);
        _timer = time.CreateTimer(static state => ((WorkQueue<T>)state!).Release(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Keys that wait for a worker; those that wait for their time do not count.</summary>
    public int Count => _ready.Reader.Count;

    /// <summary>Keys that were added since the queue was made, each once for as long as it waited.</summary>
    public long Added { get; private set; }

    /// <summary>Told how long a key has waited for a worker.</summary>
    public Action<TimeSpan>? Waited { get; set; }

    /// <summary>How often a key was added again because its work had failed.</summary>
    public long Retried { get; private set; }

    /// <summary>Asks for work on a key as soon as there is a worker.</summary>
    public void Add(T key)
    {
        lock (_lock)
        {
            AddLocked(key);
        }
    }

    /// <summary>Adds a key after a while; of several such wishes for one key the earliest counts.</summary>
    public void AddAfter(T key, TimeSpan delay) => AddAfter(key, delay, _time.GetTimestamp());

    /// <summary>The same, for a while that began at a timestamp of the queue's clock: what has passed since, or passes during the call, is not waited for again.</summary>
    public void AddAfter(T key, TimeSpan delay, long since)
    {
        lock (_lock)
        {
            if (delay <= _time.GetElapsedTime(since))
            {
                AddLocked(key);
                return;
            }

            var due = since + (long)(delay.TotalSeconds * _time.TimestampFrequency);
            if (_shutDown || (_delayed.TryGetValue(key, out var earlier) && earlier <= due))
            {
                return;
            }

            _delayed[key] = due;
            _waiting.Enqueue(key, due);
            ArmLocked();
        }
    }

    /// <summary>Adds a key after a pause that grows with each failure since the last <see cref="Forget"/>.</summary>
    public void AddRateLimited(T key)
    {
        TimeSpan delay;
        lock (_lock)
        {
            var failures = _failures.GetValueOrDefault(key);
            _failures[key] = failures + 1;
            Retried++;
            delay = Backoff.Exponential(_baseDelay, _maxDelay, failures);
        }

        AddAfter(key, delay);
    }

    /// <summary>The key's work succeeded (or is given up): its next failure is the first one again.</summary>
    public void Forget(T key)
    {
        lock (_lock)
        {
            _failures.Remove(key);
        }
    }

    /// <summary>The next key, which belongs to the caller until <see cref="Done"/>. Any number of workers may wait.</summary>
    /// <exception cref="ChannelClosedException">The queue was shut down and is empty.</exception>
    public async ValueTask<T> GetAsync(CancellationToken cancellationToken)
    {
        var (key, since) = await _ready.Reader.ReadAsync(cancellationToken);
        Waited?.Invoke(_time.GetElapsedTime(since));
        lock (_lock)
        {
            _processing.Add(key);
            _dirty.Remove(key);
            if (_dirty is { Count: 0, Capacity: > KeptCapacity })
            {
                _dirty.TrimExcess();
            }
        }

        return key;
    }

    /// <summary>Is one worker: takes key after key until cancelled, or until the queue is shut down and empty.</summary>
    /// <param name="work">Has the key to itself while it runs, and says by <see cref="Forget"/> or <see cref="AddRateLimited"/> how it went. What it throws ends the worker.</param>
    /// <param name="cancellationToken">Ends the worker, which is no failure.</param>
    /// <param name="loop">Its name for <see cref="LoopWatch"/>.</param>
    public async Task WorkAsync(Func<T, CancellationToken, Task> work, CancellationToken cancellationToken, [CallerFilePath] string loop = "")
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            T key;
            try
            {
                key = await GetAsync(cancellationToken);
            }
            catch (Exception e) when (e is OperationCanceledException or ChannelClosedException)
            {
                return;
            }

            try
            {
                using var round = LoopWatch.Begin(loop);
                await work(key, cancellationToken);
            }
            catch (Exception) when (cancellationToken.IsCancellationRequested)
            {
                // Also a request that has failed by itself in that moment: work that would try again does not catch it any more.
                return;
            }
            finally
            {
                Done(key);
            }
        }
    }

    /// <summary>The caller is finished with the key, well or not. What was added meanwhile becomes ready.</summary>
    public void Done(T key)
    {
        lock (_lock)
        {
            if (_processing.Remove(key) && _dirty.Contains(key))
            {
                _ready.Writer.TryWrite((key, _time.GetTimestamp()));
            }
        }
    }

    /// <summary>Takes no more keys; those that wait are still handed out.</summary>
    public void ShutDown()
    {
        lock (_lock)
        {
            _shutDown = true;
            _ready.Writer.TryComplete();
        }
    }

    /// <summary>Forgets everything, for a worker group that starts over.</summary>
    public void Dispose()
    {
        ShutDown();
        _timer.Dispose();
    }

    private void AddLocked(T key)
    {
        if (_shutDown || !_dirty.Add(key))
        {
            return;
        }

        Added++;
        if (_processing.Contains(key))
        {
            return;
        }

        _ready.Writer.TryWrite((key, _time.GetTimestamp()));
    }

    private void Release()
    {
        lock (_lock)
        {
            var now = _time.GetTimestamp();
            while (_waiting.TryPeek(out var key, out var due) && due <= now)
            {
                _waiting.Dequeue();
                // An entry that was overtaken by an earlier wish is stale: its key has left _delayed or has another time there.
                if (_delayed.TryGetValue(key, out var wanted) && wanted == due)
                {
                    _delayed.Remove(key);
                    AddLocked(key);
                }
            }

            _wakeAt = null;
            ArmLocked();
        }
    }

    private void ArmLocked()
    {
        if (_shutDown || !_waiting.TryPeek(out _, out var due) || (_wakeAt is { } armed && armed <= due))
        {
            return;
        }

        _wakeAt = due;
        long now;
        do
        {
            now = _time.GetTimestamp();
            // Timers count in milliseconds: rounding down would wake too early, and again.
            var delay = due <= now ? TimeSpan.Zero : TimeSpan.FromMilliseconds(Math.Ceiling(_time.GetElapsedTime(now, due).TotalMilliseconds));
            _timer.Change(delay < s_longestTimer ? delay : s_longestTimer, Timeout.InfiniteTimeSpan);
        }
        while (_time.GetElapsedTime(now) > s_leap); // a timer takes no moment but a span, which a leap of the clock in between has made too long
    }
}
