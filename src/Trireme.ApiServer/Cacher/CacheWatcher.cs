using System.Threading.Channels;
using Trireme.Storage;

namespace Trireme.ApiServer.Cacher;

/// <summary>
/// One client's watch: a filter and a bounded queue of events that are shared with all other watchers of the resource.
/// </summary>
/// <remarks>Written under the cache's lock, read by the one task that answers the client. Events are never dropped: a full queue ends the watch.</remarks>
internal sealed class CacheWatcher : IDisposable
{
    /// <summary>Bytes of the objects that a slow client may lag behind: they stay in memory for it.</summary>
    private const long QueuedBytesMax = 64L << 20;

    private static readonly TimeSpan s_bookmarkInterval = TimeSpan.FromMinutes(1);

    /// <summary>How long after its end a client may take to read what is queued.</summary>
    private static readonly TimeSpan s_farewell = TimeSpan.FromMinutes(1);

    private readonly WatchCache _cache;
    private readonly ObjectFilter _filter;
    private readonly bool _bookmarks;
    private readonly TimeProvider _time;
    private readonly Channel<WatcherEvent> _queue;
    private readonly Revision _after;
    private WatchCacheEvent[] _backlog = [];
    private int _backlogAt;
    private long _bookmarkedAt;
    private long _queuedBytes;
    private ITimer? _farewell;

    public CacheWatcher(WatchCache cache, ObjectFilter filter, Revision after, bool bookmarks, TimeProvider time)
    {
        _cache = cache;
        _filter = filter;
        _after = after;
        _bookmarks = bookmarks;
        _time = time;
        _bookmarkedAt = time.GetTimestamp();
        _queue = Channel.CreateBounded<WatcherEvent>(new BoundedChannelOptions(WatchCache.WatcherQueueMax)
        {
            SingleReader = true,
            SingleWriter = true,
            AllowSynchronousContinuations = false,
        });
    }

    /// <inheritdoc cref="ObjectFilter.Demand"/>
    public (int Field, string Value) Demand => _filter.Demand;

    /// <summary>Events before the first that <see cref="Offer"/> brings.</summary>
    public void SetBacklog(WatchCacheEvent[] events) => _backlog = events;

    /// <summary>Queues an event if this watcher is to see it.</summary>
    /// <returns>False when the queue is full or closed.</returns>
    public bool Offer(WatchCacheEvent cacheEvent)
    {
        if (cacheEvent.Revision <= _after || !_filter.TryTranslate(cacheEvent, out var type))
        {
            return true;
        }

        return Interlocked.Add(ref _queuedBytes, cacheEvent.Size) <= QueuedBytesMax
            && _queue.Writer.TryWrite(new WatcherEvent(type, cacheEvent, cacheEvent.Revision));
    }

    /// <summary>Queues a bookmark if one is wanted and due.</summary>
    /// <returns>False when the queue is full.</returns>
    public bool OfferBookmark(Revision revision)
    {
        if (!_bookmarks || revision < _after || _time.GetElapsedTime(_bookmarkedAt) < s_bookmarkInterval)
        {
            return true;
        }

        _bookmarkedAt = _time.GetTimestamp();
        return _queue.Writer.TryWrite(new WatcherEvent(WatchEventType.Bookmark, null, revision));
    }

    /// <summary>Called when the client has not read what was queued a good while after the end: whoever waits for it holds all that in memory.</summary>
    public Action? Abandoned { get; set; }

    /// <summary>The next event, if there is one already.</summary>
    public bool TryRead(out WatcherEvent next)
    {
        while (_backlogAt < _backlog.Length)
        {
            var cacheEvent = _backlog[_backlogAt];
            _backlog[_backlogAt++] = null!;
            if (cacheEvent.Revision > _after && _filter.TryTranslate(cacheEvent, out var type))
            {
                next = new WatcherEvent(type, cacheEvent, cacheEvent.Revision);
                return true;
            }
        }

        if (!_queue.Reader.TryRead(out next))
        {
            return false;
        }

        Interlocked.Add(ref _queuedBytes, -(next.Event?.Size ?? 0));
        return true;
    }

    /// <summary>Waits until there is an event; false when the watch has ended. Allocates nothing, which a token would change: use <see cref="Stop"/>.</summary>
    public ValueTask<bool> WaitAsync() => _queue.Reader.WaitToReadAsync(CancellationToken.None);

    /// <summary>Ends the watch after what is queued already: the client is gone or too slow, its time is up, or the cache lists anew.</summary>
    public void Stop()
    {
        if (_queue.Writer.TryComplete())
        {
            _farewell = _time.CreateTimer(static watcher => ((CacheWatcher)watcher!).Abandoned?.Invoke(), this, s_farewell, Timeout.InfiniteTimeSpan);
        }
    }

    public void Dispose()
    {
        _cache.Remove(this);
        Abandoned = null;
        _queue.Writer.TryComplete();
        _farewell?.Dispose();
    }
}
