using Trireme.Storage;

namespace Trireme.ApiServer.Cacher;

/// <summary>What a watch says happened; the names are those of the wire.</summary>
public enum WatchEventType
{
    Added,
    Modified,
    Deleted,
    Bookmark,
}

/// <summary>One change of an object, shared by all watchers. Immutable but for what is derived from it.</summary>
public sealed class WatchCacheEvent
{
    // Made for the watchers that are told now; the many events that are only remembered hold no second copy of their object.
    private WeakReference<CacheEntry>? _goneForm;
    private WeakReference<byte[]>?[]? _encoded;

    internal WatchCacheEvent(CacheEntry? current, CacheEntry? previous, Revision revision)
    {
        Current = current;
        Previous = previous;
        Revision = revision;
    }

    /// <summary>The object after the change; null when it is gone.</summary>
    public CacheEntry? Current { get; }

    /// <summary>The object before the change; null when it was created.</summary>
    public CacheEntry? Previous { get; }

    public Revision Revision { get; }

    /// <summary>The object's namespace.</summary>
    internal string? Namespace => (Current ?? Previous)!.Namespace;

    /// <summary>About how many bytes a watcher is sent.</summary>
    internal int Size => (Current ?? Previous)!.Utf8.Length;

    /// <summary>
    /// What is said of an object that is gone, or that a watcher's selector matched before but no longer: the previous state under this revision.
    /// </summary>
    internal CacheEntry GoneForm
    {
        get
        {
            if (_goneForm?.TryGetTarget(out var known) == true)
            {
                return known;
            }

            var made = Previous!.WithRevision(Revision);
            _goneForm = new WeakReference<CacheEntry>(made);
            return made;
        }
    }

    /// <summary>The object in Protobuf, encoded by the first watcher that is told for all that are told with it; null when it has no message.</summary>
    /// <param name="shape">Whole, or the metadata.</param>
    /// <param name="entry"><see cref="Current"/> or <see cref="GoneForm"/>.</param>
    internal byte[]? Encoded(ProtobufShape shape, CacheEntry entry)
    {
        var forms = LazyInitializer.EnsureInitialized(ref _encoded, static () => new WeakReference<byte[]>?[4]);
        ref var form = ref forms[(shape.IsMetadata ? 2 : 0) + (entry == Current ? 0 : 1)];
        lock (forms)
        {
            if (form?.TryGetTarget(out var known) == true)
            {
                return known;
            }

            var made = shape.Encode(entry);
            form = made is null ? null : new WeakReference<byte[]>(made);
            return made;
        }
    }
}

/// <summary>An event as one watcher is to see it. A bookmark has no event, only a revision.</summary>
internal readonly record struct WatcherEvent(WatchEventType Type, WatchCacheEvent? Event, Revision Revision)
{
    /// <summary>The object to send.</summary>
    public CacheEntry Object => Type == WatchEventType.Deleted ? Event!.GoneForm : Event!.Current!;
}
