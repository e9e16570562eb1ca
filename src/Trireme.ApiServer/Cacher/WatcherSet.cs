namespace Trireme.ApiServer.Cacher;

/// <summary>
/// The watchers of a resource, kept by a value that they demand: each node watches its own pods, and a change of a pod concerns one of ten thousand. Not thread-safe.
/// </summary>
internal sealed class WatcherSet
{
    private readonly Dictionary<(int Field, string Value), HashSet<CacheWatcher>> _watchers = [];

    // That were ever demanded: a resource has few.
    private readonly List<int> _fields = [];

    /// <summary>All of them, as they are now.</summary>
    public List<CacheWatcher> All() => [.. _watchers.Values.SelectMany(w => w)];

    public void Add(CacheWatcher watcher)
    {
        var demand = watcher.Demand;
        if (!_watchers.TryGetValue(demand, out var alike))
        {
            _watchers[demand] = alike = [];
        }

        alike.Add(watcher);
        if (!_fields.Contains(demand.Field))
        {
            _fields.Add(demand.Field);
        }
    }

    public void Remove(CacheWatcher watcher)
    {
        var demand = watcher.Demand;
        if (_watchers.TryGetValue(demand, out var alike) && alike.Remove(watcher) && alike.Count == 0)
        {
            _watchers.Remove(demand);
        }
    }

    /// <summary>Ends a watch and forgets it.</summary>
    public void End(CacheWatcher watcher)
    {
        watcher.Stop();
        Remove(watcher);
    }

    /// <summary>Offers a change, once, to all who may select the object as it was or as it is. Whose queue is full is ended.</summary>
    public void Offer(WatchCacheEvent change)
    {
        foreach (var field in _fields)
        {
            var value = ObjectFilter.ValueOf(change.Current ?? change.Previous!, field);
            Offer(change, field, value);
            if (change.Previous is { } previous && ObjectFilter.ValueOf(previous, field) is var before && before != value)
            {
                Offer(change, field, before);
            }
        }
    }

    private void Offer(WatchCacheEvent change, int field, string value)
    {
        if (!_watchers.TryGetValue((field, value), out var alike))
        {
            return;
        }

        foreach (var watcher in alike)
        {
            if (!watcher.Offer(change))
            {
                End(watcher);
            }
        }
    }
}
