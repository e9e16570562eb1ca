using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.ApiServer.Cacher;

/// <summary>
/// Keeps all watch caches in step with the store by one single watch of everything, and knows how far they have come.
/// </summary>
/// <remarks>
/// Kubernetes watches each resource by itself and must ask for progress before a quiet one can answer a consistent read. Here one watch
/// carries every change, so the first change anywhere moves all caches forward, and "everything up to R has been seen" needs no request.
/// <code>
///   start ──► list each resource ──► watch all ──► apply batch ──► publish progress ──┐
///     ▲                                  ▲                                            │
///     │ history compacted, or listing    └────────────────────────────────────────────┘
///     └ failed: back off
/// </code>
/// If the store goes away the caches stay as they are and the watch resumes where it was; only compaction forces a new list.
/// The first list is made a little in the past where history allows, so that clients of a server that restarted can resume their watches
/// here instead of listing everything again. Until the watch has brought that past up to the present the caches do not count as filled: a client that
/// asked for any version must not be shown a state in which, for a node agent, its pods do not exist yet.
/// </remarks>
public sealed class StoreReflector(IRevisionedStore store, string prefix, TimeProvider time, ILogger<StoreReflector> logger)
{
    /// <summary>How many revisions before the newest the first list is made.</summary>
    private const int Backfill = 2000;

    // etcd loads the whole backlog of a watch into memory, and the backlog can be as large as the database.
    private const long BackfillStoreBytesMax = 256 << 20;

    private const int PageSize = 500;
    private const int PageRetries = 5;
    private static readonly TimeSpan s_sizeTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_backfillTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_backOffMin = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_backOffMax = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_bookmarkTick = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_bookmarkPatience = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, WatchCache[]> _byPrefix = new(StringComparer.Ordinal);
    private long _progress;
    private long _changedAt = time.GetTimestamp();
    private long _changedBytes;
    private bool _hasRun;
    private CancellationToken _stopping;
    private Revision? _catchUp; // revision at which caches that were filled from the past are current
    private TaskCompletionSource? _advanced;
    private Dictionary<WatchCache, List<StoreEvent>>? _late;

    /// <summary>Every change up to here has been applied to every cache.</summary>
    public Revision Progress => new(Volatile.Read(ref _progress));

    /// <summary>Time since a committed change arrived, or since the start.</summary>
    public TimeSpan SinceLastChange => time.GetElapsedTime(Volatile.Read(ref _changedAt));

    /// <summary>Total size of the values that have arrived as changes, from all servers.</summary>
    public long ChangedBytes => Volatile.Read(ref _changedBytes);

    /// <summary>Reads the size of the store in bytes, history included; null when it is not known.</summary>
    public Func<CancellationToken, Task<long>>? StoreBytesAsync { get; init; }

    /// <summary>All caches.</summary>
    public IReadOnlyList<WatchCache> Caches
    {
        get
        {
            lock (_lock)
            {
                return [.. _byPrefix.Values.SelectMany(c => c)];
            }
        }
    }

    /// <summary>Makes the cache of a resource; it is filled by <see cref="RunAsync"/>, or by <see cref="FillAsync"/> when that runs already.</summary>
    public WatchCache Add(CachedResource resource)
    {
        var cache = new WatchCache(resource, () => Progress, time, logger);
        cache.Feed = resource.Convert is null ? null : new ConvertingFeed(cache, stop => ListNewestAsync(cache, stop), time, _stopping);
        lock (_lock)
        {
            _byPrefix[resource.Prefix] = _byPrefix.TryGetValue(resource.Prefix, out var there) ? [.. there, cache] : [cache];
            cache.Feed?.Take(null, Progress);
            if (_hasRun && cache.Feed is null)
            {
                (_late ??= [])[cache] = [];
            }
        }

        return cache;
    }

    /// <summary>Forgets a cache; its watches end.</summary>
    public void Remove(WatchCache cache)
    {
        lock (_lock)
        {
            if (_byPrefix.TryGetValue(cache.Resource.Prefix, out var there))
            {
                WatchCache[] rest = [.. there.Where(c => c != cache)];
                if (rest.Length > 0)
                {
                    _byPrefix[cache.Resource.Prefix] = rest;
                }
                else
                {
                    _byPrefix.Remove(cache.Resource.Prefix);
                }
            }

            _late?.Remove(cache);
            cache.Retire();
        }

        cache.MarkFilled();
    }

    /// <summary>Fills a cache that was added while the feed is running. Changes that arrive meanwhile are kept and applied after the list.</summary>
    /// <exception cref="StoreUnavailableException">The store cannot be listed now.</exception>
    public async Task FillAsync(WatchCache cache, CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            if (_late?.ContainsKey(cache) != true)
            {
                return;
            }
        }

        var (entries, revision) = await ListNewestAsync(cache, cancellationToken);
        var contents = new CacheContents(cache).Add(entries);
        lock (_lock)
        {
            if (_late?.Remove(cache, out var events) == true)
            {
                cache.Replace(contents, revision);
                cache.Apply(events, Progress);
                cache.MarkFilled();
            }
        }
    }

    /// <summary>Waits until every change up to a revision has been applied.</summary>
    public async Task WaitForAsync(Revision revision, CancellationToken cancellationToken)
    {
        while (Progress < revision)
        {
            Task advanced;
            lock (_lock)
            {
                if (Progress >= revision)
                {
                    return;
                }

                advanced = (_advanced ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
            }

            await advanced.WaitAsync(cancellationToken);
        }
    }

    /// <summary>The objects of a resource as the store had them at a revision, for lists of a past that no cache remembers.</summary>
    /// <exception cref="StoreCompactedException">That history is gone.</exception>
    public async Task<ObjectSnapshot> ReadStoreAsync(WatchCache cache, Revision revision, CancellationToken cancellationToken)
    {
        var entries = await ListAsync(cache.Resource.Prefix, revision, cancellationToken);
        entries = cache.Feed is null ? entries : await cache.Feed.ConvertAsync(entries, cancellationToken);
        return new CacheContents(cache).Add(entries).ToSnapshot();
    }

    /// <summary>Fills the caches and keeps them current until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        _stopping = cancellationToken;
        var bookmarks = BookmarkAsync(stop.Token);
        var pauses = new Backoff(s_backOffMin, s_backOffMax);
        try
        {
            while (true)
            {
                try
                {
                    var revision = await FillAllAsync(cancellationToken);
                    pauses.Reset();
                    await FollowAsync(revision, cancellationToken);
                }
                catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
                {
                    return;
                }
                catch (StoreCompactedException)
                {
                    logger.LogWarning("Watch fell behind the datastore's history after revision {Revision}, listing again", Progress);
                }
                catch (Exception e)
                {
                    logger.LogWarning("Could not read the datastore, retrying: {Error}", e.Message);
                }

                await Task.Delay(pauses.Next(), time, cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Stopping during the back-off.
        }
        finally
        {
            await stop.CancelAsync();
            await bookmarks;
        }
    }

    private async Task FollowAsync(Revision revision, CancellationToken cancellationToken)
    {
        // The backfill only saves clients a list, which is not worth a late start.
        var isBackfilling = _catchUp is not null;
        using var timeout = new CancellationTokenSource(isBackfilling ? s_backfillTimeout : Timeout.InfiniteTimeSpan, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            await foreach (var batch in store.WatchAsync(prefix, revision, either.Token))
            {
                Apply(batch);
                if (isBackfilling && _catchUp is null)
                {
                    isBackfilling = false;
                    timeout.CancelAfter(Timeout.InfiniteTimeSpan);
                }
            }
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested)
        {
            logger.LogInformation("Replaying recent history takes too long, listing the newest state");
        }
    }

    private async Task<bool> MayBeLargeAsync(CancellationToken cancellationToken)
    {
        try
        {
            return StoreBytesAsync is { } size && await size(cancellationToken).WaitAsync(s_sizeTimeout, time, cancellationToken) > BackfillStoreBytesMax;
        }
        catch (Exception e) when (e is StoreUnavailableException or TimeoutException)
        {
            return true;
        }
    }

    private async Task<Revision> FillAllAsync(CancellationToken cancellationToken)
    {
        var newest = await store.CurrentRevisionAsync(cancellationToken);
        var skipsBackfill = Progress > Revision.None || await MayBeLargeAsync(cancellationToken);
        var revision = skipsBackfill ? newest : new Revision(Math.Max(newest.Value - Backfill, 1));
        revision = newest < revision ? newest : revision;
        WatchCache[] caches;
        lock (_lock)
        {
            _hasRun = true;
            _late = null;
            caches = [.. _byPrefix.Values.SelectMany(c => c)];
        }

        List<CacheContents> lists;
        try
        {
            lists = await ListAllAsync(caches, revision, cancellationToken);
        }
        catch (StoreCompactedException) when (revision < newest)
        {
            // No history to backfill from: begin at the newest state.
            revision = newest;
            lists = await ListAllAsync(caches, revision, cancellationToken);
        }

        lock (_lock)
        {
            foreach (var cache in caches)
            {
                cache.Feed?.Take(null, Progress);
            }

            foreach (var contents in lists)
            {
                contents.Cache.Replace(contents, revision);
                _late?.Remove(contents.Cache);
            }

            _catchUp = newest;
        }

        Publish(revision);
        return revision;
    }

    private async Task<List<CacheContents>> ListAllAsync(WatchCache[] caches, Revision revision, CancellationToken cancellationToken)
    {
        var lists = caches.Where(c => c.Feed is null).Select(c => new CacheContents(c)).ToList();
        await Parallel.ForEachAsync(
            lists.GroupBy(l => l.Cache.Resource.Prefix, StringComparer.Ordinal),
            new ParallelOptions { MaxDegreeOfParallelism = 8, CancellationToken = cancellationToken },
            async (versions, token) =>
            {
                // One page is looked into while the next is fetched.
                var reading = Task.CompletedTask;
                await foreach (var page in PagesAsync(versions.Key, revision, PageRetries, token))
                {
                    await reading;
                    reading = Task.Run(() => versions.ToList().ForEach(contents => contents.Add(page)), token);
                }

                await reading;
            });
        return lists;
    }

    private async Task<(List<StoredEntry> Entries, Revision Revision)> ListNewestAsync(WatchCache cache, CancellationToken cancellationToken)
    {
        var revision = await store.CurrentRevisionAsync(cancellationToken);
        return (await ListAsync(cache.Resource.Prefix, revision, cancellationToken), revision);
    }

    private async Task<List<StoredEntry>> ListAsync(string resourcePrefix, Revision revision, CancellationToken cancellationToken)
    {
        var entries = new List<StoredEntry>();
        await foreach (var page in PagesAsync(resourcePrefix, revision, retries: 0, cancellationToken))
        {
            entries.AddRange(page);
        }

        return entries;
    }

    private async IAsyncEnumerable<IReadOnlyList<StoredEntry>> PagesAsync(string resourcePrefix, Revision revision, int retries, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        string? after = null;
        while (await ReadPageAsync(new ListRequest(resourcePrefix, revision, PageSize, after), retries, cancellationToken) is { Entries: [.., var last] } page)
        {
            yield return page.Entries;
            if (!page.HasMore)
            {
                yield break;
            }

            after = last.Key;
        }
    }

    // One slow page must not cost all that were read before it.
    private async Task<ListResult> ReadPageAsync(ListRequest request, int retries, CancellationToken cancellationToken)
    {
        for (var attempt = 0; ; attempt++)
        {
            try
            {
                return await store.ListAsync(request, cancellationToken);
            }
            catch (StoreUnavailableException e) when (attempt < retries)
            {
                logger.LogDebug("Retrying a page of {Prefix}: {Error}", request.Prefix, e.Message);
            }
        }
    }

    private void Apply(WatchBatch batch)
    {
        if (batch.Events.Count > 0)
        {
            Failpoints.Reach(Moment.BeforeCache);
            Volatile.Write(ref _changedAt, time.GetTimestamp());
            lock (_lock)
            {
                Dictionary<WatchCache, List<StoreEvent>>? byCache = null;
                foreach (var change in batch.Events)
                {
                    _changedBytes += change.Entry?.Value.Length ?? 0;
                    foreach (var cache in CachesOf(change.Key))
                    {
                        byCache ??= [];
                        if (!byCache.TryGetValue(cache, out var events))
                        {
                            byCache[cache] = events = [];
                        }

                        events.Add(change);
                    }
                }

                foreach (var (cache, events) in byCache ?? [])
                {
                    if (cache.Feed is { } feed)
                    {
                        feed.Take(events, Progress);
                    }
                    else if (_late is not null && _late.TryGetValue(cache, out var kept))
                    {
                        kept.AddRange(events);
                    }
                    else
                    {
                        cache.Apply(events, batch.Revision);
                    }
                }
            }
        }

        Publish(batch.Revision);
    }

    /// <summary>Caches by the key's resource: <c>/registry/pods/</c> or <c>/registry/apps/deployments/</c>.</summary>
    private WatchCache[] CachesOf(string key)
    {
        var lookup = _byPrefix.GetAlternateLookup<ReadOnlySpan<char>>();
        var end = prefix.Length;
        for (var depth = 0; depth < 2; depth++)
        {
            var slash = key.AsSpan(end).IndexOf('/');
            if (slash < 0)
            {
                break;
            }

            end += slash + 1;
            if (lookup.TryGetValue(key.AsSpan(0, end), out var caches))
            {
                return caches;
            }
        }

        return [];
    }

    private void Publish(Revision revision)
    {
        TaskCompletionSource? advanced;
        lock (_lock)
        {
            if (revision > Progress)
            {
                Volatile.Write(ref _progress, revision.Value);
            }

            if (_catchUp <= Progress)
            {
                _catchUp = null;
                foreach (var cache in _byPrefix.Values.SelectMany(c => c).Where(c => _late?.ContainsKey(c) != true && c.Feed is null))
                {
                    cache.MarkFilled();
                }
            }

            advanced = _advanced;
            _advanced = null;
        }

        advanced?.TrySetResult();
    }

    private async Task BookmarkAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                await Task.Delay(s_bookmarkTick, time, cancellationToken);
                await TendAsync(cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // Stopping.
        }
    }

    /// <summary>Sends the bookmarks that are due and forgets what nobody goes on with.</summary>
    internal async Task TendAsync(CancellationToken cancellationToken)
    {
        var isCurrent = await IsCurrentAsync(cancellationToken);
        foreach (var cache in Caches)
        {
            cache.Expire();
            if (isCurrent)
            {
                cache.Bookmark();
            }
        }
    }

    /// <summary>Whether the caches show what the store shows. A server that has lost the store sends no bookmarks, so that its clients notice the silence.</summary>
    private async Task<bool> IsCurrentAsync(CancellationToken cancellationToken)
    {
        using var patience = new CancellationTokenSource(s_bookmarkPatience, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(patience.Token, cancellationToken);
        try
        {
            await WaitForAsync(await store.CurrentRevisionAsync(either.Token), either.Token);
            return true;
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            logger.LogDebug("Sent no bookmarks, the datastore did not confirm the newest state: {Error}", e.Message);
            return false;
        }
    }
}
