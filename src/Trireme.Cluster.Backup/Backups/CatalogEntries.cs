using System.Collections;

namespace Trireme.Cluster.Backups;

/// <summary>Where in a volume's chunks one tar entry is. It takes 32 bytes.</summary>
internal readonly struct CatalogEntry(UInt128 stamp, bool isLate, long offset, long length)
{
    private readonly long _lengthAndKind = (length << 1) | (isLate ? 1L : 0L);

    public long Offset { get; } = offset;

    public UInt128 Stamp { get; } = stamp;

    public long Length => _lengthAndKind >> 1;

    public bool IsLate => (_lengthAndKind & 1) != 0;
}

/// <summary>The entries of a <see cref="FileCatalog"/>. Unlike a list, it needs no second copy to grow.</summary>
internal sealed class CatalogEntries : IEnumerable<CatalogEntry>
{
    // Below the size at which an array goes to the large object heap.
    private const int PageLength = 2048;

    private readonly List<CatalogEntry[]> _pages = [];

    public int Count { get; private set; }

    public ref CatalogEntry this[int index] => ref _pages[index / PageLength][index % PageLength];

    public void Add(CatalogEntry entry)
    {
        if (Count == _pages.Count * PageLength)
        {
            _pages.Add(new CatalogEntry[PageLength]);
        }

        this[Count++] = entry;
    }

    /// <summary>Removes the other entries, and keeps the order.</summary>
    public void Keep(Func<int, bool> isKept)
    {
        var count = 0;
        for (var index = 0; index < Count; index++)
        {
            if (isKept(index))
            {
                this[count++] = this[index];
            }
        }

        Count = count;
        var pages = (count + PageLength - 1) / PageLength;
        _pages.RemoveRange(pages, _pages.Count - pages);
    }

    /// <summary>A function that finds the index of a present entry by its stamp, or returns -1.</summary>
    /// <remarks>A node chooses the stamps, and could make them collide in a hash table.</remarks>
    public Func<UInt128, int> IndexByStamp()
    {
        // Each pass of a backup calls this, so it does not copy the stamps.
        var indexes = Enumerable.Range(0, Count).ToArray();
        Array.Sort(indexes, (left, right) => this[left].Stamp.CompareTo(this[right].Stamp));
        return stamp =>
            indexes.AsSpan().BinarySearch(new WantedStamp(this, stamp)) is >= 0 and var found ? indexes[found] : -1;
    }

    public IEnumerator<CatalogEntry> GetEnumerator()
    {
        for (var index = 0; index < Count; index++)
        {
            yield return this[index];
        }
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private readonly struct WantedStamp(CatalogEntries entries, UInt128 stamp) : IComparable<int>
    {
        public int CompareTo(int other) => stamp.CompareTo(entries[other].Stamp);
    }
}
