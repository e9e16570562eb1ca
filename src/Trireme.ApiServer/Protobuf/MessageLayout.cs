using System.Collections.Concurrent;
using System.Text;

namespace Trireme.ApiServer.Protobuf;

/// <summary>A <see cref="ProtobufType"/> as the encoder asks for it: from the name of a JSON property to what is written for it.</summary>
internal sealed class MessageLayout
{
    private static readonly ConcurrentDictionary<string, MessageLayout> s_layouts = new(StringComparer.Ordinal);

    private readonly FieldLayout[] _fields;

    private MessageLayout(ProtobufType type)
    {
        FieldLayout[] typeMeta = type.HasTypeMeta ? [new("kind"), new("apiVersion")] : [];
        _fields = [.. typeMeta, .. Flatten(type, [])];
    }

    /// <summary>The layout of a type that the facts name, for example <c>core.v1.PodSpec</c>.</summary>
    public static MessageLayout Of(string name) => s_layouts.GetOrAdd(name, static n => new MessageLayout(ProtobufTypes.Find(n)!));

    /// <summary>The field of a property; null when the message has no place for it.</summary>
    /// <param name="name">Name in JSON.</param>
    /// <param name="next">Where the search begins, and the next will: properties mostly come in the order of the fields.</param>
    public FieldLayout? Find(ReadOnlySpan<byte> name, ref int next)
    {
        for (var tried = 0; tried < _fields.Length; tried++)
        {
            next = next < _fields.Length ? next : 0;
            var field = _fields[next++];
            if (name.SequenceEqual(field.Name))
            {
                return field;
            }
        }

        return null;
    }

    private static IEnumerable<FieldLayout> Flatten(ProtobufType type, int[] within) =>
        type.Embedded.SelectMany(embedded => Flatten(embedded.Value, [.. within, embedded.Key])).Concat(type.Fields.Select(field => new FieldLayout(field, within)));
}

/// <summary>How one value is written.</summary>
internal enum ValueForm
{
    /// <summary>The facts name a type for which there is no encoding here.</summary>
    Unknown,

    /// <summary>Not at all: kind and apiVersion stand in the envelope.</summary>
    TypeMeta,
    String,
    Bytes,
    Boolean,
    Int32,
    Int64,
    Double,
    Quantity,
    IntOrString,
    Time,
    MicroTime,

    /// <summary>RawExtension, FieldsV1 and JSON: a message around JSON.</summary>
    Json,

    /// <summary>A list of strings as the value of a map: a message around the list.</summary>
    Strings,
    SchemaOrSchemas,
    SchemaOrBoolean,
    SchemaOrStrings,
    Message,
}

/// <summary>One field of a <see cref="MessageLayout"/>.</summary>
internal sealed class FieldLayout
{
    private readonly string _type = "";

    /// <summary>A property that is left to the envelope.</summary>
    public FieldLayout(string name) => (Name, Form) = (Encoding.UTF8.GetBytes(name), ValueForm.TypeMeta);

    public FieldLayout(ProtobufField field, int[] within)
    {
        (Name, Number, Within) = (Encoding.UTF8.GetBytes(field.Name), field.Number, within);
        IsList = field.Type.StartsWith("[]", StringComparison.Ordinal);
        IsMap = field.Type.StartsWith("map:", StringComparison.Ordinal);
        _type = field.Type[(IsList ? "[]".Length : IsMap ? "map:".Length : 0)..];
        Form = _type switch
        {
            "[]string" when field.IsWrapped && IsMap => ValueForm.Strings,
            _ when field.IsWrapped => ValueForm.Unknown,
            "string" => ValueForm.String,
            "bytes" => ValueForm.Bytes,
            "boolean" => ValueForm.Boolean,
            "int32" => ValueForm.Int32,
            "int64" => ValueForm.Int64,
            "double" => ValueForm.Double,
            "quantity" => ValueForm.Quantity,
            "int-or-string" => ValueForm.IntOrString,
            "time" => ValueForm.Time,
            "microtime" => ValueForm.MicroTime,
            "any" => ValueForm.Json,
            "JSONSchemaPropsOrArray" => ValueForm.SchemaOrSchemas,
            "JSONSchemaPropsOrBool" => ValueForm.SchemaOrBoolean,
            "JSONSchemaPropsOrStringArray" => ValueForm.SchemaOrStrings,
            _ => ProtobufTypes.Find(_type) is null ? ValueForm.Unknown : ValueForm.Message,
        };
    }

    /// <summary>Name in JSON, as UTF-8.</summary>
    public byte[] Name { get; }

    public int Number { get; }

    /// <summary>Numbers of the messages that Go embeds and the field stands in, from the outside; mostly none.</summary>
    public int[] Within { get; } = [];

    public bool IsList { get; }

    public bool IsMap { get; }

    /// <summary>Of the value, or of each value of a list or map.</summary>
    public ValueForm Form { get; }

    /// <summary>The message of a value that is one, or of the schema in it. Looked up late, since types contain themselves.</summary>
    public MessageLayout Message => field ??= MessageLayout.Of(Form == ValueForm.Message ? _type : ProtobufTypes.JsonSchemaProps);
}
