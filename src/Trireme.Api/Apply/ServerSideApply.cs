using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.Apply;

/// <summary>What came of an apply.</summary>
/// <param name="Object">The object to write, its managedFields included; null when it failed.</param>
/// <param name="Error">409 with the conflicts, or 400; null when it worked.</param>
public sealed record ApplyResult(ApiDocument? Object, ApiStatus? Error);

/// <summary>
/// Server-side apply (KEP-555): a client says which fields it wants to have which values and thereby owns them; what it wanted before and no longer
/// names goes, and what others own is a conflict unless forced.
/// </summary>
/// <remarks>
/// Every create, update and patch records its manager too, so that an apply knows whose fields it would take. Objects stored without managedFields
/// (somebody asked to forget them) stay untracked until they are applied; their fields then belong to the manager <c>before-first-apply</c>.
/// </remarks>
public static partial class ServerSideApply
{
    private const string BeforeFirstApply = "before-first-apply";

    /// <summary>The field manager of <c>kubectl apply --server-side</c>, which takes over what <c>kubectl apply</c> did on the client's side.</summary>
    private const string Kubectl = "kubectl";

    private static readonly string[] s_unmanaged =
        ["f:name", "f:namespace", "f:creationTimestamp", "f:selfLink", "f:uid", "f:clusterName", "f:generation", "f:managedFields", "f:resourceVersion"];

    /// <summary>Lays an applied configuration over the live object.</summary>
    /// <param name="live">The stored object; null to create it.</param>
    /// <param name="applied">What the client sent; it is decoded in place.</param>
    /// <param name="resource">Their resource.</param>
    /// <param name="manager">The <c>fieldManager</c>.</param>
    /// <param name="force">Whether fields are taken from other managers.</param>
    /// <param name="subresource">The subresource that is applied to; null for the main resource.</param>
    /// <param name="now">Time of the request.</param>
    public static ApplyResult Apply(
        ApiDocument? live, ApiDocument applied, ResourceDefinition resource, string manager, bool force, string? subresource, DateTimeOffset now)
    {
        if (Decode(applied, resource) is { } refusal)
        {
            return refusal;
        }

        try
        {
            var own = Own(applied, resource, manager, subresource, now);
            if (live is null)
            {
                var created = applied.Clone();
                ManagedFields.Write(created, [own]);
                return new ApplyResult(created, null);
            }

            // 1. Lay the configuration over the live object. 2. Drop what this manager gave up and nobody else owns.
            var merging = Merge(live, applied, resource, own);
            if (merging.Previous is { } previous)
            {
                var kept = own.Fields.Union(merging.Others.Select(e => e.Fields));
                merging.Walker.Remove(merging.Merged.Root, previous.Fields.Difference(own.Fields), kept, resource.Schema.Root);
            }

            return Settle(merging, force, null);
        }
        catch (FieldWalkException e)
        {
            return Untyped(applied, resource, e.Message);
        }
    }

    /// <summary>Records who set which fields of a new object.</summary>
    /// <param name="obj">The object, with its defaults; its managedFields are replaced, those that the client gave stay beside its own.</param>
    /// <param name="resource">Its resource.</param>
    /// <param name="manager">The <c>fieldManager</c>, or the client's name.</param>
    /// <param name="now">Time of the request.</param>
    public static void TrackCreate(ApiDocument obj, ResourceDefinition resource, string manager, DateTimeOffset now)
    {
        if (IsReset(obj.Metadata.ManagedFields))
        {
            obj.Metadata.ManagedFields = null;
            return;
        }

        try
        {
            var entries = ManagedFields.Read(obj);
            var set = Everything(HasOwnedDrops(obj.Root) ? new ApiDocument((ApiObject)AsGiven(obj.Root.Clone())) : obj, resource);

            var own = new FieldManagerEntry(manager, FieldManagerEntry.Update, resource.ApiVersion, "", ManagedFields.Format(now), set);
            ManagedFields.Write(obj, [.. entries.Where(e => e.Identity != own.Identity), own]);
        }
        catch (FieldWalkException)
        {
            // Validation will speak of what is wrong with the object.
            obj.Metadata.ManagedFields = null;
        }
    }

    /// <summary>Records who changed what in a write that is no apply; does nothing for objects that are not tracked.</summary>
    /// <param name="existing">The object before.</param>
    /// <param name="updated">The object after; its managedFields are replaced.</param>
    /// <param name="resource">Their resource.</param>
    /// <param name="manager">The <c>fieldManager</c>, or the client's name.</param>
    /// <param name="subresource">The subresource that is written; null for the main resource.</param>
    /// <param name="now">Time of the request.</param>
    public static void TrackUpdate(
        ApiDocument existing, ApiDocument updated, ResourceDefinition resource, string manager, string? subresource, DateTimeOffset now) =>
        TrackUpdate(existing, updated, resource, manager, subresource, now, null);

    private static void TrackUpdate(
        ApiDocument existing, ApiDocument updated, ResourceDefinition resource, string manager, string? subresource, DateTimeOffset now, Dictionary<string, FieldComparison>? elsewhere)
    {
        if (IsReset(updated.Metadata.ManagedFields))
        {
            updated.Metadata.ManagedFields = null;
            return;
        }

        // A client may edit the entries themselves, as kubectl does when it moves to server-side apply.
        var entries = ManagedFields.Read(updated);
        if (entries.Count == 0)
        {
            entries = ManagedFields.Read(existing);
        }

        if (entries.Count == 0)
        {
            updated.Metadata.ManagedFields = null;
            return;
        }

        try
        {
            var walker = new FieldWalker(resource.Schema.IsCustom);
            var comparison = Compare(walker, existing, updated, resource.Schema.Root, withStatus: subresource is not null || !resource.HasStatus);
            var changed = comparison.Changed;
            entries.RemoveAll(e => SeenBy(e, resource, comparison, elsewhere) is null);

            // Who scales what nobody has a number for takes no ownership: a later apply of one is no conflict.
            if (!comparison.IsSame && (subresource != "scale" || entries.Exists(e => !e.Fields.Intersection(SeenBy(e, resource, comparison, elsewhere)!.Changed).IsEmpty)))
            {
                var own = new FieldManagerEntry(manager, FieldManagerEntry.Update, resource.ApiVersion, subresource ?? "", ManagedFields.Format(now), new FieldSet());
                var previous = entries.Find(e => e.Identity == own.Identity);
                var mine = previous?.Fields ?? new FieldSet();
                own = changed.IsEmpty || subresource == "scale" ? own with { Time = previous?.Time } : own;
                entries = [.. entries.Where(e => e.Identity != own.Identity).Select(e => e.Without(SeenBy(e, resource, comparison, elsewhere)!))];
                entries.Add(own with { Fields = mine.Difference(comparison.Removed).Union(changed) });
            }

            ManagedFields.Write(updated, entries);
        }
        catch (FieldWalkException)
        {
            // The object breaks its own schema (an element without its key): validation speaks of that, ownership stays as it was.
            updated.Metadata.ManagedFields = (ApiArray?)existing.Metadata.ManagedFields?.DeepClone();
        }
    }

    /// <returns>The refusal; null when the configuration fits its kind.</returns>
    private static ApplyResult? Decode(ApiDocument applied, ResourceDefinition resource)
    {
        if (applied.Metadata.ManagedFields is not null)
        {
            return Failed(ApiStatus.BadRequest("metadata.managedFields must be nil"));
        }

        var findings = ObjectDecoder.DecodePartial(applied.Root, resource.Schema.Root, resource.Schema.IsCustom);
        return findings.Error is null && findings.UnknownFields.Count == 0
            ? null
            : Untyped(applied, resource, findings.Error ?? string.Join(", ", findings.UnknownFields.Select(f => $".{f}: field not declared in schema")));
    }

    /// <summary>The entry that the applier will have.</summary>
    private static FieldManagerEntry Own(ApiDocument applied, ResourceDefinition resource, string manager, string? subresource, DateTimeOffset now)
    {
        KeepOwnPart(applied, resource, subresource);
        var wanted = Managed(new FieldWalker(resource.Schema.IsCustom).ToSet(applied.Root, resource.Schema.Root), resource.Schema.Root);
        return new FieldManagerEntry(manager, FieldManagerEntry.Apply, resource.ApiVersion, subresource ?? "", ManagedFields.Format(now), wanted);
    }

    private static Merging Merge(ApiDocument live, ApiDocument applied, ResourceDefinition resource, FieldManagerEntry own)
    {
        var entries = ManagedFields.Read(live);
        if (entries.Count == 0)
        {
            var before = live.Metadata.CreationTimestamp is { } time ? ManagedFields.Format(time) : null;
            entries.Add(new FieldManagerEntry(
                BeforeFirstApply, FieldManagerEntry.Update, live.ApiVersion, "", before, Everything(live, resource)));
        }

        var walker = new FieldWalker(resource.Schema.IsCustom);
        var merged = new ApiDocument((ApiObject)walker.Merge(live.Root, applied.Root, resource.Schema.Root));
        return new Merging(live, applied, merged, resource, walker, own, entries.Find(e => e.Identity == own.Identity), entries.FindAll(e => e.Identity != own.Identity));
    }

    /// <summary>The last step of an apply: whoever else owns what changes now is in conflict, or loses it.</summary>
    private static ApplyResult Settle(Merging merging, bool force, Dictionary<string, FieldComparison>? elsewhere)
    {
        var (live, applied, merged, resource, walker, own, previous, _) = merging;
        var (schema, manager) = (resource.Schema.Root, own.Manager);
        var comparison = Compare(walker, live, merged, schema);
        var others = merging.Others.Select(e => (Entry: e, Seen: SeenBy(e, resource, comparison, elsewhere))).Where(o => o.Seen is not null).ToList();
        var conflicts = others.Select(o => (o.Entry, Fields: o.Entry.Fields.Intersection(o.Seen!.Changed))).Where(c => !c.Fields.IsEmpty).ToList();
        if (conflicts.Count > 0 && !force)
        {
            var allowed = manager == Kubectl ? LastAppliedSet(live, walker, schema) : new FieldSet();
            conflicts = [.. conflicts.Select(c => (c.Entry, Fields: c.Fields.Difference(allowed))).Where(c => !c.Fields.IsEmpty)];
            if (conflicts.Count > 0)
            {
                return Failed(Conflict(conflicts));
            }
        }

        if (manager == Kubectl && live.Metadata.Annotations?.ContainsKey(WellKnownAnnotations.LastApplied) == true)
        {
            merged.Metadata.SetAnnotation(WellKnownAnnotations.LastApplied, ConfigurationText(applied));
        }

        if (comparison.IsSame)
        {
            own = own with { Time = previous?.Time };
        }

        ManagedFields.Write(merged, [.. others.Select(o => o.Entry.Without(o.Seen!)), own]);
        return new ApplyResult(merged, null);
    }

    /// <summary>With name and kind as Go prints them: <c>default/web; apps/v1, Kind=Deployment</c>.</summary>
    private static ApplyResult Untyped(ApiDocument applied, ResourceDefinition resource, string detail) => Failed(ApiStatus.BadRequest(
        $"failed to create typed patch object ({applied.Metadata.Namespace}/{applied.Metadata.Name}; {resource.Group}/{resource.Version}, Kind={applied.Kind}): {detail}"));

    /// <summary>One empty entry is how a client asks to forget; an empty list says nothing.</summary>
    private static bool IsReset(ApiArray? given) => given is [ApiObject { Count: 0 }];

    /// <summary>
    /// The fields in the annotation of <c>kubectl apply</c>: they are that user's own, whatever manager recorded them, so that moving to server-side apply
    /// is no conflict with oneself.
    /// </summary>
    private static FieldSet LastAppliedSet(ApiDocument live, FieldWalker walker, SchemaNode schema)
    {
        if (live.Metadata.Annotations?.GetString(WellKnownAnnotations.LastApplied) is not { Length: > 0 } text)
        {
            return new FieldSet();
        }

        try
        {
            return walker.ToSet(ApiDocument.Parse(System.Text.Encoding.UTF8.GetBytes(text)).Root, schema);
        }
        catch (Exception e) when (e is ApiDocumentException or FieldWalkException)
        {
            // Anybody may write anything into an annotation.
            return new FieldSet();
        }
    }

    /// <summary>What <c>kubectl apply</c> would have written into its annotation, so that a user can go back to it.</summary>
    private static string ConfigurationText(ApiDocument applied)
    {
        var plain = applied.Clone();
        plain.Metadata.Annotations?.Remove(WellKnownAnnotations.LastApplied);
        return plain.Root + "\n";
    }

    /// <summary>Status belongs to its subresource, everything else to the main resource.</summary>
    private static void KeepOwnPart(ApiDocument applied, ResourceDefinition resource, string? subresource)
    {
        if (subresource == "status")
        {
            applied.Root.RemoveAll(name => name is not ("apiVersion" or "kind" or "metadata" or "status"));
        }
        else if (resource.HasStatus)
        {
            applied.Root.Remove("status");
        }
    }

    private static FieldComparison Compare(FieldWalker walker, ApiDocument old, ApiDocument updated, SchemaNode schema, bool withStatus = true)
    {
        var comparison = walker.Compare(old.Root, updated.Root, schema);
        if (!withStatus)
        {
            Array.ForEach([comparison.Added, comparison.Modified, comparison.Removed], set => set.Remove("f:status"));
        }

        return new FieldComparison(Managed(comparison.Added, schema), Managed(comparison.Modified, schema), Managed(comparison.Removed, schema));
    }

    /// <summary>Without what identifies the object or what the server alone writes.</summary>
    private static FieldSet Managed(FieldSet set, SchemaNode schema)
    {
        // What was asked for is put back at every change: there is nothing to own.
        if (schema.TypeName == "certificates.v1.CertificateSigningRequest")
        {
            set.Remove("f:spec");
        }

        set.Remove("f:apiVersion");
        set.Remove("f:kind");
        if (set.Child("f:metadata") is { } metadata)
        {
            foreach (var name in s_unmanaged)
            {
                metadata.Remove(name);
            }

            set.Remove("f:metadata");
            var rest = new FieldSet();
            foreach (var (element, child) in metadata.Children)
            {
                rest.Attach(element, child);
            }

            set.Attach("f:metadata", rest);
        }

        return set;
    }

    private static ApiStatus Conflict(List<(FieldManagerEntry Entry, FieldSet Fields)> conflicts)
    {
        // Each path repeats the names above it, which may be long: all are counted, but named only as many as an answer has room for.
        var (count, room) = (conflicts.Sum(c => c.Fields.MemberCount), 1 << 20);
        var named = conflicts.SelectMany(c => c.Fields.Paths().Select(p => (Owner: c.Entry.ToString(), Path: p)))
            .TakeWhile((c, index) => (room -= c.Owner.Length + c.Path.Length) >= 0 || index == 0).ToList();
        var causes = named.ConvertAll(c => new StatusCause("FieldManagerConflict", $"conflict with {c.Owner}", c.Path));
        if (count == 1)
        {
            return ApiStatus.ApplyConflict($"Apply failed with 1 conflict: {causes[0].Message}: {causes[0].Field}", causes);
        }

        var lines = named.GroupBy(c => c.Owner).OrderBy(g => g.Key, StringComparer.Ordinal).SelectMany(g => g.Select(c => "- " + c.Path).Prepend($"conflicts with {g.Key}:"));
        return ApiStatus.ApplyConflict($"Apply failed with {count} conflicts: {string.Join('\n', lines)}", causes);
    }

    private static bool HasOwnedDrops(ApiNode value)
    {
        if (value is not ApiObject fields)
        {
            return value is ApiArray items && items.Any(HasOwnedDrops);
        }

        foreach (var (_, child) in fields)
        {
            if (HasOwnedDrops(child))
            {
                return true;
            }
        }

        return fields.Dropped?.Any(field => field.IsOwned) == true;
    }

    /// <summary>Gives a copy back what was dropped from it and has an owner nonetheless.</summary>
    private static ApiNode AsGiven(ApiNode copy)
    {
        foreach (var field in copy.AsObject()?.Dropped?.Where(field => field.IsOwned) ?? [])
        {
            copy.AsObject()![field.Name] ??= field.Value.DeepClone();
        }

        foreach (var part in copy.AsObject()?.Select(field => field.Value) ?? copy.AsArray() ?? [])
        {
            AsGiven(part);
        }

        return copy;
    }

    /// <summary>All in which an object differs from an empty one of its kind.</summary>
    private static FieldSet Everything(ApiDocument obj, ResourceDefinition resource)
    {
        var empty = new ApiDocument(resource.Schema.IsCustom ? [] : ObjectDecoder.Zero(resource.Schema.Root));
        var comparison = Compare(new FieldWalker(resource.Schema.IsCustom), empty, obj, resource.Schema.Root, withStatus: !resource.HasStatus);
        foreach (var (element, fields) in comparison.Modified.Children)
        {
            comparison.Added.Attach(element, fields);
        }

        return comparison.Added;
    }

    /// <summary>Takes back new times of owners if nothing else has come of a write, which then is none.</summary>
    public static void KeepTimes(ApiDocument existing, ApiDocument updated)
    {
        var (owners, version) = (updated.Metadata.ManagedFields, updated.Metadata.ResourceVersion);
        if (owners is null || existing.Metadata.ManagedFields is not { } before || before.Count != owners.Count)
        {
            return;
        }

        (updated.Metadata.ManagedFields, updated.Metadata.ResourceVersion) = (before, existing.Metadata.ResourceVersion);
        var isSame = ApiDocument.DeepEquals(existing, updated) && Timeless(owners).SetEquals(Timeless(before));
        (updated.Metadata.ManagedFields, updated.Metadata.ResourceVersion) = (isSame ? before : owners, version);

        static HashSet<string> Timeless(ApiArray entries) => [.. entries.Objects.Select(entry => string.Concat(entry.Where(field => field.Key != "time")))];
    }

    private static ApplyResult Failed(ApiStatus status) => new(null, status);

    /// <summary>An apply under way.</summary>
    private sealed record Merging(
        ApiDocument Live,
        ApiDocument Applied,
        ApiDocument Merged,
        ResourceDefinition Resource,
        FieldWalker Walker,
        FieldManagerEntry Own,
        FieldManagerEntry? Previous,
        List<FieldManagerEntry> Others);
}
