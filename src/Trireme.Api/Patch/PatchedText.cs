using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.Patch;

/// <summary>What Kubernetes repeats in its error when a patch has made something that cannot be decoded.</summary>
public static class PatchedText
{
    /// <summary>The outcome of a JSON or merge patch: fields in the order of their type, but by name in maps, in custom resources, and where the patch has been.</summary>
    public static string OfResult(ApiDocument result, ApiNode patch, ResourceDefinition resource) =>
        Ordered(result.Root, patch, resource.IsCustom ? null : resource.Schema.Root).ToString();

    /// <summary>A strategic merge patch itself, in Go's notation: <c>map[data:map[a:1]]</c>.</summary>
    public static string OfStrategic(ApiNode patch) => patch switch
    {
        ApiObject map => $"map[{string.Join(' ', map.OrderBy(field => field.Key, StringComparer.Ordinal).Select(field => $"{field.Key}:{OfStrategic(field.Value)}"))}]",
        ApiArray list => $"[{string.Join(' ', list.Select(OfStrategic))}]",
        { Kind: System.Text.Json.JsonValueKind.Null } => "<nil>",
        _ => patch.AsString() ?? patch.ToString(),
    };

    private static ApiNode Ordered(ApiNode value, ApiNode? patch, SchemaNode? schema)
    {
        if (value is not ApiObject fields)
        {
            return value is ApiArray list ? new ApiArray(list.Select(item => Ordered(item, null, schema?.Items))) : value;
        }

        var ordered = new ApiObject();
        foreach (var (name, part) in fields.OrderBy(f => patch is null && schema?.TryGetField(f.Key, out var known) == true ? known.Order : 0).ThenBy(f => f.Key, StringComparer.Ordinal))
        {
            ordered.Set(name, Ordered(part, patch?[name], schema?.Items ?? schema?.Field(name)));
        }

        return ordered;
    }
}
