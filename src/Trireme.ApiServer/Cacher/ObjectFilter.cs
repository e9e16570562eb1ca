using Trireme.Api;
using Trireme.Api.Selectors;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Cacher;

/// <summary>
/// Which objects a list or watch is about: namespace, labels, fields and shard, answered from what is kept beside the bytes.
/// Immutable; matching allocates nothing.
/// </summary>
internal sealed class ObjectFilter
{
    private const int NameIndex = -1;
    private const int NamespaceIndex = -2;
    private const int NoIndex = -3;

    private readonly string? _namespace;
    private readonly LabelRequirements _labels;
    private readonly FieldCondition[] _fields;

    private ObjectFilter(string? @namespace, LabelRequirements labels, FieldCondition[] fields)
    {
        _namespace = @namespace;
        _labels = labels;
        _fields = fields;
    }

    /// <summary>Null for all shards.</summary>
    public ShardSelector? Shard { get; private init; }

    /// <inheritdoc cref="RequestInfo.OwnershipOnly"/>
    public bool OwnershipOnly { get; private init; }

    /// <summary>Whether every object of the namespace is selected.</summary>
    public bool MatchesAll => _fields.Length == 0 && _labels.MatchesEverything && Shard is null;

    /// <summary>A field, and the value that every selected object has in it. Where nothing of the kind is demanded, a field that is empty in all objects.</summary>
    public (int Field, string Value) Demand =>
        _fields.Where(f => f.IsEqual).Select(f => (f.Index, f.Value)).FirstOrDefault(_namespace is null ? (NoIndex, "") : (NamespaceIndex, _namespace));

    /// <summary>The objects of a range that <see cref="Matches"/> needs to be asked about: a node's list of its pods does not touch those of ten thousand others.</summary>
    public ObjectRange Candidates(ObjectRange range) =>
        Demand is ( >= 0 and var field, var value) ? range with { Sieve = (field, ObjectSnapshot.Chunk.Fingerprint(value)) } : range;

    /// <summary>What an object has in a field, as numbered in <see cref="Demand"/>.</summary>
    public static string ValueOf(CacheEntry entry, int field) => field switch
    {
        NoIndex => "",
        NameIndex => entry.Name,
        NamespaceIndex => entry.Namespace ?? "",
        _ => entry.Fields[field],
    };

    /// <summary>Reads the selectors of a list or watch.</summary>
    /// <exception cref="ApiStatusException">A selector is malformed or names a field that cannot be selected.</exception>
    public static ObjectFilter Create(CachedResource resource, RequestInfo info)
    {
        ShardSelector? shard = null;
        if (!LabelRequirements.TryParse(info.LabelSelector, out var labels, out var error)
            || !FieldRequirements.TryParse(info.FieldSelector, out var fields, out error)
            || !fields.TryBind(resource.Definition, out fields, out error)
            || (resource.HasShards && info.ShardSelector.Length > 0 && !ShardSelector.TryParse(info.ShardSelector, out shard, out error)))
        {
            throw new ApiStatusException(ApiStatus.BadRequest(error));
        }

        return new ObjectFilter(
            resource.Namespaced && info.Namespace.Length > 0 ? info.Namespace : null,
            labels,
            [.. fields.Requirements.Select(r => FieldCondition.Of(resource, r))])
        {
            Shard = shard,
            OwnershipOnly = info.OwnershipOnly,
        };
    }

    /// <summary>Whether the selectors match an object; its namespace is the caller's business.</summary>
    public bool Matches(CacheEntry entry)
    {
        foreach (var field in _fields)
        {
            if (!field.Matches(entry))
            {
                return false;
            }
        }

        if (Shard?.Matches(entry.Metadata) == false)
        {
            return false;
        }

        if (_labels.MatchesEverything)
        {
            return true;
        }

        for (var i = 0; i < _labels.Requirements.Count; i++)
        {
            var requirement = _labels.Requirements[i];
            if (!requirement.Matches(entry.Labels.TryGetValue(requirement.Key, out var value) ? value : null))
            {
                return false;
            }
        }

        return !_labels.MatchesNothing;
    }

    /// <summary>What a watcher of these objects is to be told of a change; false for nothing.</summary>
    public bool TryTranslate(WatchCacheEvent cacheEvent, out WatchEventType type)
    {
        type = default;
        if (_namespace is not null && !string.Equals(cacheEvent.Namespace, _namespace, StringComparison.Ordinal))
        {
            return false;
        }

        var before = cacheEvent.Previous is not null && Matches(cacheEvent.Previous);
        var after = cacheEvent.Current is not null && Matches(cacheEvent.Current);
        type = after ? before ? WatchEventType.Modified : WatchEventType.Added : WatchEventType.Deleted;
        var isUnwanted = OwnershipOnly && before && after && !MayConcernOwners(cacheEvent.Previous!) && !MayConcernOwners(cacheEvent.Current!);
        return (before || after) && !isUnwanted;
    }

    // A label with one of these names only costs an event.
    private static bool MayConcernOwners(CacheEntry entry) =>
        entry.Metadata.IndexOf("\"ownerReferences\""u8) >= 0 || entry.Metadata.IndexOf("\"deletionTimestamp\""u8) >= 0;

    /// <summary>A condition on one of the values kept beside an object.</summary>
    private readonly record struct FieldCondition(int Index, string Value, bool IsEqual)
    {
        public static FieldCondition Of(CachedResource resource, FieldRequirement requirement)
        {
            var index = requirement.Field switch
            {
                "metadata.name" => NameIndex,
                "metadata.namespace" => NamespaceIndex,
                _ => IndexOf(resource.FieldPaths, requirement.Field),
            };
            return new FieldCondition(index, requirement.Value, requirement.IsEqual);
        }

        public bool Matches(CacheEntry entry) => string.Equals(ValueOf(entry, Index), Value, StringComparison.Ordinal) == IsEqual;

        private static int IndexOf(IReadOnlyList<string> paths, string path)
        {
            for (var i = 0; i < paths.Count; i++)
            {
                if (paths[i] == path)
                {
                    return i;
                }
            }

            throw new ArgumentException($"No selectable field {path}", nameof(path));
        }
    }
}
