namespace Trireme.ApiServer.Cacher;

/// <summary>
/// The objects of a resource at one moment, ordered by key; never changes, so a list that takes seconds to send stays consistent.
/// </summary>
/// <remarks>
/// Two levels of arrays: a change copies one chunk, changes that come together copy the table of chunks once, and the rest is shared.
/// Every chunk knows the sum of its sizes, so the length of a response is known before its first byte.
/// Keys are compared by UTF-16 code unit, which for the characters that names may have is the store's order.
/// </remarks>
public sealed class ObjectSnapshot
{
    /// <summary>Full chunks split in two; 256 references are 2 KB, the cost of a change.</summary>
    private const int ChunkCapacity = 256;

    private readonly Chunk[] _chunks;

    private ObjectSnapshot(Chunk[] chunks) => _chunks = chunks;

    public static ObjectSnapshot Empty { get; } = new([]);

    /// <summary>Number of objects.</summary>
    public int Count
    {
        get
        {
            var count = 0;
            foreach (var chunk in _chunks)
            {
                count += chunk.Items.Length;
            }

            return count;
        }
    }

    /// <summary>Builds a snapshot from objects in ascending order of their keys.</summary>
    public static ObjectSnapshot Create(IReadOnlyList<CacheEntry> ordered)
    {
        const int Fill = ChunkCapacity * 3 / 4;
        var chunks = new Chunk[(ordered.Count + Fill - 1) / Fill];
        for (var i = 0; i < chunks.Length; i++)
        {
            var items = new CacheEntry[Math.Min(Fill, ordered.Count - (i * Fill))];
            for (var j = 0; j < items.Length; j++)
            {
                items[j] = ordered[(i * Fill) + j];
            }

            chunks[i] = new Chunk(items);
        }

        return new ObjectSnapshot(chunks);
    }

    /// <summary>The object with this store key, or null.</summary>
    public CacheEntry? Find(string key) => Search(_chunks, key) is (var c, >= 0 and var i) ? _chunks[c].Items[i] : null;

    /// <summary>Begins the snapshot that follows this one.</summary>
    public Successor Edit() => new(this);

    /// <summary>The objects whose key begins with <paramref name="prefix"/>, in order.</summary>
    /// <param name="prefix">Ends with a slash.</param>
    /// <param name="start">First key that may be returned; null for all.</param>
    public ObjectRange Range(string prefix, string? start = null)
    {
        var end = string.Concat(prefix.AsSpan(0, prefix.Length - 1), [(char)(prefix[^1] + 1)]);
        var from = start is not null && string.CompareOrdinal(start, prefix) > 0 ? start : prefix;
        var (c, i) = Locate(from);
        var (endChunk, endIndex) = Locate(end);
        return string.CompareOrdinal(from, end) >= 0
            ? new ObjectRange(this, c, i, c, i)
            : new ObjectRange(this, c, i, endChunk, endIndex);
    }

    internal ReadOnlySpan<Chunk> Chunks => _chunks;

    /// <summary>Position of the first object whose key is not less than <paramref name="key"/>.</summary>
    private (int Chunk, int Index) Locate(string key)
    {
        var (c, i) = Search(_chunks, key);
        i = i >= 0 ? i : ~i;
        return c < _chunks.Length && i == _chunks[c].Keys.Length ? (c + 1, 0) : (c, i);
    }

    /// <summary>The chunk to which a key belongs, and its index there or the complement of where it would be.</summary>
    private static (int Chunk, int Index) Search(Chunk[] chunks, string key)
    {
        // The last chunk whose first key is not greater; else the first.
        int low = 1, high = chunks.Length - 1;
        while (low <= high)
        {
            var middle = (low + high) >>> 1;
            (low, high) = string.CompareOrdinal(chunks[middle].FirstKey, key) <= 0 ? (middle + 1, high) : (low, middle - 1);
        }

        return chunks.Length == 0 ? (0, ~0) : (high, chunks[high].IndexOf(key));
    }

    /// <summary>Changes that become one snapshot: the table of chunks is copied once for all of them. Not thread-safe.</summary>
    public sealed class Successor(ObjectSnapshot origin)
    {
        private ObjectSnapshot _published = origin;
        private Chunk[] _chunks = origin._chunks;

        /// <summary>The object with this store key after the changes so far, or null.</summary>
        public CacheEntry? Find(string key) => Search(_chunks, key) is (var c, >= 0 and var i) ? _chunks[c].Items[i] : null;

        /// <summary>Adds or replaces an object.</summary>
        public void Set(CacheEntry item)
        {
            if (_chunks.Length == 0)
            {
                _chunks = [new Chunk([item])];
                return;
            }

            var (c, i) = Search(_chunks, item.Key);
            var (keys, items, length) = (_chunks[c].Keys, _chunks[c].Items, _chunks[c].Utf8Length + item.Utf8.Length);
            if (i >= 0)
            {
                CacheEntry[] replaced = [.. items];
                replaced[i] = item;
                Replace(c, new Chunk(keys, replaced, length - items[i].Utf8.Length));
                return;
            }

            CacheEntry[] grown = [.. items.AsSpan(0, ~i), item, .. items.AsSpan(~i)];
            if (grown.Length <= ChunkCapacity)
            {
                Replace(c, new Chunk([.. keys.AsSpan(0, ~i), item.Key, .. keys.AsSpan(~i)], grown, length));
                return;
            }

            var half = grown.Length / 2;
            _chunks = [.. _chunks.AsSpan(0, c), new Chunk(grown[..half]), new Chunk(grown[half..]), .. _chunks.AsSpan(c + 1)];
        }

        /// <summary>Takes an object out, if it is there.</summary>
        public void Remove(string key)
        {
            if (Search(_chunks, key) is not (var c, >= 0 and var i))
            {
                return;
            }

            var (keys, items) = (_chunks[c].Keys, _chunks[c].Items);
            if (items.Length == 1)
            {
                _chunks = [.. _chunks.AsSpan(0, c), .. _chunks.AsSpan(c + 1)];
                return;
            }

            Replace(c, new Chunk([.. keys.AsSpan(0, i), .. keys.AsSpan(i + 1)], [.. items.AsSpan(0, i), .. items.AsSpan(i + 1)], _chunks[c].Utf8Length - items[i].Utf8.Length));
        }

        /// <summary>The objects as they are now. Further changes do not reach it.</summary>
        public ObjectSnapshot ToSnapshot() => _chunks == _published._chunks ? _published : _published = new ObjectSnapshot(_chunks);

        private void Replace(int index, Chunk chunk)
        {
            _chunks = _chunks == _published._chunks ? [.. _chunks] : _chunks;
            _chunks[index] = chunk;
        }
    }

    /// <summary>Up to <see cref="ChunkCapacity"/> objects in order; never empty.</summary>
    /// <param name="keys">Their keys, which a search reaches without fetching the objects from memory. Shared with the chunk before, unless one came or went.</param>
    /// <param name="items">The objects.</param>
    /// <param name="utf8Length">The sum of their sizes. A change reckons it from the one before, for the same reason.</param>
    internal sealed class Chunk(string[] keys, CacheEntry[] items, long utf8Length)
    {
        private ushort[]?[]? _fingerprints;

        public Chunk(CacheEntry[] items)
            : this(Array.ConvertAll(items, item => item.Key), items, items.Sum(item => (long)item.Utf8.Length))
        {
        }

        public string FirstKey { get; } = keys[0];

        public string[] Keys { get; } = keys;

        public CacheEntry[] Items { get; } = items;

        public long Utf8Length { get; } = utf8Length;

        /// <summary>Equal for equal values, within this process.</summary>
        public static ushort Fingerprint(string value) => (ushort)value.GetHashCode(StringComparison.Ordinal);

        /// <summary>What each object has in a selectable field. Made for the first list that asks, so that changes pay nothing; two who ask at once make the same.</summary>
        public ReadOnlySpan<ushort> Fingerprints(int field)
        {
            ref var known = ref (_fingerprints ??= new ushort[Items[0].Fields.Length][])[field];
            if (known is null)
            {
                var made = new ushort[Items.Length];
                for (var i = 0; i < made.Length; i++)
                {
                    made[i] = Fingerprint(Items[i].Fields[field]);
                }

                Volatile.Write(ref known, made);
            }

            return known;
        }

        /// <summary>Index of the key, or the complement of where it would be.</summary>
        public int IndexOf(string key)
        {
            int low = 0, high = Keys.Length - 1;
            while (low <= high)
            {
                var middle = (low + high) >>> 1;
                var order = string.CompareOrdinal(Keys[middle], key);
                if (order == 0)
                {
                    return middle;
                }

                if (order < 0)
                {
                    low = middle + 1;
                }
                else
                {
                    high = middle - 1;
                }
            }

            return ~low;
        }
    }
}
