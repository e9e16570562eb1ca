namespace Trireme.Kubelet;

/// <summary>Places for a few pieces of work at the same time, so that no tenant's crowd, and nothing that hangs, keeps a node from starting pods.</summary>
/// <remarks>
/// Work that has had its place for a turn gives it to the next and goes on beside it: large images take as long as they take, and what never ends
/// costs no place. Of those that wait the highest priority comes first, then the namespace that has the least under way, then who has waited longest.
/// Priority stops counting after six turns, so that important pods cannot keep others waiting for ever. Thread-safe.
/// </remarks>
internal sealed class FairPlaces(int places, TimeSpan turn, TimeProvider time)
{
    private const int TurnsUntilOverdue = 6;

    private readonly TimeSpan _turn = turn;

    // Guards all that follows.
    private readonly Lock _lock = new();
    private readonly Dictionary<string, int> _underWay = new(StringComparer.Ordinal);
    private readonly List<Waiter> _waiting = [];
    private readonly TimeProvider _time = time;
    private int _free = places;

    /// <summary>Waits for a place.</summary>
    /// <returns>To be disposed when the work has ended.</returns>
    public async Task<IDisposable> TakeAsync(string @namespace, int priority, CancellationToken cancellationToken)
    {
        var waiter = new Waiter(@namespace, priority, _time.GetTimestamp(), new TaskCompletionSource<IDisposable>(TaskCreationOptions.RunContinuationsAsynchronously));
        lock (_lock)
        {
            _waiting.Add(waiter);
            FillLocked();
        }

        await using var giveUp = cancellationToken.Register(() =>
        {
            lock (_lock)
            {
                // One that has its place already finds out by itself, and gives it back.
                if (_waiting.Remove(waiter))
                {
                    waiter.Place.SetCanceled(cancellationToken);
                }
            }
        });
        return await waiter.Place.Task;
    }

    private void FillLocked()
    {
        while (_free > 0 && _waiting.MinBy(w => (-RankOf(w), _underWay.GetValueOrDefault(w.Namespace))) is { } next)
        {
            _waiting.Remove(next);
            _free--;
            _underWay[next.Namespace] = _underWay.GetValueOrDefault(next.Namespace) + 1;
            next.Place.SetResult(new Place(this, next.Namespace));
        }
    }

    private long RankOf(Waiter waiter) => _time.GetElapsedTime(waiter.Since) >= TurnsUntilOverdue * _turn ? int.MaxValue : waiter.Priority;

    private sealed record Waiter(string Namespace, int Priority, long Since, TaskCompletionSource<IDisposable> Place);

    private sealed class Place : IDisposable
    {
        private readonly FairPlaces _owner;
        private readonly string _namespace;
        private readonly ITimer _timer;
        private bool _isGiven;
        private bool _isDisposed;

        public Place(FairPlaces owner, string @namespace)
        {
            (_owner, _namespace) = (owner, @namespace);
            _timer = owner._time.CreateTimer(_ => Give(), null, owner._turn, Timeout.InfiniteTimeSpan);
        }

        public void Dispose()
        {
            if (Interlocked.Exchange(ref _isDisposed, true))
            {
                return;
            }

            _timer.Dispose();
            lock (_owner._lock)
            {
                if (--_owner._underWay[_namespace] == 0)
                {
                    _owner._underWay.Remove(_namespace);
                }
            }

            Give();
        }

        private void Give()
        {
            lock (_owner._lock)
            {
                _owner._free += _isGiven ? 0 : 1;
                _isGiven = true;
                _owner.FillLocked();
            }
        }
    }
}
