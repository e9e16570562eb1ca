using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.Patch;

/// <summary>
/// Strategic merge patch: a merge patch that knows from the schema which lists are merged by key, with directives for the rest (<c>$patch</c>,
/// <c>$deleteFromPrimitiveList</c>, <c>$setElementOrder</c>, <c>$retainKeys</c>). For built-in kinds only; custom resources have merge patch and apply.
/// </summary>
/// <remarks>https://github.com/kubernetes/community/blob/main/contributors/devel/sig-api-machinery/strategic-merge-patch.md</remarks>
public static class StrategicMergePatch
{
    private const string Directive = "$patch";
    private const string RetainKeys = "$retainKeys";
    private const string DeleteFromPrimitiveList = "$deleteFromPrimitiveList/";
    private const string SetElementOrder = "$setElementOrder/";

    /// <summary>The object that <paramref name="patch"/> makes of <paramref name="original"/>; neither is changed.</summary>
    /// <param name="original">The object.</param>
    /// <param name="patch">The patch.</param>
    /// <param name="schema">Type of the object.</param>
    /// <param name="result">The patched object; the original where it failed.</param>
    /// <param name="error">Why the patch cannot be applied.</param>
    public static bool TryApply(ApiObject original, ApiObject patch, SchemaNode schema, out ApiObject result, out string error)
    {
        try
        {
            var room = Unfolding.Limit;
            result = MergeObject(original.Clone(), patch, schema, ref room);
            error = "";
            return true;
        }
        catch (FormatException e)
        {
            result = original;
            error = e.Message;
            return false;
        }
    }

    /// <summary>Merges into <paramref name="target"/>, which the caller owns.</summary>
    private static ApiObject MergeObject(ApiObject target, ApiObject patch, SchemaNode? schema, ref long room)
    {
        if (patch.TryGetValue(Directive, out var directive))
        {
            switch (directive.AsString())
            {
                case "replace":
                    return (ApiObject)WithoutDirectives(patch);
                case "delete":
                    return [];
                case "merge":
                    break;
                default:
                    throw new FormatException($"unknown patch type found: {directive}");
            }
        }

        ApplyRetainKeys(target, patch);
        target.RemoveAll(patch.IsNull);
        foreach (var (name, change) in patch)
        {
            if (name is Directive or RetainKeys || change.Kind == JsonValueKind.Null)
            {
                continue;
            }

            if (name.StartsWith(DeleteFromPrimitiveList, StringComparison.Ordinal))
            {
                DeleteValues(target, name[DeleteFromPrimitiveList.Length..], change);
            }
            else if (name.StartsWith(SetElementOrder, StringComparison.Ordinal))
            {
                continue;
            }
            else
            {
                target.Set(name, MergeValue(target[name], change, schema?.Child(name), ref room));
            }
        }

        ApplyElementOrders(target, patch, schema);
        return target;
    }

    private static ApiNode MergeValue(ApiNode? current, ApiNode change, SchemaNode? schema, ref long room) => (current, change) switch
    {
        (ApiObject target, ApiObject patch) => MergeObject(target, patch, schema, ref room),
        (ApiArray target, ApiArray patch) when IsMerged(schema) => MergeList(target, patch, schema!, ref room),
        _ => WithoutDirectives(change),
    };

    private static bool IsMerged(SchemaNode? schema) => schema is { Kind: SchemaKind.List } && schema.PatchStrategies.HasFlag(PatchStrategies.Merge);

    private static ApiArray MergeList(ApiArray target, ApiArray patch, SchemaNode schema, ref long room)
    {
        if (schema.PatchMergeKey is not { } key)
        {
            return Order(new ApiArray(target.Concat(patch).Distinct(ApiNodeComparer.Instance)), patch, target, null);
        }

        var changes = new List<ApiObject>();
        var doomed = new HashSet<ApiNode>(ApiNodeComparer.Instance);
        var replace = false;
        foreach (var item in patch)
        {
            if (item is not ApiObject change)
            {
                throw new FormatException($"list elements of a merged list must be objects with the merge key {key}");
            }

            switch (change.GetString(Directive))
            {
                case "delete":
                    doomed.Add(KeyOf(change, key));
                    break;
                case "replace":
                    replace = true;
                    break;
                case null or "merge":
                    changes.Add(change);
                    break;
                case var unknown:
                    throw new FormatException($"unknown patch type found: {unknown}");
            }
        }

        if (replace)
        {
            return new ApiArray(changes.Select(WithoutDirectives));
        }

        var items = new ApiArray(target.Where(i => i[key] is not { } identity || !doomed.Contains(identity)));
        var places = new Places(items, key);
        var merged = new HashSet<int>();
        foreach (var change in changes)
        {
            var wanted = KeyOf(change, key);
            var found = places.Of(wanted);
            if (found < 0)
            {
                places.Add(wanted, items.Count);
                items.Add(WithoutDirectives(change));
            }
            else
            {
                // Each merge may pass the whole element: a patch that names one again and again would take quadratic time.
                if (!merged.Add(found) && (room -= Unfolding.Weight(items[found])) < 0)
                {
                    throw new FormatException($"the patch repeats the merge key {key} of one element too often");
                }

                items[found] = MergeValue(items[found], change, schema.Items, ref room);
            }
        }

        return Order(items, new ApiArray(changes), target, key);
    }

    /// <summary>
    /// Elements that the order names stand in that order; those that only the server knows keep their place before the next element that was behind them.
    /// </summary>
    private static ApiArray Order(ApiArray merged, ApiArray wanted, ApiArray before, string? key)
    {
        var (inWanted, inBefore) = (new Places(wanted, key), new Places(before, key));
        var named = merged.Where(i => inWanted.Of(Identity(i, key)) >= 0).OrderBy(i => inWanted.Of(Identity(i, key))).ToList();
        var serverOnly = merged.Where(i => inWanted.Of(Identity(i, key)) < 0).OrderBy(i => inBefore.Of(Identity(i, key))).ToList();
        var result = new ApiArray();
        var n = 0;
        foreach (var item in serverOnly)
        {
            var place = inBefore.Of(Identity(item, key));
            while (n < named.Count)
            {
                var other = inBefore.Of(Identity(named[n], key));
                if (place >= 0 && other >= 0 && place < other)
                {
                    break;
                }

                result.Add(named[n++]);
            }

            result.Add(item);
        }

        for (; n < named.Count; n++)
        {
            result.Add(named[n]);
        }

        return result;
    }

    private static void ApplyElementOrders(ApiObject target, ApiObject patch, SchemaNode? schema)
    {
        foreach (var (name, value) in patch)
        {
            if (!name.StartsWith(SetElementOrder, StringComparison.Ordinal) || value is not ApiArray wanted)
            {
                continue;
            }

            var field = name[SetElementOrder.Length..];
            if (target.GetArray(field) is { } list && schema?.Child(field) is { } type && IsMerged(type))
            {
                target.Set(field, Order(list, wanted, list, type.PatchMergeKey));
            }
        }
    }

    private static void ApplyRetainKeys(ApiObject target, ApiObject patch)
    {
        if (!patch.TryGetValue(RetainKeys, out var value))
        {
            return;
        }

        if (value is not ApiArray list)
        {
            throw new FormatException("expected a list of field names in $retainKeys");
        }

        var retained = list.Strings.ToHashSet(StringComparer.Ordinal);
        foreach (var (name, change) in patch)
        {
            if (!name.StartsWith('$') && change.Kind != JsonValueKind.Null && !retained.Contains(name))
            {
                throw new FormatException($"the patch sets {name}, which its $retainKeys does not list");
            }
        }

        target.RemoveAll(name => !retained.Contains(name));
    }

    private static void DeleteValues(ApiObject target, string field, ApiNode values)
    {
        if (target.GetArray(field) is { } list && values is ApiArray given)
        {
            var doomed = given.ToHashSet(ApiNodeComparer.Instance);
            list.RemoveAll(doomed.Contains);
        }
    }

    private static ApiNode KeyOf(ApiObject item, string key) =>
        item[key] ?? throw new FormatException($"map: {item} does not contain declared merge key: {key}");

    private static ApiNode? Identity(ApiNode item, string? key) => key is null ? item : item[key];

    /// <summary>New content as it is meant: without directives, deleted elements and nulls that delete nothing.</summary>
    private static ApiNode WithoutDirectives(ApiNode node)
    {
        switch (node)
        {
            case ApiObject o:
                var result = new ApiObject(o.Count);
                foreach (var (name, value) in o)
                {
                    if (!name.StartsWith(DeleteFromPrimitiveList, StringComparison.Ordinal) && !name.StartsWith(SetElementOrder, StringComparison.Ordinal)
                        && name is not (Directive or RetainKeys) && value.Kind != JsonValueKind.Null)
                    {
                        result.Set(name, WithoutDirectives(value));
                    }
                }

                return result;
            case ApiArray a:
                return new ApiArray(a.Where(i => i is not ApiObject element || element.GetString(Directive) is null or "merge").Select(WithoutDirectives));
            default:
                return node;
        }
    }

    /// <summary>Where the elements of a list stand, by key or value; of equal ones the first counts.</summary>
    private sealed class Places
    {
        private readonly Dictionary<ApiNode, int> _indexes = new(ApiNodeComparer.Instance);

        public Places(ApiArray list, string? key)
        {
            for (var i = 0; i < list.Count; i++)
            {
                if (Identity(list[i], key) is { } identity)
                {
                    Add(identity, i);
                }
            }
        }

        public void Add(ApiNode identity, int index) => _indexes.TryAdd(identity, index);

        /// <summary>The index; -1 where there is none.</summary>
        public int Of(ApiNode? identity) => identity is not null && _indexes.TryGetValue(identity, out var index) ? index : -1;
    }
}
