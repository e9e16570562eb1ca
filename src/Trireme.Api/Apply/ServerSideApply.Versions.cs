using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.Apply;

/// <summary>
/// Managers that speak different versions. A set of fields cannot be converted, only objects can: so each manager's fields are held against the change as it looks in that
/// manager's version. Who spoke a version that is gone owns nothing any more.
/// </summary>
public static partial class ServerSideApply
{
    /// <summary>Whether an object has a manager of another version than its own: only then the methods that convert are needed.</summary>
    public static bool HasOtherVersions(ApiDocument obj) => obj.Metadata.ManagedFields?.Objects.Any(e => e.GetString("apiVersion") != obj.ApiVersion) == true;

    /// <summary><see cref="Apply"/> to an object that <see cref="HasOtherVersions"/>. What a conversion throws is passed on.</summary>
    public static async ValueTask<ApplyResult> ApplyAsync(
        ApiDocument live, ApiDocument applied, ResourceDefinition resource, IKindVersions versions, string manager, bool force, string? subresource, DateTimeOffset now,
        CancellationToken cancellationToken)
    {
        if (Decode(applied, resource) is { } refusal)
        {
            return refusal;
        }

        try
        {
            var merging = Merge(live, applied, resource, Own(applied, resource, manager, subresource, now));
            await PruneAsync(merging, versions, cancellationToken);
            return Settle(merging, force, await CompareElsewhereAsync(live, merging.Merged, resource, versions, merging.Others, withStatus: true, cancellationToken));
        }
        catch (FieldWalkException e)
        {
            return Untyped(applied, resource, e.Message);
        }
    }

    /// <summary>Records who changed what in a write that is no apply, of an object that <see cref="HasOtherVersions"/>. What a conversion throws is passed on; nothing is recorded then.</summary>
    public static async ValueTask TrackUpdateAsync(
        ApiDocument existing, ApiDocument updated, ResourceDefinition resource, IKindVersions versions, string manager, string? subresource, DateTimeOffset now, CancellationToken cancellationToken)
    {
        Dictionary<string, FieldComparison>? elsewhere = null;
        try
        {
            var entries = ManagedFields.Read(updated) is [_, ..] edited ? edited : ManagedFields.Read(existing);
            elsewhere = await CompareElsewhereAsync(existing, updated, resource, versions, entries, withStatus: subresource is not null || !resource.HasStatus, cancellationToken);
        }
        catch (FieldWalkException)
        {
            // In that version the object breaks its schema: its managers lose what has the same name here.
        }

        TrackUpdate(existing, updated, resource, manager, subresource, now, elsewhere);
    }

    /// <summary>A change as a manager sees it; null when its version is gone. Without <paramref name="elsewhere"/> all versions are taken to be alike.</summary>
    private static FieldComparison? SeenBy(FieldManagerEntry entry, ResourceDefinition resource, FieldComparison here, Dictionary<string, FieldComparison>? elsewhere) =>
        elsewhere is null || entry.ApiVersion == resource.ApiVersion ? here : elsewhere.GetValueOrDefault(entry.ApiVersion);

    /// <summary>A change in each of the other versions that managers speak.</summary>
    private static async ValueTask<Dictionary<string, FieldComparison>> CompareElsewhereAsync(
        ApiDocument old, ApiDocument updated, ResourceDefinition resource, IKindVersions versions, List<FieldManagerEntry> entries, bool withStatus, CancellationToken cancellationToken)
    {
        var walker = new FieldWalker(resource.Schema.IsCustom);
        var here = Compare(walker, old, updated, resource.Schema.Root, withStatus);
        var result = new Dictionary<string, FieldComparison>(StringComparer.Ordinal);
        foreach (var version in entries.Select(e => e.ApiVersion).Distinct().Where(v => v != resource.ApiVersion))
        {
            if (versions.SchemaOf(version) is { } schema)
            {
                // No change is none in every version, and costs no call.
                result[version] = !here.IsSame && await versions.ConvertAsync([Bare(old), Bare(updated)], version, cancellationToken) is [var before, var after]
                    ? Compare(walker, before, after, schema, withStatus)
                    : here;
            }
        }

        return result;
    }

    /// <summary>Drops what the applier named last time, in whatever version, and nobody owns now, in whatever version.</summary>
    /// <remarks>
    /// The object travels through the versions twice, whole and pruned, and only their difference is taken from the real one: what a conversion loses on the way is not lost for it.
    /// </remarks>
    private static async ValueTask PruneAsync(Merging merging, IKindVersions versions, CancellationToken cancellationToken)
    {
        if (merging.Previous is not { } previous || versions.SchemaOf(previous.ApiVersion) is not { } previousSchema)
        {
            return;
        }

        var walker = merging.Walker;
        var owned = merging.Others.Append(merging.Own).GroupBy(e => e.ApiVersion).ToDictionary(g => g.Key, g => new FieldSet().Union(g.Select(e => e.Fields)));
        var givenUp = previous.Fields.Difference(owned.GetValueOrDefault(previous.ApiVersion) ?? new FieldSet());
        if (givenUp.IsEmpty)
        {
            return;
        }

        var whole = (await versions.ConvertAsync([Bare(merging.Merged)], previous.ApiVersion, cancellationToken))[0];
        var pruned = whole.Clone();
        walker.Remove(pruned.Root, givenUp, owned.GetValueOrDefault(previous.ApiVersion) ?? new FieldSet(), previousSchema);

        // In each other version what is owned there comes back.
        foreach (var (version, fields) in owned.Where(o => o.Key != previous.ApiVersion))
        {
            if (versions.SchemaOf(version) is { } schema)
            {
                await MoveAsync(version);
                var (gone, kept) = (Gone(schema), Present(schema).Union(fields));
                walker.Remove((pruned = whole.Clone()).Root, gone, kept, schema);
            }
        }

        // A struct that has come back in part also keeps what nobody owns in it.
        await MoveAsync(previous.ApiVersion);
        var left = Present(previousSchema);
        walker.Remove((pruned = whole.Clone()).Root, givenUp, left, previousSchema);

        await MoveAsync(merging.Resource.ApiVersion);
        walker.Remove(merging.Merged.Root, Gone(merging.Resource.Schema.Root), Present(merging.Resource.Schema.Root), merging.Resource.Schema.Root);

        FieldSet Gone(SchemaNode schema) => walker.Compare(whole.Root, pruned.Root, schema).Removed;

        FieldSet Present(SchemaNode schema) => walker.Compare(null, pruned.Root, schema).Added;

        async ValueTask MoveAsync(string version)
        {
            var both = await versions.ConvertAsync([whole, pruned], version, cancellationToken);
            (whole, pruned) = (both[0], both[1]);
        }
    }

    /// <summary>A copy for a conversion, which has no use for the owners.</summary>
    private static ApiDocument Bare(ApiDocument obj)
    {
        var copy = obj.Clone();
        copy.Metadata.ManagedFields = null;
        return copy;
    }
}
