using System.Text;
using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.Validation;

/// <summary>Values as Kubernetes prints them in messages: with every field of the server's own types, under the names that they have there.</summary>
internal static class PrintedValue
{
    private static readonly ILookup<string, string> s_fields = ApiFacts.Table("printed.txt");

    public static ApiNode Show(ApiNode? value, SchemaNode? schema, bool isPointer) => IsLarge(value) ? value! : Of(value, schema, isPointer);

    /// <summary>A list or map with nothing in it.</summary>
    public static ApiNode Empty(SchemaNode? schema) => schema?.Kind == SchemaKind.List ? new ApiArray() : new ApiObject();

    /// <summary>With every field that it lacks, a value can be fifty times as long.</summary>
    private static bool IsLarge(ApiNode? value) => value is ApiObject or ApiArray && value.ToUtf8().Length > 64 << 10;

    private static ApiNode Of(ApiNode? value, SchemaNode? schema, bool isPointer = false) => (value, schema?.Kind) switch
    {
        (null, _) when isPointer => ApiScalar.Null,
        (null or ApiObject, SchemaKind.Object) => schema!.TypeName?.StartsWith("meta.", StringComparison.Ordinal) == false ? Struct(value, schema) : Fields(value?.AsObject() ?? [], schema),
        (ApiObject map, SchemaKind.Map) => Fields(map.OrderBy(entry => entry.Key, StringComparer.Ordinal), schema!),
        (ApiArray list, _) => new ApiArray(list.Select(item => Of(item, schema?.Items))),
        (null, SchemaKind.String) => "",
        (null, SchemaKind.Boolean) => false,
        (null, SchemaKind.Int32 or SchemaKind.Int64 or SchemaKind.IntOrString) => 0,
        _ => value ?? ApiScalar.Null,
    };

    /// <summary>What has changed, as a unified diff.</summary>
    public static string Difference(Place old, Place now) => IsLarge(old.Value) || IsLarge(now.Value) ? "" : UnifiedDiff.Of(Lines(old.Shown), Lines(now.Shown));

    private static ApiObject Fields(IEnumerable<KeyValuePair<string, ApiNode>> fields, SchemaNode schema)
    {
        var result = new ApiObject();
        foreach (var (name, value) in fields)
        {
            result.Set(name, Of(value, schema.Items ?? schema.Field(name)));
        }

        return result;
    }

    private static ApiObject Struct(ApiNode? value, SchemaNode schema)
    {
        var result = schema.Field("metadata") is { } metadata ? Fields(value?["metadata"]?.AsObject() ?? [], metadata) : [];
        var listed = s_fields[schema.TypeName!];

        // What may be left out of these is a plain value in the server's type.
        var hasPointers = schema.TypeName is not ("apps.v1.RollingUpdateDaemonSet" or "apps.v1.RollingUpdateDeployment");
        foreach (var names in (listed.Any() ? listed : schema.Fields.Select(f => f.Name).Except(["metadata"])).Select(name => name.Split('=')))
        {
            var field = schema.Fields.FirstOrDefault(f => f.Name.Equals(names[^1], StringComparison.OrdinalIgnoreCase));
            var shown = field is null ? ApiScalar.Null : value?.AsObject()?.WasEmpty(field.Name) == true ? Empty(field.Schema) : Of(value?[field.Name], field.Schema, field.IsPointer && hasPointers);
            result.Set(char.ToUpperInvariant(names[0][0]) + names[0][1..], shown);
        }

        // The one place where the server's type has another shape.
        if (schema.TypeName == "core.v1.PodSpec" && result["SecurityContext"] is ApiObject context)
        {
            foreach (var field in schema.Fields.Where(f => f.Name is "hostNetwork" or "hostPID" or "hostIPC" or "shareProcessNamespace" or "hostUsers"))
            {
                context.Set(char.ToUpperInvariant(field.Name[0]) + field.Name[1..], Of(value?[field.Name], field.Schema, field.IsPointer));
            }
        }

        return result;
    }

    private static string[] Lines(ApiNode value)
    {
        using var bytes = new MemoryStream();
        using (var writer = new Utf8JsonWriter(bytes, DocumentWriter.Options with { Indented = true, IndentSize = 1, NewLine = "\n" }))
        {
            value.Write(writer);
        }

        return Encoding.UTF8.GetString(bytes.ToArray()).Split('\n');
    }
}
