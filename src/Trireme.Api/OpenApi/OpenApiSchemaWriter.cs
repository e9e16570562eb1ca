using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.OpenApi;

/// <summary>Collects the types that are referred to, and writes their facts as OpenAPI, version 3 or 2, with Kubernetes' extensions.</summary>
/// <param name="writer">Gets them.</param>
/// <param name="isVersion3">Version 2 has no defaults, and no choice of types.</param>
/// <param name="resources">Those of the document.</param>
internal sealed class OpenApiSchemaWriter(Utf8JsonWriter writer, bool isVersion3, IReadOnlyList<ResourceDefinition> resources)
{
    private const string Kinds = "x-kubernetes-group-version-kind";
    private const string Definitions = "apiextensions.v1.";

    private static readonly Dictionary<string, JsonProperty> s_facts = ApiFacts.Root.GetProperty("types").EnumerateObject().ToDictionary(type => OpenApiNames.OfType(type.Name));

    private static readonly (string Fact, string Extension)[] s_extensions =
    [
        ("keys", "x-kubernetes-list-map-keys"), ("list", "x-kubernetes-list-type"), ("map", "x-kubernetes-map-type"), ("struct", "x-kubernetes-map-type"),
        ("patchMergeKey", "x-kubernetes-patch-merge-key"), ("patchStrategy", "x-kubernetes-patch-strategy"),
    ];

    private readonly Queue<string> _pending = [];
    private readonly HashSet<string> _known = [];

    private string ReferencePrefix => isVersion3 ? "#/components/schemas/" : "#/definitions/";

    /// <summary>A kind as the extension names it.</summary>
    public static ApiObject Describe(GroupVersionKind kind) => new() { ["group"] = kind.Group, ["kind"] = kind.Kind, ["version"] = kind.Version };

    /// <summary>A reference to a named schema, which <see cref="WriteReferred"/> will write.</summary>
    public ApiObject Reference(string name)
    {
        if (_known.Add(name))
        {
            _pending.Enqueue(name);
        }

        return new() { ["$ref"] = ReferencePrefix + name };
    }

    /// <summary>Writes the types that were referred to, and those that they refer to in turn.</summary>
    public void WriteReferred()
    {
        var (kinds, lists) = (resources.ToLookup(OpenApiNames.OfKind), resources.ToLookup(OpenApiNames.OfList));
        while (_pending.TryDequeue(out var name))
        {
            var schema = s_facts.TryGetValue(name, out var type) ? BuiltIn(type.Name, ApiNode.Parse(type.Value.GetRawText()))
                : kinds[name].FirstOrDefault() is { } custom ? Custom(custom)
                : lists[name].FirstOrDefault() is { } listed ? ListOf(listed)
                : WithoutFields(name);
            writer.WritePropertyName(name);
            schema.Write(writer);
        }
    }

    private static string Capital(string name) => char.ToUpperInvariant(name[0]) + name[1..];

    private static ApiArray? Unions(ApiNode? union)
    {
        if (union?["members"]?.AsArray()?.Objects.FirstOrDefault(members => members.GetString("kind") == "union") is not { } one)
        {
            return null;
        }

        var fields = new ApiObject();
        one.GetArray("fields")!.Strings.ToList().ForEach(field => fields[field] = Capital(field));
        return [new ApiObject { ["discriminator"] = union["discriminator"], ["fields-to-discriminateBy"] = fields }];
    }

    private ApiObject Custom(ResourceDefinition resource)
    {
        Reference(OpenApiNames.Meta + "ObjectMeta");
        return PublishedSchema.Of(resource, isVersion3, ReferencePrefix);
    }

    private ApiObject ListOf(ResourceDefinition resource) => new()
    {
        ["description"] = $"{resource.ListKind} is a list of {resource.Kind}.",
        ["type"] = "object",
        ["required"] = ApiArray.OfStrings(["items"]),
        ["properties"] = new ApiObject
        {
            ["apiVersion"] = Field("", "apiVersion", new() { ["type"] = "string", ["omit"] = "e" }),
            ["items"] = new ApiObject
            {
                ["type"] = "array", ["items"] = Reference(OpenApiNames.OfKind(resource)), ["description"] = TypeDescriptions.Of(TypeDescriptions.AnyList, "items"),
            },
            ["kind"] = Field("", "kind", new() { ["type"] = "string", ["omit"] = "e" }),
            ["metadata"] = Field(TypeDescriptions.AnyList, "metadata", new() { ["type"] = "meta.v1.ListMeta", ["ptr"] = true }),
        },
        [Kinds] = new ApiArray { Describe(resource.GroupVersionKind with { Kind = resource.ListKind }) },
    };

    private ApiObject BuiltIn(string type, ApiNode facts)
    {
        var (fields, schema) = (facts["fields"]!.AsObject()!, new ApiObject());
        foreach (var implied in facts["gvk"] is null ? [] : (string[])["apiVersion", "kind"])
        {
            fields[implied] ??= new ApiObject { ["type"] = "string", ["omit"] = "e" };
        }

        // All lists are described alike.
        var listed = facts["gvk"] is not null && fields.Find("items", "type")?.AsString() is { } items ? items[(items.LastIndexOf('.') + 1)..] : null;
        schema.SetOrRemove("description", listed is null ? TypeDescriptions.Of(type) : $"{type[(type.LastIndexOf('.') + 1)..]} is a list of {listed}.");
        schema["type"] = "object";
        schema["required"] = fields.Where(f => f.Value["required"] is not null).Select(f => f.Key).ToList() is [_, ..] required ? ApiArray.OfStrings(required) : null;
        foreach (var (name, field) in fields.OrderBy(f => f.Key, StringComparer.Ordinal))
        {
            schema.GetOrAddObject("properties")[name] = Field(listed is null ? type : TypeDescriptions.AnyList, name, field.AsObject()!);
        }

        schema[Kinds] = KindsOf(type, facts["gvk"]?.AsArray()?.Strings.ToList()) is [_, ..] kinds ? new ApiArray(kinds.Select(Describe)) : null;
        (schema["x-kubernetes-map-type"], schema["x-kubernetes-unions"]) = (facts["struct"], Unions(facts["union"]));
        return schema;
    }

    // Options of a deletion and events of a watch are kinds of every group.
    private List<GroupVersionKind> KindsOf(string type, List<string>? own) => (type.Split('.'), own) switch
    {
        (["meta", _, ("DeleteOptions" or "WatchEvent") and var kind], _) =>
            [.. resources.Where(r => !r.IsCustom).Select(r => new GroupVersionKind(r.Group, r.Version, kind)).Prepend(new("", "v1", kind)).Distinct()],
        (["meta", _, ("Status" or "APIResourceList") and var kind], _) => [new("", "v1", kind)],
        (_, [var group, var version, var kind]) => [new(group, version, kind)],
        _ => [],
    };

    private ApiObject Field(string owner, string name, ApiObject facts)
    {
        var (type, text) = (facts.GetString("type")!, TypeDescriptions.Of(owner, name));
        var schema = Value(type, owner, facts.GetArray("enum"));
        if (isVersion3)
        {
            // A reference may not have siblings in version 3: the default and description stand around it.
            schema = schema.ContainsKey("$ref") ? new() { ["allOf"] = new ApiArray { schema } } : schema;
            schema["default"] = facts["default"] ?? (facts["ptr"] is null ? Zero(type, isOptional: facts["omit"] is not null) : null);
        }

        text = SchemaCatalog.IsOff(facts.GetString("gate")) ? $"{text} Its feature is off, so it is not stored." : text;
        schema.SetOrRemove("description", facts["deprecated"] is null ? text : $"Deprecated: {text}");
        foreach (var (fact, extension) in s_extensions)
        {
            schema[extension] ??= facts[fact];
        }

        return schema;
    }

    /// <summary>What a field that is no pointer reads as when it is not given.</summary>
    private static ApiNode? Zero(string type, bool isOptional) => (type, isOptional) switch
    {
        ("string", false) => ApiScalar.EmptyString,
        ("boolean", false) => ApiScalar.False,
        ("int32" or "int64", false) => ApiScalar.Number(0),
        _ => SchemaCatalog.Find(type) is null ? null : new ApiObject(),
    };

    private ApiObject Value(string type, string owner, ApiArray? values) => type switch
    {
        ['[', ']', .. var item] => new() { ["type"] = "array", ["items"] = Value(item, owner, values) },
        ['m', 'a', 'p', ':', .. var item] => new() { ["type"] = "object", ["additionalProperties"] = Value(item, owner, values) },
        "string" or "duration" => new() { ["type"] = "string", ["enum"] = values is null ? null : ApiArray.OfStrings(values.Strings.Order(StringComparer.Ordinal)) },
        "boolean" => new() { ["type"] = type },
        "int32" or "int64" => new() { ["type"] = "integer", ["format"] = type },
        "double" => new() { ["type"] = "number", ["format"] = type },
        "bytes" => new() { ["type"] = "string", ["format"] = "byte" },
        _ => Reference(type switch
        {
            "quantity" => OpenApiNames.Quantity,
            "int-or-string" => OpenApiNames.IntOrString,
            "time" => OpenApiNames.Time,
            "microtime" => OpenApiNames.MicroTime,
            "any" when owner == "meta.v1.ManagedFieldsEntry" => OpenApiNames.Meta + "FieldsV1",
            "any" => owner.StartsWith(Definitions, StringComparison.Ordinal) ? OpenApiNames.OfType(Definitions + "JSON") : OpenApiNames.RawExtension,
            _ => OpenApiNames.OfType(type.Contains('.', StringComparison.Ordinal) ? type : Definitions + type),
        }),
    };

    private ApiObject WithoutFields(string name) => name switch
    {
        OpenApiNames.Quantity => Plain("Quantity is an amount with a suffix, such as 500m or 1Gi.", null, "string", "number"),
        OpenApiNames.IntOrString => Plain("IntOrString is a number or a text.", "int-or-string", "integer", "string"),
        OpenApiNames.Time => Plain("Time is a time in RFC 3339, in seconds.", "date-time", "string"),
        OpenApiNames.MicroTime => Plain("MicroTime is a time in RFC 3339, in microseconds.", "date-time", "string"),
        OpenApiNames.RawExtension => Plain("RawExtension is an object of any kind.", null, "object"),
        OpenApiNames.Meta + "FieldsV1" => Plain("FieldsV1 is a set of fields, as a tree of their names.", null, "object"),
        OpenApiNames.Meta + "Patch" => Plain("Patch is a change to an object, in the format that the content type names.", null, "object"),
        _ => new() { ["description"] = "A value that can have several types." },
    };

    private ApiObject Plain(string description, string? format, params string[] types)
    {
        var schema = new ApiObject { ["description"] = description };
        schema.SetOrRemove("format", format);
        if (types.Length > 1 && isVersion3)
        {
            schema["oneOf"] = new ApiArray(types.Select(type => new ApiObject { ["type"] = type }));
        }
        else
        {
            schema["type"] = types is [var one] ? one : "string";
        }

        return schema;
    }
}
