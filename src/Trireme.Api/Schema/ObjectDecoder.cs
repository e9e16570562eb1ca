using System.Globalization;
using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Primitives;

namespace Trireme.Api.Schema;

/// <summary>What decoding an object found.</summary>
/// <param name="UnknownFields">Paths of the fields that the schema does not know (<c>spec.containers[0].imagee</c>); they have been dropped.</param>
/// <param name="Error">Why the object cannot be read as its kind at all, for a 400; null when it can.</param>
public sealed record DecodeFindings(IReadOnlyList<string> UnknownFields, string? Error)
{
    /// <summary>The <see cref="Error"/> in the words that Kubernetes has for it after a strategic merge patch, whose result it converts and does not parse.</summary>
    public string? ConversionError { get; init; } = Error;
}

/// <summary>
/// Brings a parsed object into the form in which Kubernetes would write it: unknown fields and nulls gone, empty optional values left out, numbers, quantities,
/// times and base64 in canonical text, fields in order. The step between parsing and defaulting.
/// </summary>
/// <remarks>
/// The one place that decides what an object may hold, whatever it came as: JSON, YAML, Protobuf, a patch. One value that a client cannot read keeps it from
/// reading the whole list, and the strictest ones (Go, with types) run most clusters: so everything that leaves here can be read by them.
/// </remarks>
public static class ObjectDecoder
{
    /// <summary>Decodes in place.</summary>
    /// <remarks>After an error the document is in an undefined state.</remarks>
    public static DecodeFindings Decode(ApiDocument document, ResourceDefinition resource) =>
        Decode(document.Root, resource.Schema.Root, resource.Schema.IsCustom, isPartial: false, resource.Emulated);

    /// <summary>Decodes an object of a given type in place.</summary>
    /// <param name="root">The object.</param>
    /// <param name="schema">Its type.</param>
    /// <param name="isCustom">Whether it is a custom resource: then only pruning is done, since validation has its own words for wrong types.</param>
    public static DecodeFindings Decode(ApiObject root, SchemaNode schema, bool isCustom) => Decode(root, schema, isCustom, isPartial: false);

    /// <summary>Decodes a configuration that names only some fields: nothing is added.</summary>
    internal static DecodeFindings DecodePartial(ApiObject root, SchemaNode schema, bool isCustom) => Decode(root, schema, isCustom, isPartial: true);

    /// <summary>A value of a built-in type as Kubernetes writes it when nothing was given: its structs and required scalars.</summary>
    public static ApiObject Zero(SchemaNode schema)
    {
        var value = new ApiObject();
        Run.AddZeroValues(value, schema);
        return value;
    }

    private static DecodeFindings Decode(ApiObject root, SchemaNode schema, bool isCustom, bool isPartial, EmulatedVersion version = default)
    {
        var run = new Run(isCustom, isPartial, version);
        try
        {
            run.DecodeObject(root, schema, schema);
            return new DecodeFindings(isCustom ? [.. run.Unknown.Order(StringComparer.Ordinal)] : run.Unknown, null);
        }
        catch (DecodeException e)
        {
            return new DecodeFindings(run.Unknown, e.Message) { ConversionError = e.OfConversion ?? e.Message };
        }
    }

    private sealed class DecodeException(string message, string? ofConversion = null) : Exception(message)
    {
        public string? OfConversion => ofConversion;
    }

    private sealed class Run(bool isCustom, bool isPartial, EmulatedVersion version)
    {
        /// <summary>Where the decoder is; indices and keys of maps are no fields.</summary>
        private readonly List<(string Text, SchemaField? Field)> _path = [];

        public List<string> Unknown { get; } = [];

        /// <param name="value">The object.</param>
        /// <param name="schema">Its type.</param>
        /// <param name="owner">The struct that it belongs to; itself at the top.</param>
        public void DecodeObject(ApiObject value, SchemaNode schema, SchemaNode owner)
        {
            if (schema.Kind == SchemaKind.Object && !(schema.PreserveUnknownFields && schema.Fields.Count == 0))
            {
                DecodeFields(value, schema);
            }
            else if (schema.Kind == SchemaKind.Map && schema.Items is { } items)
            {
                DecodeMap(value, items, owner);
            }
            else
            {
                Untyped(value);
            }
        }

        private void DecodeFields(ApiObject value, SchemaNode schema)
        {
            var hasUnknown = false;
            foreach (var name in value.Names.ToArray())
            {
                if (!schema.TryGetField(name, out var field))
                {
                    if (!schema.PreserveUnknownFields)
                    {
                        ReportedFields.Add(Unknown, _path.Select(p => p.Text).Append(_path.Count == 0 ? name : "." + name));
                        hasUnknown = true;
                    }
                    else if (value[name] is { } kept)
                    {
                        value.Set(name, Untyped(kept));
                    }

                    continue;
                }

                value.TryGetValue(name, out var child);
                if (child!.Kind == JsonValueKind.Null)
                {
                    if (!isPartial && !field.Schema.Nullable)
                    {
                        value.Remove(name);
                    }

                    continue;
                }

                _path.Add((_path.Count == 0 ? name : "." + name, field));
                var hadSignal = field.Schema.TypeName == "core.v1.Lifecycle" && child["stopSignal"] is not null;
                var decoded = DecodeValue(child, field.Schema, schema);
                _path.RemoveAt(_path.Count - 1);
                if (IsCustom(schema))
                {
                    value.Set(name, decoded);
                }
                else if (!isPartial && (field.IsOff || (field.Gate is { } gate && version.Lacks(gate)) || (hadSignal && decoded is ApiObject { Count: 0 })))
                {
                    // Hooks that were there only for a signal go with it.
                    Drop(value, new(name, decoded, IsEmpty: false, IsOwned: !IsLeftOut(decoded, field)));
                }
                else if (!isPartial && (IsLeftOut(decoded, field) || (field.IsNullWhenUnset && decoded is ApiArray { Count: 0 })))
                {
                    Drop(value, new(name, decoded, IsEmpty: field.Schema.Kind is SchemaKind.List or SchemaKind.Map, IsOwned: field.IsNullWhenUnset));
                }
                else
                {
                    value.Set(name, decoded);
                }
            }

            if (hasUnknown)
            {
                value.RemoveAll(name => !schema.TryGetField(name, out _));
            }

            if (version.IsEarlier && schema.TypeName == "core.v1.PodSpec")
            {
                LaterPodParts.Drop(value, version);
            }

            if (schema.TypeName is not null)
            {
                if (!isPartial)
                {
                    AddZeroValues(value, schema);
                }

                value.OrderBy(name => schema.TryGetField(name, out var field) ? field.Order : int.MaxValue);
            }
        }

        private static void Drop(ApiObject value, DroppedField field)
        {
            value.Remove(field.Name);
            value.Dropped = field.IsEmpty || field.IsOwned ? (value.Dropped ?? []).Push(field) : value.Dropped;
        }

        private void DecodeMap(ApiObject value, SchemaNode items, SchemaNode owner)
        {
            foreach (var name in value.Names.ToArray())
            {
                value.TryGetValue(name, out var child);
                _path.Add((_path.Count == 0 ? name : "." + name, null));
                if (child!.Kind != JsonValueKind.Null)
                {
                    value.Set(name, DecodeValue(child, items, owner));
                }
                else if (!IsCustom(items))
                {
                    value.Set(name, DecodeValue(NothingOf(items), items, owner));
                }
                else if (!isPartial && !items.Nullable && items != SchemaNode.AnyValue)
                {
                    value[name] = items.Default?.DeepClone();
                }

                _path.RemoveAt(_path.Count - 1);
            }
        }

        private ApiNode DecodeValue(ApiNode value, SchemaNode schema, SchemaNode owner)
        {
            switch (schema.Kind)
            {
                case SchemaKind.Any when value is ApiScalar && schema.Alternatives is [_, { Items.Kind: SchemaKind.String }]:
                    // Go passes over a scalar among the dependencies of a schema; validation refuses them all.
                    return value;
                case SchemaKind.Any:
                    return schema.Alternatives.Count == 0 || value.Kind == JsonValueKind.Null ? Untyped(value) : DecodeValue(value, Choose(value, schema, owner), owner);
                case SchemaKind.Bytes when value is ApiArray { Count: > 0 } items && items[0].Kind != JsonValueKind.Number:
                    return Mismatch(items[0], new(SchemaKind.Integer) { ScalarName = "uint8" }, owner);
                case SchemaKind.Object or SchemaKind.Map:
                    if (value is ApiObject o)
                    {
                        DecodeObject(o, schema, owner);
                        return o;
                    }

                    return Mismatch(value, schema, owner);
                case SchemaKind.List:
                    if (value is not ApiArray list)
                    {
                        return Mismatch(value, schema, owner);
                    }

                    for (var i = 0; i < list.Count; i++)
                    {
                        _path.Add((string.Create(CultureInfo.InvariantCulture, $"[{i}]"), null));
                        if (list[i].Kind != JsonValueKind.Null || !IsCustom(schema.Items!))
                        {
                            list[i] = DecodeValue(list[i].Kind == JsonValueKind.Null ? NothingOf(schema.Items!) : list[i], schema.Items!, owner);
                        }
                        else if (schema.Items is { Nullable: false, Default: { } standIn })
                        {
                            list[i] = standIn.DeepClone();
                        }

                        _path.RemoveAt(_path.Count - 1);
                    }

                    return list;
                default:
                    return IsCustom(schema) ? Untyped(value)
                        : schema.Kind == SchemaKind.Quantity ? DecodeQuantity(value)
                        : DecodeScalar((value as ApiScalar) ?? (ApiScalar)Mismatch(value, schema, owner), schema, owner);
            }
        }

        private SchemaNode Choose(ApiNode value, SchemaNode schema, SchemaNode owner)
        {
            foreach (var alternative in schema.Alternatives)
            {
                if (alternative.Kind == (value.Kind switch
                {
                    JsonValueKind.Object => SchemaKind.Object,
                    JsonValueKind.Array => SchemaKind.List,
                    JsonValueKind.True or JsonValueKind.False => SchemaKind.Boolean,
                    _ => SchemaKind.Any,
                }))
                {
                    return alternative;
                }
            }

            Mismatch(value, schema.Alternatives[0], owner);
            return schema;
        }

        /// <summary>What a null in a list or map stands for: Go reads it as the type's zero value.</summary>
        private static ApiNode NothingOf(SchemaNode schema) => schema.Kind switch
        {
            SchemaKind.Object or SchemaKind.Map => new ApiObject(),
            SchemaKind.List => new ApiArray(),
            SchemaKind.Boolean => ApiScalar.False,
            SchemaKind.Int32 or SchemaKind.Int64 or SchemaKind.Integer or SchemaKind.Number or SchemaKind.IntOrString => ApiScalar.Number(0),
            SchemaKind.Quantity => ApiScalar.String("0"),
            SchemaKind.String or SchemaKind.Bytes => ApiScalar.EmptyString,
            _ => ApiScalar.Null,
        };

        /// <summary>A value that no type describes: its numbers as every reader takes them.</summary>
        private static ApiNode Untyped(ApiNode value)
        {
            switch (value)
            {
                case ApiObject o:
                    foreach (var name in o.Names)
                    {
                        o.Set(name, Untyped(o[name] ?? ApiScalar.Null));
                    }

                    return o;
                case ApiArray a:
                    for (var i = 0; i < a.Count; i++)
                    {
                        a[i] = Untyped(a[i]);
                    }

                    return a;
                case ApiScalar { Kind: JsonValueKind.Number } number:
                    var text = GoNumber.Canonical(number.Text)
                        ?? throw new DecodeException($"json: cannot unmarshal number {number.Text} into Go value of type float64");
                    return text == number.Text ? number : ApiScalar.NumberText(text);
                default:
                    return value;
            }
        }

        private ApiNode DecodeScalar(ApiScalar value, SchemaNode schema, SchemaNode owner)
        {
            switch (schema.Kind)
            {
                case SchemaKind.String:
                    return value.Kind == JsonValueKind.String ? value : Mismatch(value, schema, owner);
                case SchemaKind.Duration:
                    return value.Kind != JsonValueKind.String ? Mismatch(value, schema, owner)
                        : GoDuration.TryParse(value.Text, out _) ? value
                        : throw new DecodeException($"time: invalid duration \"{value.Text}\"");
                case SchemaKind.Boolean:
                    return value.Kind is JsonValueKind.True or JsonValueKind.False ? value : Mismatch(value, schema, owner);
                case SchemaKind.Int32:
                    return value.AsInt32() is { } n32 ? Whole(value, n32) : Mismatch(value, schema, owner);
                case SchemaKind.Int64 or SchemaKind.Integer:
                    return value.AsInt64() is { } n64 ? Whole(value, n64) : Mismatch(value, schema, owner);
                case SchemaKind.Number:
                    return value.Kind == JsonValueKind.Number && GoNumber.Canonical(value.Text) is { } number ? ApiScalar.NumberText(number) : Mismatch(value, schema, owner);
                case SchemaKind.IntOrString:
                    // The value is kept as it was written, so it must be written as every reader expects: 80, not 80.0 or 8e1.
                    return value.Kind == JsonValueKind.String ? value
                        : int.TryParse(value.Text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var either) ? Whole(value, either)
                        : Mismatch(value, schema, owner);
                case SchemaKind.Time or SchemaKind.MicroTime:
                    return DecodeTime(value, schema, owner);
                case SchemaKind.Bytes:
                    return value.Kind != JsonValueKind.String ? Mismatch(value, schema, owner)
                        : !GoBase64.TryCanonical(value.Text, out var bytes, out var fault) ? throw new DecodeException($"illegal base64 data at input byte {fault}")
                        : ReferenceEquals(bytes, value.Text) ? value : ApiScalar.String(bytes);
                default:
                    return value;
            }
        }

        private static ApiScalar Whole(ApiScalar value, long number) =>
            number == 0 || value.Text.AsSpan().ContainsAny('.', 'e', 'E') ? ApiScalar.Number(number) : value;

        private static ApiScalar DecodeQuantity(ApiNode node)
        {
            if (node is not ApiScalar { Kind: JsonValueKind.String or JsonValueKind.Number } value)
            {
                throw new DecodeException(Quantity.FormatMessage);
            }

            var text = value.Text.Trim();
            if (!Quantity.TryParse(text, out _))
            {
                throw new DecodeException(Quantity.ComplaintAbout(text));
            }

            var canonical = new Quantity(text).Canonical().ToString();
            return value.Kind == JsonValueKind.String && canonical == value.Text ? value : ApiScalar.String(canonical);
        }

        private ApiNode DecodeTime(ApiScalar value, SchemaNode schema, SchemaNode owner)
        {
            if (value.Kind != JsonValueKind.String)
            {
                return Mismatch(value, schema, owner);
            }

            if (!KubernetesTime.TryParse(value.Text, out var time))
            {
                var layout = schema.Kind == SchemaKind.Time ? "2006-01-02T15:04:05Z07:00" : "2006-01-02T15:04:05.000000Z07:00";
                throw new DecodeException($"parsing time \"{value.Text}\" as \"{layout}\": cannot parse \"{value.Text}\" as \"2006\"");
            }

            // Go reads exactly six digits here, and a server that took others would hide from an author what fails elsewhere.
            if (schema.Kind == SchemaKind.MicroTime && value.Text[19..] is var rest && (rest[0] != '.' || rest.AsSpan(1).IndexOfAnyExceptInRange('0', '9') != 6))
            {
                throw new DecodeException($"parsing time \"{value.Text}\" as \"2006-01-02T15:04:05.000000Z07:00\": cannot parse \"{rest}\" as \".000000\"");
            }

            var text = schema.Kind == SchemaKind.Time ? KubernetesTime.Format(time) : KubernetesTime.FormatMicro(time);
            return text == value.Text ? value : ApiScalar.String(text);
        }

        /// <summary>Whether Kubernetes would leave the value out, so that it reads as missing from here on.</summary>
        private static bool IsLeftOut(ApiNode value, SchemaField field) => field.OmitEmpty && value switch
        {
            ApiArray a => a.Count == 0,
            ApiObject o => o.Count == 0 && (field.Schema.Kind == SchemaKind.Map || (field.OmitZero && !field.IsPointer)),
            ApiScalar s when !field.IsPointer && field.Schema.Kind != SchemaKind.Any => s.Kind switch
            {
                JsonValueKind.String => s.Text.Length == 0,
                JsonValueKind.False => true,
                JsonValueKind.Number => field.Schema.Kind is SchemaKind.Int32 or SchemaKind.Int64 && s.Text == "0",
                _ => false,
            },
            _ => false,
        };

        /// <summary>Structs and required scalars that Kubernetes writes even when nobody gave them.</summary>
        internal static void AddZeroValues(ApiObject value, SchemaNode schema)
        {
            foreach (var field in schema.ZeroValued)
            {
                if (!value.ContainsKey(field.Name))
                {
                    switch (field.Schema.Kind)
                    {
                        case var _ when field.IsNullWhenUnset:
                            value.Append(field.Name, ApiScalar.Null);
                            break;
                        case SchemaKind.Object:
                            var added = new ApiObject();
                            AddZeroValues(added, field.Schema);
                            value.Append(field.Name, added);
                            break;
                        case SchemaKind.Quantity:
                            value.Append(field.Name, "0");
                            break;
                        case SchemaKind.String:
                            value.Append(field.Name, ApiScalar.EmptyString);
                            break;
                        case SchemaKind.Boolean:
                            value.Append(field.Name, ApiScalar.False);
                            break;
                        default:
                            value.Append(field.Name, ApiScalar.Number(0));
                            break;
                    }
                }
            }
        }

        private bool IsCustom(SchemaNode schema) => isCustom && schema.TypeName is null && !(_path is [{ Text: "metadata" }, ..]);

        private ApiNode Mismatch(ApiNode value, SchemaNode schema, SchemaNode owner)
        {
            if (IsCustom(schema))
            {
                return Untyped(value);
            }

            var found = value.Kind == JsonValueKind.Number && schema.Kind is SchemaKind.Int32 or SchemaKind.Int64 or SchemaKind.IntOrString ? $"number {value}" : value.GoKind;
            var type = owner.TypeName?[(owner.TypeName.LastIndexOf('.') + 1)..] ?? "";
            var field = string.Concat(_path.Where(p => p.Field is not null).Skip(isCustom ? 1 : 0).Select(p => $"{p.Field!.Embedding}.{p.Field.Name}"));
            throw new DecodeException($"json: cannot unmarshal {found} into Go struct field {type}{field} of type {GoType(schema)}", Unconvertible(value, schema));
        }

        /// <summary>Null for the types that read JSON themselves.</summary>
        private static string? Unconvertible(ApiNode value, SchemaNode schema)
        {
            var found = value.Kind switch
            {
                JsonValueKind.Number => value.AsInt64() is null ? "float64" : "int64",
                JsonValueKind.Object => "map",
                JsonValueKind.Array => "slice",
                _ => value.GoKind,
            };
            return (schema.Kind, found) switch
            {
                (SchemaKind.Object, _) => $"cannot restore struct from: {found}",
                (SchemaKind.Map, _) => $"cannot restore map from {found}",
                (SchemaKind.List, _) => $"cannot restore slice from {found}",
                (SchemaKind.String, "int64") or (SchemaKind.Int32 or SchemaKind.Int64, "float64") => $"cannot convert {found} to {GoType(schema)}",
                (SchemaKind.String, _) => "unrecognized type: string",
                (SchemaKind.Boolean, _) => "unrecognized type: bool",
                (SchemaKind.Int32 or SchemaKind.Int64, not "int64") => $"unrecognized type: {(schema.Kind == SchemaKind.Int32 ? "int32" : "int64")}",
                _ => null,
            };
        }

        private static string GoType(SchemaNode schema) => schema.Kind switch
        {
            SchemaKind.List => "[]" + GoType(schema.Items!),
            SchemaKind.Map => schema.Items!.Kind == SchemaKind.Quantity ? "v1.ResourceList" : "map[string]" + GoType(schema.Items!),
            _ when (schema.TypeName ?? schema.ScalarName) is { } name => name[(name.IndexOf('.', StringComparison.Ordinal) + 1)..],
            SchemaKind.Boolean => "bool",
            SchemaKind.Int32 or SchemaKind.IntOrString => "int32",
            SchemaKind.Int64 => "int64",
            SchemaKind.Number => "float64",
            SchemaKind.Quantity => "resource.Quantity",
            SchemaKind.Bytes => "[]uint8",
            _ => "string",
        };
    }
}
