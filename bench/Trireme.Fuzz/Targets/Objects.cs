using System.Text;
using Trireme.Api;
using Trireme.Api.Defaulting;
using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Fuzz.Targets;

/// <summary>Objects of the API as inputs. Where a target needs several, its input is a JSON list of them, and the first says the kind.</summary>
internal static class Objects
{
    public static byte[] OfYaml(byte[] seed) => YamlDocuments.ParseValues(Encoding.UTF8.GetString(seed))[0].ToUtf8();

    public static IEnumerable<byte[]> OfEachKind() => BuiltInResources.All.Select(resource => new ApiDocument(resource.ApiVersion, resource.Kind)
    {
        Metadata = { Name = "a", Namespace = resource.Namespaced ? "n" : null },
    }.ToUtf8());

    /// <summary>The parts of an input; none if it is no list.</summary>
    public static ApiArray Parts(byte[] input) => Parse(input) as ApiArray ?? [];

    public static ApiNode? Parse(byte[] json)
    {
        try
        {
            return ApiNode.Parse(json);
        }
        catch (ApiDocumentException)
        {
            return null;
        }
    }

    public static ResourceDefinition? KindOf(ApiNode? node) => node is ApiObject root ? BuiltInResources.Find(GroupVersionKind.Of(new ApiDocument(root))) : null;

    /// <summary>Decodes and defaults, as a server does with what it is sent; null for what it refuses.</summary>
    public static ApiDocument? Taken(ApiNode? node, ResourceDefinition resource)
    {
        if (node is not ApiObject root)
        {
            return null;
        }

        var document = new ApiDocument(root) { ApiVersion = resource.ApiVersion, Kind = resource.Kind };
        return ObjectDecoder.Decode(document, resource).Error is null && !root.IsDeeperThan(JsonDepth.Intake) && ObjectDefaults.Apply(document, resource) ? document : null;
    }

    /// <summary>Sets a field that the kind has to a value of its type: no change of bytes would guess thousands of names.</summary>
    public static byte[]? Grow(byte[] input, Random random, Func<string> word)
    {
        var whole = Parse(input);
        var parts = whole as ApiArray ?? [whole ?? ApiScalar.Null];
        if (parts.Count == 0 || KindOf(parts[0]) is not { } resource)
        {
            return null;
        }

        if (parts.Count == 1 && random.Next(8) == 0)
        {
            parts.Add(parts[0].DeepClone());
        }

        var chosen = random.Next(parts.Count);
        parts[chosen] = Grown(parts[chosen], resource.Schema.Root, 0);
        return whole!.IsDeeperThan(JsonDepth.Read) ? null : whole.ToUtf8();

        ApiNode Grown(ApiNode? node, SchemaNode schema, int depth)
        {
            if (schema.Kind == SchemaKind.List)
            {
                var list = node as ApiArray ?? [];
                if (list.Count == 0 || random.Next(4) == 0)
                {
                    list.Add(list.Count == 0 ? ApiScalar.Null : list[0].DeepClone());
                }

                var index = random.Next(list.Count);
                list[index] = Grown(list[index], schema.Items!, depth + 1);
                return list;
            }

            if (schema.Kind is not (SchemaKind.Object or SchemaKind.Map))
            {
                return Scalar(schema);
            }

            var fields = node as ApiObject ?? [];
            for (var count = node is ApiObject ? 1 : random.Next(3); count > 0 && depth < 16; count--)
            {
                // Down along what is there, as often as not: most fields are far from the root.
                var there = fields.Where(f => f.Value is not ApiScalar && (depth > 0 || f.Key != "metadata")).Select(f => f.Key).ToList();
                var name = there.Count > 0 && random.Next(3) > 0 ? Any(there) : schema.Fields.Count > 0 ? Any(schema.Fields).Name : word();
                if ((schema.Field(name) ?? schema.Items) is { } inner && (depth > 0 || name is not ("kind" or "apiVersion")))
                {
                    fields[name] = Grown(fields[name], inner, depth + 1);
                }
            }

            return fields;
        }

        ApiNode Scalar(SchemaNode schema) => schema.Kind switch
        {
            SchemaKind.String when schema.Enum is { } known && random.Next(8) > 0 => Any(known),
            SchemaKind.IntOrString when random.Next(2) == 0 => word(),
            SchemaKind.Int64 when random.Next(4) == 0 => Any([long.MinValue, long.MaxValue]),
            SchemaKind.Int32 or SchemaKind.Int64 or SchemaKind.Number or SchemaKind.IntOrString => Any([0, 1, 2, -1, 80, 65536, int.MaxValue, int.MinValue]),
            SchemaKind.Boolean => random.Next(2) == 0,
            SchemaKind.Quantity => Any(["0", "1", "-1", "1n", "1Gi", "8Ei", "9e28", "-9e28"]),
            SchemaKind.Time => Any(["2026-01-02T03:04:05Z", "0001-01-01T00:00:00Z", "9999-12-31T23:59:59Z"]),
            SchemaKind.MicroTime => Any(["2026-01-02T03:04:05.000006Z", "9999-12-31T23:59:59.999999Z"]),
            SchemaKind.Duration => "1s",
            SchemaKind.Bytes => Convert.ToBase64String(Encoding.UTF8.GetBytes(word())),
            _ => word(),
        };

        T Any<T>(IReadOnlyList<T> values) => values[random.Next(values.Count)];
    }
}
