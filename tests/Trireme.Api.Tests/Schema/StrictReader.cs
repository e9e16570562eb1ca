using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using Trireme.Api.Schema;

namespace Trireme.Api.Tests.Schema;

/// <summary>
/// Reads stored JSON as the strictest client does: into the types of the schema, by the rules of Go's encoding/json, and where others (Java, Python) are stricter
/// by theirs. It shares no code with what it checks.
/// </summary>
internal static partial class StrictReader
{
    /// <summary>What such a client stumbles over first; null when it reads everything.</summary>
    public static string? Complaint(JsonElement value, SchemaNode schema, string path = "")
    {
        switch (value.ValueKind)
        {
            case JsonValueKind.Number when schema.Kind is not (SchemaKind.Quantity or SchemaKind.Int32 or SchemaKind.Int64 or SchemaKind.IntOrString):
                // Untyped, or a double: every reader must find the same kind of number and a finite one.
                return IsPlain(value.GetRawText()) ? null : $"{path}: number {value.GetRawText()}";
            case JsonValueKind.Object when schema.Kind is SchemaKind.Object or SchemaKind.Any or SchemaKind.Map:
                var names = new HashSet<string>(StringComparer.Ordinal);
                foreach (var property in value.EnumerateObject())
                {
                    var type = schema.Kind == SchemaKind.Map ? schema.Items! : schema.Field(property.Name);
                    if (!names.Add(property.Name))
                    {
                        return $"{path}.{property.Name}: twice";
                    }

                    if (type is null && schema.TypeName is not null)
                    {
                        return $"{path}.{property.Name}: unknown";
                    }

                    var isUnset = property.Value.ValueKind == JsonValueKind.Null && schema.TryGetField(property.Name, out var known)
                        && (known.IsPointer || known.Schema.Kind is SchemaKind.List or SchemaKind.Map or SchemaKind.Bytes or SchemaKind.Time or SchemaKind.MicroTime);
                    if (!isUnset && Complaint(property.Value, type ?? SchemaNode.AnyValue, $"{path}.{property.Name}") is { } found)
                    {
                        return found;
                    }
                }

                return null;
            case JsonValueKind.Array when schema.Kind is SchemaKind.List or SchemaKind.Any:
                return value.EnumerateArray()
                    .Select((item, i) => Complaint(item, schema.Kind == SchemaKind.Any ? SchemaNode.AnyValue : schema.Items!, $"{path}[{i}]")).FirstOrDefault(c => c is not null);
        }

        return schema.Kind == SchemaKind.Any || Fits(value, schema) ? null : $"{path}: {value.GetRawText()} is no {schema.Kind}";
    }

    private static bool Fits(JsonElement value, SchemaNode schema) => schema.Kind switch
    {
        SchemaKind.String => value.ValueKind == JsonValueKind.String,
        SchemaKind.Boolean => value.ValueKind is JsonValueKind.True or JsonValueKind.False,
        SchemaKind.Int32 => value.ValueKind == JsonValueKind.Number && IsWhole(value.GetRawText(), int.MinValue, int.MaxValue),
        SchemaKind.Int64 => value.ValueKind == JsonValueKind.Number && IsWhole(value.GetRawText(), long.MinValue, long.MaxValue),
        SchemaKind.IntOrString => value.ValueKind == JsonValueKind.String || (value.ValueKind == JsonValueKind.Number && IsWhole(value.GetRawText(), int.MinValue, int.MaxValue)),
        SchemaKind.Quantity => value.ValueKind == JsonValueKind.String && QuantityText().IsMatch(value.GetString()!),
        SchemaKind.Time => value.ValueKind == JsonValueKind.String && TimeText().IsMatch(value.GetString()!),
        SchemaKind.MicroTime => value.ValueKind == JsonValueKind.String && MicroTimeText().IsMatch(value.GetString()!),
        SchemaKind.Bytes => value.ValueKind == JsonValueKind.String && Base64Text().IsMatch(value.GetString()!),
        _ => false,
    };

    private static bool IsWhole(string text, long min, long max) => Whole().IsMatch(text) && long.TryParse(text, CultureInfo.InvariantCulture, out var n) && n >= min && n <= max;

    private static bool IsPlain(string text)
    {
        var number = double.Parse(text, CultureInfo.InvariantCulture);
        return double.IsFinite(number) && (Math.Abs(number) >= 1e21 || number % 1 != 0 || Whole().IsMatch(text));
    }

    [GeneratedRegex(@"^(0|-?[1-9][0-9]*)\z")]
    private static partial Regex Whole();

    [GeneratedRegex(@"^-?[0-9]+([numkMGTPE]|[KMGTPE]i|e-?[0-9]+)?\z")]
    private static partial Regex QuantityText();

    [GeneratedRegex(@"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ\z")]
    private static partial Regex TimeText();

    [GeneratedRegex(@"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z\z")]
    private static partial Regex MicroTimeText();

    [GeneratedRegex("^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/][AQgw]==|[A-Za-z0-9+/]{2}[AEIMQUYcgkosw048]=)?\\z")]
    private static partial Regex Base64Text();
}
