using Trireme.ApiServer.Cacher;
using Trireme.ApiServer.Requests;
using Trireme.Storage;

namespace Trireme.ApiServer.Registry;

/// <summary>Read access for the rest of the server.</summary>
public sealed partial class ResourceRegistry
{
    private volatile bool _wasSynced; // every cache, custom resources included, has been filled at one moment

    /// <inheritdoc/>
    public IReadOnlyList<string> UnsyncedResources
    {
        get
        {
            // A resource that is defined later is filled while the server serves: that is no reason to send everybody's clients away. Nor is a webhook, which may need this server to start.
            List<string> unsynced =
            [
                .. _resources.Values.Where(r => !r.Cache.Filled.IsCompleted && !(_wasSynced && r.Definition.IsCustom) && r.Cache.Feed is null)
                    .Select(r => r.Stored.Name).Order(StringComparer.Ordinal),
            ];
            _wasSynced |= unsynced.Count == 0;
            return unsynced;
        }
    }

    /// <inheritdoc/>
    public IReadOnlyList<Api.Schema.ResourceDefinition> Definitions => _definitions;

    /// <inheritdoc/>
    public TimeSpan SinceLastChange => _reflector.SinceLastChange;

    /// <inheritdoc/>
    public IEnumerable<(string Resource, int Count)> ObjectCounts => _resources.Values.Select(r => (r.Stored.Name, r.Cache.Read().Snapshot.Count));

    /// <inheritdoc/>
    public bool Has(string group, string resource) => Find(group, resource) is not null;

    /// <inheritdoc/>
    public bool HasSynced(string group, string resource) => Resource(group, resource).Cache.Filled.IsCompleted;

    /// <inheritdoc/>
    public CachedObject? Get(string group, string resource, string? @namespace, string name) =>
        Resource(group, resource).Cache is var cache && cache.Find(@namespace, name) is { } entry ? ToObject(cache, entry) : null;

    /// <inheritdoc/>
    public IReadOnlyList<CachedObject> List(string group, string resource, string? @namespace = null) => List(Resource(group, resource).Cache, @namespace);

    /// <inheritdoc/>
    public IDisposable Subscribe(string group, string resource, IResourceObserver observer)
    {
        var subscription = new Subscription(Resource(group, resource).Cache, observer);
        subscription.Begin();
        return subscription;
    }

    /// <inheritdoc/>
    public async ValueTask WaitUntilCurrentAsync(string group, string resource, CancellationToken cancellationToken)
    {
        var cache = Resource(group, resource).Cache;
        await (cache.Feed is null ? cache.Filled : Task.CompletedTask).WaitAsync(cancellationToken);
        if (!await _consistentReads.ConfirmAsync(cancellationToken))
        {
            throw new StoreUnavailableException("Failed to get the current datastore revision", mayHaveApplied: false);
        }

        await (cache.Feed?.CatchUpAsync(cancellationToken) ?? Task.CompletedTask);
    }

    /// <inheritdoc/>
    public IReadOnlyList<string> Unreadable(string group, string resource) => Resource(group, resource).Cache.Unreadable("");

    private static List<CachedObject> List(WatchCache cache, string? @namespace)
    {
        var objects = new List<CachedObject>();
        foreach (var entry in cache.Read().Snapshot.Range(cache.Resource.PrefixOf(@namespace)))
        {
            objects.Add(ToObject(cache, entry));
        }

        return objects;
    }

    private static CachedObject ToObject(WatchCache cache, CacheEntry entry) =>
        new(entry.Namespace ?? "", entry.Name, entry.Revision.Value, entry.Utf8) { Selectable = (cache.Resource.FieldPaths, entry.Fields) };

    private RegisteredResource Resource(string group, string plural) =>
        Find(group, plural) ?? throw new ArgumentException($"No resource {plural} in group \"{group}\"", nameof(plural));

    private RegisteredResource? Find(string group, string plural)
    {
        // Nearly all that admission asks for, several times a write.
        if (_resources.TryGetValue((group, "v1", plural), out var usual) && !usual.Definition.IsCustom)
        {
            return usual;
        }

        foreach (var (key, resource) in _resources)
        {
            if (key.Group == group && key.Plural == plural)
            {
                // The stored version needs no webhook.
                return resource.Definition.IsCustom ? _resources.GetValueOrDefault((group, resource.Definition.StorageKind.Version, plural), resource) : resource;
            }
        }

        return null;
    }

    private sealed class Subscription(WatchCache cache, IResourceObserver observer) : ICacheObserver, IDisposable
    {
        public void Begin() => cache.Subscribe(this);

        public void OnSet(CacheEntry entry) => observer.OnChange(ResourceChangeType.Set, ToObject(cache, entry));

        public void OnDeleted(CacheEntry entry) => observer.OnChange(ResourceChangeType.Deleted, ToObject(cache, entry));

        public void OnSynced() => observer.OnSynced();

        public void Dispose() => cache.Unsubscribe(this);
    }
}
