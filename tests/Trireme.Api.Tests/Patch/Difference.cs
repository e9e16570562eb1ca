using System.Globalization;
using Trireme.Api.Documents;

namespace Trireme.Api.Tests.Patch;

/// <summary>Makes patches, as clients do; the server only applies them.</summary>
internal static class Difference
{
    /// <summary>A patch that makes <paramref name="modified"/> of <paramref name="original"/>; empty when they are equal.</summary>
    /// <remarks>Exact unless <paramref name="modified"/> holds JSON nulls, which the format cannot express.</remarks>
    public static ApiObject AsMergePatch(ApiObject original, ApiObject modified)
    {
        var patch = new ApiObject();
        foreach (var (name, value) in modified)
        {
            if (!original.TryGetValue(name, out var before))
            {
                patch.Set(name, value.DeepClone());
            }
            else if (before is ApiObject a && value is ApiObject b)
            {
                if (AsMergePatch(a, b) is { Count: > 0 } inner)
                {
                    patch.Set(name, inner);
                }
            }
            else if (!ApiNode.DeepEquals(before, value))
            {
                patch.Set(name, value.DeepClone());
            }
        }

        foreach (var name in original.Names)
        {
            if (!modified.ContainsKey(name))
            {
                patch.Set(name, ApiScalar.Null);
            }
        }

        return patch;
    }

    /// <summary>A patch that makes <paramref name="modified"/> of <paramref name="original"/>; empty when they are equal.</summary>
    public static ApiArray AsJsonPatch(ApiNode original, ApiNode modified)
    {
        var operations = new ApiArray();
        AsJsonPatch(original, modified, "", operations);
        return operations;
    }

    private static void AsJsonPatch(ApiNode original, ApiNode modified, string path, ApiArray operations)
    {
        if (original is ApiObject a && modified is ApiObject b)
        {
            foreach (var (name, value) in b)
            {
                var child = path + "/" + Escape(name);
                if (a.TryGetValue(name, out var before))
                {
                    AsJsonPatch(before, value, child, operations);
                }
                else
                {
                    operations.Add(Operation("add", child, value));
                }
            }

            foreach (var name in a.Names)
            {
                if (!b.ContainsKey(name))
                {
                    operations.Add(Operation("remove", path + "/" + Escape(name), null));
                }
            }
        }
        else if (original is ApiArray c && modified is ApiArray d && c.Count == d.Count)
        {
            for (var i = 0; i < c.Count; i++)
            {
                AsJsonPatch(c[i], d[i], string.Create(CultureInfo.InvariantCulture, $"{path}/{i}"), operations);
            }
        }
        else if (original.Kind != modified.Kind || !ApiNode.DeepEquals(original, modified))
        {
            operations.Add(Operation("replace", path, modified));
        }
    }

    private static ApiObject Operation(string op, string path, ApiNode? value)
    {
        var operation = new ApiObject(3);
        operation.Set("op", op);
        operation.Set("path", path);
        if (value is not null)
        {
            operation.Set("value", value.DeepClone());
        }

        return operation;
    }

    private static string Escape(string name) => name.Replace("~", "~0", StringComparison.Ordinal).Replace("/", "~1", StringComparison.Ordinal);
}
