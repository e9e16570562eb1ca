namespace Trireme.ApiServer.Cacher;

/// <summary>
/// Whose turn it is, of many watchers of a resource: what costs is each sending, not what is in it, so with many watchers the events of a few milliseconds go together.
/// An event after a quiet time goes to all at once.
/// </summary>
/// <remarks>
/// Turns come evenly, one watcher after the other, and never many at a time: else the writes that are watched would stand in line behind hundreds of sendings, again and
/// again, and the last watcher would wait for all the others. Thread-safe.
/// </remarks>
internal sealed class WatchPace(TimeProvider time, int processors)
{
    /// <summary>As long as there are no more than these, every event is sent alone.</summary>
    public const int FewWatchers = 100;

    // About half of what a processor can send: the rest is left to the writes that are watched. More shortens no delay, for these then wait.
    private const double TurnsPerProcessorSecond = 7_500;

    // Whatever the number of watchers, none waits longer. People and controllers do not notice this.
    private static readonly TimeSpan s_longest = TimeSpan.FromMilliseconds(100);

    private static readonly TimeSpan s_tick = TimeSpan.FromMilliseconds(1);

    private readonly Lock _lock = new(); // guards the next four
    private readonly Queue<TaskCompletionSource> _waiting = new();
    private double _turns; // that can be had now
    private long _countedAt = time.GetTimestamp();
    private bool _ticking;
    private int _watchers;

    /// <summary>One more watcher is sent to.</summary>
    public void Enter() => Interlocked.Increment(ref _watchers);

    /// <summary>A watcher has ended.</summary>
    public void Leave() => Interlocked.Decrement(ref _watchers);

    /// <summary>Completes when it is the caller's turn to send to its watcher all that has gathered for it.</summary>
    public Task WaitAsync()
    {
        if (Volatile.Read(ref _watchers) <= FewWatchers)
        {
            return Task.CompletedTask;
        }

        lock (_lock)
        {
            CountTurns();
            if (_waiting.Count == 0 && _turns >= 1)
            {
                _turns--;
                return Task.CompletedTask;
            }

            var turn = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _waiting.Enqueue(turn);
            if (!_ticking)
            {
                _ticking = true;
                _ = GiveTurnsAsync();
            }

            return turn.Task;
        }
    }

    private async Task GiveTurnsAsync()
    {
        while (true)
        {
            await Task.Delay(s_tick, time, CancellationToken.None);
            lock (_lock)
            {
                CountTurns();
                for (; _turns >= 1 && _waiting.TryDequeue(out var turn); _turns--)
                {
                    turn.SetResult();
                }

                if (_waiting.Count == 0)
                {
                    _ticking = false;
                    return;
                }
            }
        }
    }

    // One turn for each watcher can be saved up, for the event after a quiet time.
    private void CountTurns()
    {
        var now = time.GetTimestamp();
        var watchers = Volatile.Read(ref _watchers);
        var perSecond = Math.Max(TurnsPerProcessorSecond * processors, watchers / s_longest.TotalSeconds);
        _turns = Math.Min(_turns + (time.GetElapsedTime(_countedAt, now).TotalSeconds * perSecond), Math.Max(watchers, 1));
        _countedAt = now;
    }
}
