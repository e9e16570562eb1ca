using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.Apply;

/// <summary>What an object has that another has not, and where both differ.</summary>
internal sealed record FieldComparison(FieldSet Added, FieldSet Modified, FieldSet Removed)
{
    public bool IsSame => Added.IsEmpty && Modified.IsEmpty && Removed.IsEmpty;

    /// <summary>What has a new value; asked for only when the comparison is complete.</summary>
    public FieldSet Changed => field ??= Added.Union(Modified);
}

/// <summary>A list that server-side apply cannot see as its schema says: an element without its key, or twice the same.</summary>
internal sealed class FieldWalkException(string message) : Exception(message);

/// <summary>
/// Walks objects as server-side apply sees them: structs and maps field by field, lists by key or value, what is atomic as one (KEP-555).
/// </summary>
/// <param name="isCustom">Whether unknown JSON is taken apart (custom resources) or as one (built-in kinds).</param>
internal sealed class FieldWalker(bool isCustom)
{
    private enum Shape
    {
        Leaf,
        Fields,
        KeyedList,
        ValueList,
    }

    /// <summary>Every place that a value fills.</summary>
    public FieldSet ToSet(ApiNode value, SchemaNode? schema)
    {
        var set = new FieldSet();
        Fill(set, value, schema);
        return set;
    }

    /// <summary>How <paramref name="updated"/> differs from <paramref name="old"/>.</summary>
    public FieldComparison Compare(ApiNode? old, ApiNode? updated, SchemaNode? schema)
    {
        var result = new FieldComparison(new FieldSet(), new FieldSet(), new FieldSet());
        if (old is null || updated is null)
        {
            FillAll(old is null ? result.Added : result.Removed, old ?? updated ?? ApiScalar.Null, schema);
            return result;
        }

        // A null is there, and has no parts; an empty list in its place is a change all the same.
        var shape = IsNull(old) && updated is ApiArray { Count: 0 } ? Shape.Leaf : ShapeOf(IsNull(old) ? updated : old, schema);
        if (shape == Shape.Leaf || (!IsNull(updated) && shape != ShapeOf(updated, schema)))
        {
            if (!ApiNode.DeepEquals(old, updated))
            {
                result.Modified.MarkMember();
            }

            return result;
        }

        if (shape == Shape.Fields)
        {
            CompareFields(result, old.AsObject() ?? [], updated.AsObject() ?? [], schema);
            return result;
        }

        var before = Parts(old, schema, shape);
        var after = Parts(updated, schema, shape);
        foreach (var (element, part) in after)
        {
            if (!before.TryGetValue(element, out var previous) || !ApiNode.DeepEquals(previous.Value, part.Value))
            {
                Attach(result, element, Compare(previous.Value, part.Value, part.Schema));
            }
        }

        foreach (var (element, part) in before)
        {
            if (!after.ContainsKey(element))
            {
                Attach(result, element, Compare(part.Value, null, part.Schema));
            }
        }

        return result;
    }

    /// <summary>The live value with the applied one laid over it. Elements that are applied stand in the applied order.</summary>
    public ApiNode Merge(ApiNode? live, ApiNode applied, SchemaNode? schema)
    {
        if (IsNull(live))
        {
            return applied.DeepClone();
        }

        if (IsNull(applied) && live is ApiObject { Count: > 0 } or ApiArray { Count: > 0 } && ShapeOf(live, schema) != Shape.Leaf)
        {
            return live.DeepClone();
        }

        var shape = ShapeOf(applied, schema);
        if (shape == Shape.Leaf || shape != ShapeOf(live!, schema))
        {
            return applied.DeepClone();
        }

        if (shape == Shape.Fields)
        {
            // Copied is only what is not merged: at each depth a copy of everything below would be made again.
            var (own, given) = ((ApiObject)live!, (ApiObject)applied);
            var result = new ApiObject(own.Count);
            foreach (var (name, value) in own)
            {
                result.Append(name, given.TryGetValue(name, out var change) ? Merge(value, change, schema?.Child(name)) : value.DeepClone());
            }

            foreach (var (name, value) in given)
            {
                if (!own.ContainsKey(name))
                {
                    result.Append(name, value.DeepClone());
                }
            }

            return result;
        }

        var before = Parts(live!, schema, shape);
        var after = Parts(applied, schema, shape);
        var list = new ApiArray();
        var next = 0; // of the applied elements, what is not in the list yet
        foreach (var item in (ApiArray)live!)
        {
            var element = ElementOf(item, schema!, shape);
            if (!after.ContainsKey(element))
            {
                list.Add(item.DeepClone());
                continue;
            }

            // Everything applied up to this element comes first, so that both orders are kept where they agree.
            AddUpTo(after.IndexOf(element));
        }

        AddUpTo(after.Count - 1);
        return list;

        void AddUpTo(int last)
        {
            for (; next <= last; next++)
            {
                var (element, part) = after.GetAt(next);
                list.Add(Merge(before.GetValueOrDefault(element).Value, part.Value!, schema!.Items));
            }
        }
    }

    /// <summary>Takes the members of a set out of a value, unless they are kept.</summary>
    /// <param name="value">The value, which is changed.</param>
    /// <param name="doomed">What to remove.</param>
    /// <param name="kept">What stays whatever happens: places that others own.</param>
    /// <param name="schema">Type of the value.</param>
    public void Remove(ApiNode value, FieldSet doomed, FieldSet kept, SchemaNode? schema)
    {
        var shape = ShapeOf(value, schema);
        if (shape == Shape.Leaf)
        {
            return;
        }

        var parts = Parts(value, schema, shape);
        var (names, items) = (new HashSet<string>(StringComparer.Ordinal), new HashSet<ApiNode>(ReferenceEqualityComparer.Instance));
        foreach (var (element, inner) in doomed.Children)
        {
            if (!parts.TryGetValue(element, out var part) || part.Value is null)
            {
                continue;
            }

            // An element goes whole unless somebody owns that it is there: who has only changed a field of it would be left with one without a key.
            var keep = kept.Child(element) is var owned && shape == Shape.KeyedList && inner.IsMember && owned?.IsMember != true ? null : owned;
            Remove(part.Value, inner, keep ?? new FieldSet(), part.Schema);
            // A struct of which nobody owns anything goes with the defaults that are left in it.
            var isStruct = shape == Shape.Fields && part.Schema?.Kind == SchemaKind.Object && element != "f:metadata";
            if (keep is null && (inner.IsMember || isStruct || part.Value is ApiObject { Count: 0 } or ApiArray { Count: 0 }))
            {
                names.Add(element[2..]);
                items.Add(part.Value);
            }
        }

        (value as ApiObject)?.RemoveAll(names.Contains);
        (value as ApiArray)?.RemoveAll(items.Contains);
    }

    // Objects are indexed already, and only the fields that differ need a path element.
    private void CompareFields(FieldComparison result, ApiObject old, ApiObject updated, SchemaNode? schema)
    {
        foreach (var (name, value) in updated)
        {
            if (!old.TryGetValue(name, out var previous) || !ApiNode.DeepEquals(previous, value))
            {
                Attach(result, "f:" + name, Compare(previous, value, schema?.Child(name)));
            }
        }

        foreach (var (name, value) in old)
        {
            if (!updated.ContainsKey(name))
            {
                Attach(result, "f:" + name, Compare(value, null, schema?.Child(name)));
            }
        }
    }

    private void Fill(FieldSet set, ApiNode value, SchemaNode? schema)
    {
        var shape = ShapeOf(value, schema);
        if (shape == Shape.Leaf)
        {
            set.MarkMember();
            return;
        }

        foreach (var (element, part) in Parts(value, schema, shape))
        {
            if (shape == Shape.KeyedList && part.Value is ApiArray)
            {
                throw new FieldWalkException($"duplicate entries for key [{element[2..]}]");
            }

            var child = new FieldSet();
            if (!IsNull(part.Value))
            {
                Fill(child, part.Value!, part.Schema);
            }

            if (shape != Shape.Fields || IsMapKey(schema, element) || IsEmptyValue(part.Value))
            {
                child.MarkMember();
            }

            set.Attach(element, child);
        }
    }

    /// <summary>The parts of a value by path element, in order.</summary>
    private static OrderedDictionary<string, (ApiNode? Value, SchemaNode? Schema)> Parts(ApiNode value, SchemaNode? schema, Shape shape)
    {
        var parts = new OrderedDictionary<string, (ApiNode? Value, SchemaNode? Schema)>(StringComparer.Ordinal);
        switch (value)
        {
            case ApiObject o:
                foreach (var (name, child) in o)
                {
                    parts["f:" + name] = (child, schema?.Child(name));
                }

                break;
            case ApiArray a:
                foreach (var item in a)
                {
                    var element = ElementOf(item, schema!, shape);
                    if (!parts.TryAdd(element, (item, schema!.Items)) && shape == Shape.KeyedList)
                    {
                        // Stored lists may have a key twice (variables, ports): together they are one value without parts.
                        var twins = parts[element].Value as ApiArray ?? [parts[element].Value!];
                        twins.Add(item);
                        parts[element] = (twins, null);
                    }
                }

                break;
        }

        return parts;
    }

    private static ApiObject KeyOf(ApiNode item, SchemaNode list)
    {
        var key = new ApiObject(list.ListKeys.Count);
        foreach (var name in list.ListKeys.Count == 1 ? list.ListKeys : [.. list.ListKeys.Order(StringComparer.Ordinal)])
        {
            var value = item[name];
            if (value is null && list.Items?.TryGetField(name, out var field) == true)
            {
                value = field.Default;
            }

            if (value is not null)
            {
                key.Set(name, value);
            }
        }

        return key.Count > 0
            ? key
            : throw new FieldWalkException(
                $"associative list with keys has an element that omits key field \"{list.ListKeys[0]}\" (and doesn't have default value)");
    }

    private Shape ShapeOf(ApiNode value, SchemaNode? schema)
    {
        if (schema is null || schema.Kind == SchemaKind.Any)
        {
            return isCustom && value is ApiObject ? Shape.Fields : Shape.Leaf;
        }

        return value switch
        {
            ApiObject when schema.Kind is SchemaKind.Object or SchemaKind.Map && !schema.IsAtomic => Shape.Fields,
            ApiArray when schema is { Kind: SchemaKind.List, ListType: ListType.Map } => Shape.KeyedList,
            ApiArray when schema is { Kind: SchemaKind.List, ListType: ListType.Set } => Shape.ValueList,
            _ => Shape.Leaf,
        };
    }

    /// <summary>A key of a map is a place of its own, a field of a struct is only its content.</summary>
    private static bool IsMapKey(SchemaNode? schema, string element) => schema is null || schema.Kind != SchemaKind.Object || schema.Field(element[2..]) is null;

    private static bool IsEmptyValue(ApiNode? value) => IsNull(value) || value is ApiObject { Count: 0 };

    private static string ElementOf(ApiNode item, SchemaNode list, Shape shape) => shape == Shape.ValueList ? "v:" + item : "k:" + KeyOf(item, list);

    /// <summary>Marks a value and everything in it: who adds a map or a list owns that it is there, too.</summary>
    private FieldSet FillAll(FieldSet set, ApiNode value, SchemaNode? schema)
    {
        set.MarkMember();
        var shape = ShapeOf(value, schema);
        if (shape == Shape.Fields)
        {
            foreach (var (name, child) in (ApiObject)value)
            {
                set.Attach("f:" + name, FillAll(new FieldSet(), child, schema?.Child(name)));
            }
        }
        else if (shape != Shape.Leaf)
        {
            foreach (var (element, part) in Parts(value, schema, shape))
            {
                set.Attach(element, FillAll(new FieldSet(), part.Value!, part.Schema));
            }
        }

        return set;
    }

    private static bool IsNull(ApiNode? value) => value is null or { Kind: JsonValueKind.Null };

    private static void Attach(FieldComparison result, string element, FieldComparison inner)
    {
        result.Added.Attach(element, inner.Added);
        result.Modified.Attach(element, inner.Modified);
        result.Removed.Attach(element, inner.Removed);
    }
}
