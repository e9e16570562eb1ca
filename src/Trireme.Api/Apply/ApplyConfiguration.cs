using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.Apply;

/// <summary>The merge of server-side apply without owners, as mutating admission policies use it (KEP-3962).</summary>
public static class ApplyConfiguration
{
    /// <summary>A new object of both.</summary>
    /// <exception cref="ApiDocumentException">The patch does not fit the schema, or would replace a whole that others have written to.</exception>
    public static ApiNode Merge(ApiNode live, ApiNode patch, SchemaNode schema, bool isCustom)
    {
        try
        {
            return Atomics(patch, schema, "").ToList() is [_, ..] paths
                ? throw new ApiDocumentException($"invalid ApplyConfiguration: may not mutate atomic arrays, maps or structs: {string.Join(", ", paths)}")
                : new FieldWalker(isCustom).Merge(live, patch, schema);
        }
        catch (FieldWalkException e)
        {
            throw new ApiDocumentException(e.Message, e);
        }
    }

    private static IEnumerable<string> Atomics(ApiNode value, SchemaNode? schema, string path) => value switch
    {
        ApiObject fields when schema is not null => schema.IsAtomic ? [path] : fields.SelectMany(f => Atomics(f.Value, schema.Field(f.Key) ?? schema.Items, $"{path}.{f.Key}")),
        ApiArray items when schema is not null => schema.ListType == ListType.Atomic ? [path] : items.SelectMany((item, index) => Atomics(item, schema.Items, $"{path}[{index}]")),
        _ => [],
    };
}
