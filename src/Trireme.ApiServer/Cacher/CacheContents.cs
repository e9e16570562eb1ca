using System.Collections.Immutable;
using Trireme.Storage;

namespace Trireme.ApiServer.Cacher;

/// <summary>What a list of the store makes for a cache, page by page, so that the stored values need not all be in memory beside it. Not thread-safe.</summary>
internal sealed class CacheContents(WatchCache cache)
{
    private readonly ObjectIndexer _indexer = new(cache.Resource.FieldPaths);
    private readonly ObjectSnapshot _before = cache.Read().Snapshot;
    private readonly List<CacheEntry> _objects = [];
    private bool _isOrdered = true;

    /// <summary>Whom it is for.</summary>
    public WatchCache Cache => cache;

    /// <summary>Keys of values that cannot be read, with the reason.</summary>
    public ImmutableDictionary<string, string> Unreadable { get; private set; } = ImmutableDictionary.Create<string, string>(StringComparer.Ordinal);

    /// <summary>Reads stored values.</summary>
    /// <returns>These contents.</returns>
    public CacheContents Add(IEnumerable<StoredEntry> entries)
    {
        foreach (var entry in entries)
        {
            var known = _before.Find(entry.Key);
            if (cache.Index(entry, known, _indexer, out var fault) is not { } read)
            {
                Unreadable = Unreadable.SetItem(entry.Key, fault!);
                continue;
            }

            _isOrdered &= _objects.Count == 0 || string.CompareOrdinal(_objects[^1].Key, read.Key) < 0;

            // Observers are not told of what has not changed, and would hold its bytes a second time.
            _objects.Add(known is not null && known.Utf8.AsSpan().SequenceEqual(read.Utf8) ? known : read);
        }

        return this;
    }

    /// <summary>The objects that could be read.</summary>
    public ObjectSnapshot ToSnapshot()
    {
        if (!_isOrdered)
        {
            _objects.Sort(static (a, b) => string.CompareOrdinal(a.Key, b.Key));
        }

        return ObjectSnapshot.Create(_objects);
    }
}
