using Trireme.Primitives;
using Trireme.Storage;

namespace Trireme.ApiServer.Cacher;

/// <summary>The recent changes of a resource, so that a watch can resume where it broke off. Not thread-safe.</summary>
/// <remarks>
/// Keeps the newest <see cref="CountMin"/> changes and everything younger than <see cref="AgeMin"/>, but no more than
/// <see cref="CountMax"/> changes or <see cref="BytesMax"/> bytes of replaced versions, which nothing else holds any more.
/// Older changes stay only within <see cref="OldBytesMax"/>, so that large objects which were deleted long ago take no memory.
/// Invariant: every change after <see cref="Horizon"/> is here.
/// </remarks>
internal sealed class EventRing(TimeProvider time)
{
    public const int CountMin = 1024;
    public const int CountMax = 65_536;
    public const long BytesMax = 64L << 20;
    public const long OldBytesMax = 1L << 20;

    /// <summary>A client that lost its server finds another and resumes well within this.</summary>
    public static readonly TimeSpan AgeMin = TimeSpan.FromSeconds(75);

    private readonly Ring<(WatchCacheEvent Event, long AddedAt, int ReplacedBytes)> _items = new();
    private long _bytes;

    /// <summary>A watch that has seen everything up to here, or later, can be resumed.</summary>
    public Revision Horizon { get; private set; }

    /// <summary>Forgets everything; history begins after <paramref name="revision"/>.</summary>
    public void Reset(Revision revision)
    {
        _items.Clear();
        _bytes = 0;
        Horizon = revision;
    }

    /// <summary>Adds a change that is newer than all before.</summary>
    public void Add(WatchCacheEvent change)
    {
        var now = time.GetTimestamp();
        var replaced = change.Previous?.Utf8.Length ?? 0;
        _items.Add((change, now, replaced));
        _bytes += replaced;
        Evict(now);
    }

    /// <summary>Forgets what has become too old, also when nothing changes any more.</summary>
    public void Expire() => Evict(time.GetTimestamp());

    /// <summary>The changes after a revision that is not before <see cref="Horizon"/>.</summary>
    public WatchCacheEvent[] After(Revision revision)
    {
        var first = _items.FirstAfter(revision.Value, static (item, bound) => item.Event.Revision.Value <= bound);
        var events = new WatchCacheEvent[_items.Count - first];
        for (var i = 0; i < events.Length; i++)
        {
            events[i] = _items[first + i].Event;
        }

        return events;
    }

    private void Evict(long now)
    {
        while (_items.Count > 1 && MustEvictOldest(now))
        {
            var (oldest, _, replaced) = _items.Take();
            _bytes -= replaced;
            Horizon = oldest.Revision;
        }
    }

    private bool MustEvictOldest(long now) =>
        _items.Count > CountMax
        || _bytes > BytesMax
        || ((_items.Count > CountMin || _bytes > OldBytesMax) && time.GetElapsedTime(_items[0].AddedAt, now) > AgeMin);
}
