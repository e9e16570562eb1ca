using System.Buffers.Text;
using System.Runtime.CompilerServices;
using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.Cel;
using Trireme.Cel.Functions;
using Trireme.Cel.Values;
using Trireme.Primitives;

namespace Trireme.Api.Expressions;

/// <summary>Documents as CEL sees them, by one node of a schema (KEP-2876): its type, and its values where they lie. Thread-safe.</summary>
public sealed class DocumentShape : Shape
{
    /// <summary>What a request can hold: the bound of all that a schema does not bound.</summary>
    internal const long RequestBytes = 3 << 20;

    private static readonly ConditionalWeakTable<SchemaNode, DocumentShape> s_shapes = [];
    private static readonly CelType s_metadata = CelType.Object("ObjectMeta", field => field is "name" or "generateName" ? CelType.String : null);

    private readonly SchemaNode _schema;

    private DocumentShape(SchemaNode schema) => _schema = schema;

    /// <summary>For documents without a schema: all is dyn.</summary>
    public static DocumentShape Untyped { get; } = Of(SchemaNode.AnyValue);

    /// <summary>Of an object's metadata, rules see the names only.</summary>
    public CelType Type => field ??= (_schema.Kind, _schema.Constraints?.Format) switch
    {
        (SchemaKind.Object, _) => _schema.TypeName is null ? CelType.Object("object", name => Fields.GetValueOrDefault(name).Shape?.Type) : s_metadata,
        (SchemaKind.List, _) => CelType.List(Items.Type).Bounded(_schema.Constraints?.MaxItems ?? (RequestBytes - 2) / (Items.LeastBytes + 1)),
        (SchemaKind.Map, _) => CelType.Map(CelType.String, Items.Type).Bounded(_schema.Constraints?.MaxProperties ?? (RequestBytes - 2) / (Items.LeastBytes + 6)),
        (SchemaKind.String, "byte") => CelType.Bytes.Bounded(_schema.Constraints?.MaxLength ?? RequestBytes - 2),
        (SchemaKind.String, "duration") => CelType.Duration,
        (SchemaKind.String, "date" or "date-time") => CelType.Timestamp,
        (SchemaKind.String, _) => CelType.String.Bounded(_schema.Constraints?.MaxLength * 4.0 ?? _schema.Enum?.Max(e => e.AsString()?.Length) ?? RequestBytes - 2),
        (SchemaKind.Boolean, _) => CelType.Bool,
        (SchemaKind.Int32 or SchemaKind.Int64 or SchemaKind.Integer, _) => CelType.Int,
        (SchemaKind.Number, _) => CelType.Double,
        _ => CelType.Dyn,
    };

    /// <summary>As OpenAPI publishes it, built-in types and all of the metadata included: what the expressions of admission policies are held against.</summary>
    internal CelType PublishedType => field ??= _schema.Kind switch
    {
        SchemaKind.Object or SchemaKind.Map when _schema.PreserveUnknownFields => CelType.Dyn,
        SchemaKind.Object => CelType.Object("object", name => Fields.GetValueOrDefault(name).Shape?.PublishedType),
        SchemaKind.List => CelType.List(Items.PublishedType),
        SchemaKind.Map => CelType.Map(CelType.String, Items.PublishedType),
        _ => Type,
    };

    public override Func<Value, Value>? Identity => _schema.ListType switch
    {
        ListType.Set => item => item,
        ListType.Map => item => item.Holder is ApiNode node ? _schema.KeyOf(node).ToString() : item,
        _ => null,
    };

    /// <summary>The shortest JSON that a value can have.</summary>
    internal long LeastBytes => (_schema.Kind, _schema.Constraints?.Format) switch
    {
        (SchemaKind.Object, _) => 2 + _schema.Fields.Where(f => f is { Required: true, Default: null }).Sum(f => f.Name.Length + 4 + Of(f.Schema).LeastBytes),
        (SchemaKind.String, var format) => format switch { "duration" => 3, "date" => 12, "date-time" => 21, _ => 2 },
        (SchemaKind.List or SchemaKind.Map, _) => 2,
        (SchemaKind.Boolean, _) => 4,
        _ => 1,
    };

    private DocumentShape Items => field ??= Of(_schema.Items ?? SchemaNode.AnyValue);

    // By their own names, and by those that CEL can spell.
    private Dictionary<string, (string Name, DocumentShape Shape)> Fields => field ??= _schema.Fields
        .Select(f => (Key: Escape(f.Name), Field: f)).Concat(_schema.Fields.Select(f => (Key: f.Name, Field: f))).DistinctBy(f => f.Key)
        .ToDictionary(f => f.Key, f => (f.Field.Name, Of(f.Field.Schema)));

    public static DocumentShape Of(SchemaNode schema) => s_shapes.GetValue(schema, static s => new(s));

    /// <summary>A value as a document of its own.</summary>
    /// <exception cref="CelException">JSON has no such value, or no request could hold it.</exception>
    public static ApiNode ToNode(Value value)
    {
        var room = RequestBytes;
        return Convert(value, 0);

        ApiNode Convert(Value part, int depth) => (room -= 2 + (part.Holder switch { string text => text.Length, byte[] bytes => bytes.Length, _ => 0 })) < 0 || depth > JsonDepth.Intake
            ? throw new CelException("the result is too large")
            : part.Kind switch
            {
                ValueKind.Null => ApiScalar.Null,
                ValueKind.Bool => part.IsTrue,
                ValueKind.Int or ValueKind.Uint or ValueKind.Double when double.IsFinite(part.Double) => ApiScalar.NumberText(part.ToString()),
                ValueKind.String or ValueKind.Duration or ValueKind.Timestamp => part.ToString(),
                ValueKind.Bytes => System.Convert.ToBase64String(part.Bytes),
                ValueKind.List => new ApiArray(part.Items.Select(item => Convert(item, depth + 1))),
                ValueKind.Map => part.Items.Aggregate(new ApiObject(), (map, key) =>
                {
                    map.Set(Convert(key.Text, depth).AsString()!, Convert(part.Find(key) ?? default, depth + 1));
                    return map;
                }),
                _ => throw new CelException($"a value of type {part.TypeName} is no JSON"),
            };
    }

    /// <summary>The value of a document, which must not change while that is in use.</summary>
    public Value Read(ApiNode? node) => node switch
    {
        ApiObject => Value.Of(ValueKind.Map, node, this),
        ApiArray => Value.Of(ValueKind.List, node, this),
        ApiScalar { Kind: JsonValueKind.String, Text: var text } => (_schema.Kind == SchemaKind.String ? _schema.Constraints?.Format : null) switch
        {
            "byte" => Value.Made(Base64.IsValid(text) ? Base64Text.Decode(text) : Value.Error("Invalid byte formatted string"), text.Length),
            "duration" => Times.ParseDuration(text),
            "date" => Times.ParseTimestamp(text + "T00:00:00Z"),
            "date-time" => Times.ParseTimestamp(text),
            _ => text,
        },
        { Kind: JsonValueKind.Number } => _schema.Kind != SchemaKind.Number && node.AsInt64() is { } whole ? (Value)whole : node.AsDouble() ?? 0,
        { Kind: JsonValueKind.True or JsonValueKind.False } => node.Kind == JsonValueKind.True,
        _ => default,
    };

    public override int Count(object holder) => holder is ApiArray list ? list.Count : ((ApiObject)holder).Count;

    public override Value At(object holder, int index) => holder is ApiArray list ? Items.Read(list[index]) : ((ApiObject)holder).Names[index];

    // A field that is null is not there; an entry of a map is.
    public override Value? Find(object holder, Value key) => key.Kind != ValueKind.String ? default(Value?)
        : Fields.TryGetValue(key.Text, out var known) ? ((ApiObject)holder)[known.Name] is { } field ? known.Shape.Read(field) : default(Value?)
        : ((ApiObject)holder).TryGetValue(key.Text, out var entry) ? Items.Read(entry) : default(Value?);

    private static string Escape(string name) => CelEnvironment.IsReserved(name) ? $"__{name}__" : name.Replace("__", "__underscores__", StringComparison.Ordinal)
        .Replace(".", "__dot__", StringComparison.Ordinal).Replace("-", "__dash__", StringComparison.Ordinal).Replace("/", "__slash__", StringComparison.Ordinal);
}
