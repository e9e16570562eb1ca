using System.Collections.Immutable;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.ApiServer.Cacher;

/// <summary>
/// The objects of one resource as bytes and its recent changes: serves get, list and watch without the store.
/// </summary>
/// <remarks>
/// Written by the <see cref="StoreReflector"/> alone, one call at a time; read by everybody. What eventually holds: the cache shows the store's
/// state. What always holds: <see cref="Read"/> gives a state that the store really had, at the revision it says; a watcher gets every change
/// after its starting point once, in order, or is ended.
/// <para>
/// <see cref="_lock"/> guards ring, watchers, observers and publication. Under it nothing blocks: watchers have bounded queues and a full one
/// is ended, never waited for.
/// </para>
/// </remarks>
public sealed class WatchCache
{
    /// <summary>How many changes a slow client may lag behind before its watch ends.</summary>
    public const int WatcherQueueMax = 8192;

    private const int PinnedMax = 16;
    private static readonly TimeSpan s_pinnedFor = TimeSpan.FromMinutes(5);

    private readonly Lock _lock = new();
    private readonly EventRing _ring;
    private readonly ObjectIndexer _indexer;
    private readonly WatcherSet _watchers = new();
    private readonly List<ICacheObserver> _observers = [];
    private readonly List<(long Revision, ObjectSnapshot Snapshot, long UsedAt)> _pinned = [];
    private readonly TaskCompletionSource _filled = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Func<Revision> _progress;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;

    private volatile State _state = new(ObjectSnapshot.Empty, Revision.None);

    // Keys of values that cannot be read, with the reason. Written under _lock.
    private volatile ImmutableDictionary<string, string> _unreadable = ImmutableDictionary.Create<string, string>(StringComparer.Ordinal);

    /// <param name="resource">What is cached.</param>
    /// <param name="progress">How far the feed has come: every change up to there has been applied to every cache.</param>
    /// <param name="time">Ages of events.</param>
    /// <param name="logger">Told of values that are no objects.</param>
    internal WatchCache(CachedResource resource, Func<Revision> progress, TimeProvider time, ILogger logger)
    {
        Resource = resource;
        _progress = progress;
        _time = time;
        _logger = logger;
        _ring = new EventRing(time);
        _indexer = new ObjectIndexer(resource.FieldPaths) { Leaps = true };
        Pace = new WatchPace(time, Environment.ProcessorCount);
    }

    public CachedResource Resource { get; }

    /// <summary>What fills it, if its objects are converted by a webhook.</summary>
    internal ConvertingFeed? Feed { get; set; }

    /// <summary>Whether it is fed no more, for its definition has changed or gone.</summary>
    internal bool IsRetired { get; private set; }

    internal WatchPace Pace { get; }

    /// <summary>Completes when the cache shows, for the first time, a state that is not older than the store's was when the server started.</summary>
    public Task Filled => _filled.Task;

    /// <summary>Number of watches that are open.</summary>
    internal int WatcherCount
    {
        get
        {
            lock (_lock)
            {
                return _watchers.All().Count;
            }
        }
    }

    /// <summary>The newest state: the objects exactly as of the revision.</summary>
    public (ObjectSnapshot Snapshot, Revision Revision) Read()
    {
        // The feed's progress is published after the states that it covers, so read before the state it never claims too much.
        var progress = _progress();
        progress = IsRetired ? default : Feed?.CompleteUpTo ?? progress;
        var state = _state;
        return (state.Snapshot, progress > state.Revision ? progress : state.Revision);
    }

    /// <summary>The objects as of a past revision, if still known; null sends the caller to the store.</summary>
    public ObjectSnapshot? ReadAt(Revision revision)
    {
        var (snapshot, newest) = Read();
        var state = _state;
        if (revision <= newest && revision >= state.Revision && ReferenceEquals(snapshot, state.Snapshot) && _filled.Task.IsCompleted)
        {
            return snapshot;
        }

        lock (_lock)
        {
            for (var i = 0; i < _pinned.Count; i++)
            {
                if (_pinned[i].Revision == revision.Value)
                {
                    _pinned[i] = _pinned[i] with { UsedAt = _time.GetTimestamp() };
                    return _pinned[i].Snapshot;
                }
            }
        }

        return null;
    }

    /// <summary>Keeps a snapshot for the pages that will follow: a continued list is answered here even after the store has compacted.</summary>
    internal void Pin(Revision revision, ObjectSnapshot snapshot)
    {
        lock (_lock)
        {
            _pinned.RemoveAll(p => p.Revision == revision.Value);
            ExpirePinnedLocked();
            if (_pinned.Count == PinnedMax)
            {
                _pinned.Remove(_pinned.MinBy(p => p.UsedAt));
            }

            _pinned.Add((revision.Value, snapshot, _time.GetTimestamp()));
        }
    }

    /// <summary>Forgets changes that are too old to resume from, and the snapshots that no list goes on with any more: they hold objects as they were.</summary>
    internal void Expire()
    {
        lock (_lock)
        {
            _ring.Expire();
            ExpirePinnedLocked();
        }
    }

    private void ExpirePinnedLocked()
    {
        var now = _time.GetTimestamp();
        _pinned.RemoveAll(p => _time.GetElapsedTime(p.UsedAt, now) > s_pinnedFor);
    }

    /// <summary>One object of the newest state.</summary>
    public CacheEntry? Find(string? @namespace, string name) => _state.Snapshot.Find(Resource.Key(@namespace, name));

    /// <summary>Why an object that the store has is not here; null when it has none, or it is here.</summary>
    public string? WhyUnreadable(string? @namespace, string name) => _unreadable.GetValueOrDefault(Resource.Key(@namespace, name));

    /// <summary>Names of the objects below a prefix that the store has and nobody can read.</summary>
    public IReadOnlyList<string> Unreadable(string prefix) =>
        _unreadable is { IsEmpty: false } all ? [.. all.Keys.Where(k => k.StartsWith(prefix, StringComparison.Ordinal)).Select(k => k[Resource.Prefix.Length..]).Order(StringComparer.Ordinal)] : [];

    /// <summary>Opens a watch of everything after a revision.</summary>
    /// <returns>The watcher with its backlog; null when history is gone and the client must list again.</returns>
    internal CacheWatcher? Watch(ObjectFilter filter, Revision after, bool bookmarks)
    {
        var watcher = new CacheWatcher(this, filter, after, bookmarks, _time);
        lock (_lock)
        {
            if (after < _ring.Horizon)
            {
                return null;
            }

            watcher.SetBacklog(_ring.After(after));
            _watchers.Add(watcher);
        }

        return watcher;
    }

    /// <summary>Opens a watch that begins with the objects as they are now.</summary>
    internal (CacheWatcher Watcher, ObjectSnapshot Snapshot, Revision Revision) WatchFromNow(ObjectFilter filter, bool bookmarks)
    {
        lock (_lock)
        {
            var (snapshot, revision) = Read();
            var watcher = new CacheWatcher(this, filter, revision, bookmarks, _time);
            _watchers.Add(watcher);
            return (watcher, snapshot, revision);
        }
    }

    internal void Remove(CacheWatcher watcher)
    {
        lock (_lock)
        {
            _watchers.Remove(watcher);
        }
    }

    /// <summary>Tells an observer of everything there is and of every change from then on.</summary>
    internal void Subscribe(ICacheObserver observer)
    {
        lock (_lock)
        {
            foreach (var entry in _state.Snapshot.Range(Resource.Prefix))
            {
                Tell(observer, entry, deleted: false);
            }

            if (_filled.Task.IsCompleted)
            {
                observer.OnSynced();
            }

            _observers.Add(observer);
        }
    }

    internal void Unsubscribe(ICacheObserver observer)
    {
        lock (_lock)
        {
            _observers.Remove(observer);
        }
    }

    /// <summary>Takes over what a list of the store found. Watches end, because what happened in between is not known.</summary>
    internal void Replace(CacheContents contents, Revision revision)
    {
        var snapshot = contents.ToSnapshot();
        lock (_lock)
        {
            var old = _state;
            _state = new State(snapshot, revision);
            _unreadable = contents.Unreadable;
            _ring.Reset(revision);
            _watchers.All().ForEach(_watchers.End);
            NotifyDifferences(old.Snapshot, snapshot, revision);
        }
    }

    /// <summary>The cache has caught up with the store: from here on it may answer.</summary>
    internal void MarkFilled()
    {
        lock (_lock)
        {
            if (_filled.TrySetResult())
            {
                foreach (var observer in _observers)
                {
                    observer.OnSynced();
                }
            }
        }
    }

    /// <summary>Applies changes of this resource, all up to <paramref name="revision"/>.</summary>
    internal void Apply(List<StoreEvent> events, Revision revision)
    {
        lock (_lock)
        {
            var objects = _state.Snapshot.Edit();
            var applied = new List<WatchCacheEvent>(events.Count);
            foreach (var change in events)
            {
                if (change.Revision <= _state.Revision)
                {
                    continue;
                }

                var previous = objects.Find(change.Key);
                string? fault = null;
                var current = change.Entry is null ? null : Index(change.Entry, previous, _indexer, out fault);
                _unreadable = fault is null ? _unreadable.Remove(change.Key) : _unreadable.SetItem(change.Key, fault);
                if (current is not null)
                {
                    objects.Set(current);
                }
                else if (previous is not null)
                {
                    objects.Remove(change.Key);
                }
                else
                {
                    continue;
                }

                var cacheEvent = new WatchCacheEvent(current, previous, change.Revision);
                _ring.Add(cacheEvent);
                applied.Add(cacheEvent);
            }

            // The state comes first: a loop that an observer wakes reads it without the lock, and is not woken again.
            _state = new State(objects.ToSnapshot(), revision > _state.Revision ? revision : _state.Revision);
            foreach (var cacheEvent in applied)
            {
                Failpoints.Reach(Moment.BeforeWatchers);
                Dispatch(cacheEvent);
            }
        }
    }

    /// <summary>Tells watchers that want bookmarks how far they have come, when their next one is due.</summary>
    internal void Bookmark()
    {
        lock (_lock)
        {
            var (_, revision) = Read();
            _watchers.All().FindAll(watcher => !watcher.OfferBookmark(revision)).ForEach(_watchers.End);
        }
    }

    private void Dispatch(WatchCacheEvent cacheEvent)
    {
        _watchers.Offer(cacheEvent);
        foreach (var observer in _observers)
        {
            Tell(observer, cacheEvent.Current ?? cacheEvent.GoneForm, deleted: cacheEvent.Current is null);
        }
    }

    /// <summary>An observer that fails over one object must not end the feed of everybody.</summary>
    private void Tell(ICacheObserver observer, CacheEntry entry, bool deleted)
    {
        try
        {
            if (deleted)
            {
                observer.OnDeleted(entry);
            }
            else
            {
                observer.OnSet(entry);
            }
        }
        catch (Exception e)
        {
            _logger.LogError(e, "An observer of {Resource} failed on {Key} at revision {Revision}", Resource.Name, entry.Key, entry.Revision);
        }
    }

    private void NotifyDifferences(ObjectSnapshot old, ObjectSnapshot current, Revision revision)
    {
        if (_observers.Count == 0)
        {
            return;
        }

        foreach (var entry in old.Range(Resource.Prefix))
        {
            if (current.Find(entry.Key) is null)
            {
                var gone = entry.WithRevision(revision);
                _observers.ForEach(o => Tell(o, gone, deleted: true));
            }
        }

        foreach (var entry in current.Range(Resource.Prefix))
        {
            if (old.Find(entry.Key)?.Revision != entry.Revision)
            {
                _observers.ForEach(o => Tell(o, entry, deleted: false));
            }
        }
    }

    /// <summary>Ends its watches. It keeps what it holds: a list that is under way must not say that there is nothing.</summary>
    internal void Retire()
    {
        lock (_lock)
        {
            IsRetired = true;
            _watchers.All().ForEach(_watchers.End);
        }
    }

    /// <summary>Reads a stored value; one that cannot be read is left out, so that it cannot take the whole resource with it.</summary>
    /// <param name="entry">The value.</param>
    /// <param name="previous">The version before, if any: the new one shares its names, so that the collector has less to move.</param>
    /// <param name="indexer">Not used by anybody else meanwhile.</param>
    /// <param name="fault">Why it cannot be read.</param>
    internal CacheEntry? Index(StoredEntry entry, CacheEntry? previous, ObjectIndexer indexer, out string? fault)
    {
        var (@namespace, name) = previous is null ? Resource.ParseKey(entry.Key) : (previous.Namespace, previous.Name);
        fault = entry.Unreadable;
        if (fault is null)
        {
            try
            {
                var value = Resource.Transform is null ? entry.Value : Resource.Transform(entry.Value);
                return indexer.Read(previous?.Key ?? entry.Key, @namespace, name, value.Span, entry.ModRevision, previous);
            }
            catch (Exception e) when (e is JsonException or FormatException)
            {
                fault = "its stored value is not an object";
            }
        }

        _logger.LogError("Skipped {Key} at revision {Revision}: {Fault}", entry.Key, entry.ModRevision, fault);
        return null;
    }

    /// <summary>A snapshot and the revision up to which it is known to be complete. Immutable, so that both are read at once.</summary>
    private sealed record State(ObjectSnapshot Snapshot, Revision Revision);
}
