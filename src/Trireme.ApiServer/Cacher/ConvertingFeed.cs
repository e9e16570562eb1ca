using Trireme.Api;
using Trireme.ApiServer.Requests;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.ApiServer.Cacher;

/// <summary>
/// Stands between the store's watch and a cache whose objects a webhook converts. Changes wait here, so that a webhook that is slow or dead holds up this one cache and no other. After
/// a failure all is listed anew. Thread-safe.
/// </summary>
/// <param name="cache">What it fills.</param>
/// <param name="list">All stored objects, and their revision.</param>
/// <param name="time">Pauses.</param>
/// <param name="stopping">Ends its work.</param>
internal sealed class ConvertingFeed(WatchCache cache, Func<CancellationToken, Task<(List<StoredEntry> Entries, Revision Revision)>> list, TimeProvider time, CancellationToken stopping)
{
    private const int MaxWaiting = 10_000;

    private readonly Lock _lock = new();
    private List<StoreEvent> _waiting = [];
    private bool _listsAnew;
    private bool _isWorking;
    private Revision? _completeUpTo = Revision.None;

    // Ends, with its failure if any, when all that is waiting now has been tried.
    private TaskCompletionSource<ApiStatus?> _next = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Null while the cache has all that the watch has brought.</summary>
    public Revision? CompleteUpTo
    {
        get
        {
            lock (_lock)
            {
                return _completeUpTo;
            }
        }
    }

    /// <param name="events">Null has all listed anew.</param>
    /// <param name="before">How far the watch had come without them.</param>
    public void Take(List<StoreEvent>? events, Revision before)
    {
        lock (_lock)
        {
            _completeUpTo ??= before;
            _listsAnew |= events is null || _waiting.Count > MaxWaiting;
            _waiting.AddRange(_listsAnew ? [] : events!);
            if (!_isWorking)
            {
                _isWorking = true;
                _ = Task.Run(WorkAsync, stopping);
            }
        }
    }

    /// <summary>Waits until the cache has what the watch has brought so far.</summary>
    /// <exception cref="ApiStatusException">It cannot be converted.</exception>
    public async Task CatchUpAsync(CancellationToken cancellationToken)
    {
        Task<ApiStatus?>? tried;
        lock (_lock)
        {
            tried = _completeUpTo is null || cache.IsRetired ? null : _next.Task;
        }

        if (tried is not null && await tried.WaitAsync(cancellationToken) is { } failure)
        {
            throw new ApiStatusException(failure);
        }
    }

    /// <summary>The same entries in the served version.</summary>
    public async Task<List<StoredEntry>> ConvertAsync(List<StoredEntry> entries, CancellationToken cancellationToken)
    {
        var served = new Queue<byte[]>(await cache.Resource.Convert!(entries.Where(e => e.Unreadable is null).Select(e => e.Value), cancellationToken));
        return entries.ConvertAll(e => e.Unreadable is null ? e with { Value = served.Dequeue() } : e);
    }

    private async Task WorkAsync()
    {
        var pauses = new Backoff(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(3));
        while (Next() is var (events, round))
        {
            try
            {
                await PassAsync(events);
                round.SetResult(null);
            }
            catch (Exception e)
            {
                Take(null, Revision.None);
                round.SetResult((e as ApiStatusException)?.Status ?? ApiStatus.ServiceUnavailable($"{cache.Resource.Name} cannot be read: {e.Message}"));
                await Task.Delay(pauses.Next(), time, stopping);
            }
        }
    }

    private (List<StoreEvent>? Events, TaskCompletionSource<ApiStatus?> Round)? Next()
    {
        lock (_lock)
        {
            var (events, round) = (_listsAnew ? null : _waiting, _next);
            (_waiting, _listsAnew, _next) = ([], false, new(TaskCreationOptions.RunContinuationsAsynchronously));
            if (events is not [] && !cache.IsRetired)
            {
                return (events, round);
            }

            (_isWorking, _completeUpTo) = (false, null);
            round.SetResult(null);
            return null;
        }
    }

    private async Task PassAsync(List<StoreEvent>? events)
    {
        if (events is null)
        {
            var (entries, revision) = await list(stopping);
            cache.Replace(new CacheContents(cache).Add(await ConvertAsync(entries, stopping)), revision);
            cache.MarkFilled();
            return;
        }

        var served = new Queue<StoredEntry>(await ConvertAsync([.. events.Select(e => e.Entry).OfType<StoredEntry>()], stopping));
        cache.Apply(events.ConvertAll(e => e.Entry is null ? e : e with { Entry = served.Dequeue() }), events[^1].Revision);
    }
}
