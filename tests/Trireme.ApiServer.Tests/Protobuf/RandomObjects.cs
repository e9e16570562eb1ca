using System.Text.Json;
using System.Text.Json.Nodes;
using Trireme.Api.Schema;

namespace Trireme.ApiServer.Tests.Protobuf;

/// <summary>Objects of any built-in type as Go would write them, with values by chance and properties in any order.</summary>
internal sealed class RandomObjects(int seed)
{
    private const string Schema = "apiextensions.v1.JSONSchemaProps";

    private readonly Random _random = new(seed);

    /// <summary>Names of the types that are kinds and have a message. Metrics are served as JSON only; the others are never an answer.</summary>
    public static IEnumerable<string> Kinds => Types.EnumerateObject()
        .Where(t => t.Value.TryGetProperty("gvk", out _) && t.Value.GetProperty("fields").TryGetProperty("metadata", out var metadata) && metadata.TryGetProperty("pb", out _))
        .Select(t => t.Name)
        .Where(name => !name.StartsWith("metrics.", StringComparison.Ordinal));

    private static JsonElement Types => ApiFacts.Root.GetProperty("types");

    public JsonObject Of(string kind)
    {
        var gvk = Types.GetProperty(kind).GetProperty("gvk");
        var obj = Message(kind, 0);
        obj["apiVersion"] = $"{gvk[0]}/{gvk[1]}".TrimStart('/');
        obj["kind"] = gvk[2].GetString();
        return obj;
    }

    private JsonObject Message(string name, int depth)
    {
        var type = Types.GetProperty(name);
        var fields = type.GetProperty("fields").EnumerateObject().Where(f => !type.TryGetProperty("gvk", out _) || f.Name is not ("kind" or "apiVersion")).ToArray();
        _random.Shuffle(fields);
        var obj = new JsonObject();
        foreach (var field in fields.Where(_ => _random.NextDouble() < (name == Schema ? 2.0 / depth / depth * 3 : 0.7) && depth < 14))
        {
            var value = Value(field.Value.GetProperty("type").GetString()!, depth + 1);
            var isOmitted = field.Value.TryGetProperty("omit", out _) && !field.Value.TryGetProperty("ptr", out _)
                && field.Value.GetProperty("type").GetString() is "string" or "bytes" or "boolean" or "int32" or "int64" or "double"
                && value.ToJsonString() is "\"\"" or "0" or "false";
            if (!isOmitted)
            {
                obj[field.Name] = value;
            }
        }

        return obj;
    }

    private JsonNode Value(string type, int depth) => type switch
    {
        ['[', ']', .. var item] => new JsonArray([.. Enumerable.Range(0, _random.Next(1, 3)).Select(_ => Value(item, depth))]),
        ['m', 'a', 'p', ':', .. var item] => new JsonObject(
            Enumerable.Range(0, _random.Next(1, 3)).Select(i => KeyValuePair.Create(Text() + new string('k', i * 1000), (JsonNode?)Value(item, depth)))),
        "string" => Text(),
        "boolean" => Any(true, false),
        "int32" => Any(0, 1, -1, 127, 128, int.MaxValue, int.MinValue),
        "int64" => Any(0, 1, -1, 1L << 35, long.MaxValue, long.MinValue),
        "double" => Any(0, 1.5, -1e300),
        "bytes" => Convert.ToBase64String(_random.GetItems<byte>([0, 251, 255, 65], Any(0, 1, 2, 3, 200))),
        "quantity" => Any("0", "100m", "2Gi", "-1e3"),
        "int-or-string" => Any<JsonNode>(0, 8080, -1, "", "25%", "80"),
        "time" => Any("1970-01-01T00:00:00Z", "1969-12-31T23:59:59Z", "2026-02-28T12:34:56Z", "9999-12-31T23:59:59Z"),
        "microtime" => Any("1970-01-01T00:00:00.000000Z", "1969-12-31T23:59:59.999999Z", "2026-02-28T12:34:56.000120Z"),
        "any" => JsonNode.Parse(Any("{}", """{"f:a":{".":{},"k:{\"n\":1}":{}}}""", """{"a":[1,null,"]"]}"""))!,
        "JSONSchemaPropsOrArray" => Value(Any(Schema, "[]" + Schema), depth),
        "JSONSchemaPropsOrBool" => Value(Any(Schema, "boolean"), depth),
        "JSONSchemaPropsOrStringArray" => Value(Any(Schema, "[]string"), depth),
        _ => Message(type, depth),
    };

    // Lengths around those at which a length takes one more byte.
    private string Text() => Any("", "a", "web-0", "\"q\"\\\n\t\0<ä€😀>", new string('x', _random.Next(120, 130)), _random.Next(200) == 0 ? new string('é', 8190) : "b");

    private T Any<T>(params T[] values) => values[_random.Next(values.Length)];
}
