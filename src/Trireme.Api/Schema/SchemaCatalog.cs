using System.Text.Json;
using Trireme.Api.Documents;

namespace Trireme.Api.Schema;

/// <summary>The built-in types, read from the facts when they are first asked for.</summary>
internal static class SchemaCatalog
{
    private static readonly Lock s_lock = new();
    private static readonly Dictionary<string, SchemaNode> s_built = [];
    private static JsonElement s_types;

    /// <summary>The schema of a named type such as <c>core.v1.Pod</c>; null when the facts do not hold it.</summary>
    public static SchemaNode? Find(string typeName)
    {
        lock (s_lock)
        {
            return Resolve(typeName);
        }
    }

    /// <summary>Group name to the prefix of its types: <c>rbac.authorization.k8s.io</c> to <c>rbac</c>.</summary>
    public static string? TypePrefix(string group) => Prefixes.GetValueOrDefault(group);

    private static Dictionary<string, string> Prefixes { get; } = ApiFacts.Root.GetProperty("groupOf").EnumerateObject()
        .GroupBy(p => p.Value.GetString()!)
        .ToDictionary(g => g.Key, g => g.First().Name, StringComparer.Ordinal);

    private const string SchemaProps = "apiextensions.v1.JSONSchemaProps";

    private static SchemaNode? Resolve(string typeName)
    {
        if (s_built.TryGetValue(typeName, out var known))
        {
            return known;
        }

        if (s_types.ValueKind == JsonValueKind.Undefined)
        {
            s_types = ApiFacts.Root.GetProperty("types");
        }

        if (!s_types.TryGetProperty(typeName, out var facts))
        {
            return null;
        }

        // Registered before its fields are read, so that a type may contain itself.
        var node = new SchemaNode(SchemaKind.Object)
        {
            TypeName = typeName,
            IsAtomic = facts.TryGetProperty("struct", out var s) && s.GetString() == "atomic",
            PreserveUnknownFields = false,
        };
        s_built[typeName] = node;
        var fields = new List<SchemaField>();
        if (facts.TryGetProperty("gvk", out _))
        {
            AddImplied(fields, facts, "kind");
            AddImplied(fields, facts, "apiVersion");
        }

        foreach (var field in facts.GetProperty("fields").EnumerateObject())
        {
            if (fields.Exists(f => f.Name == field.Name))
            {
                continue;
            }

            var value = field.Value;
            var (omit, gate) = (Text(value, "omit") ?? "", Text(value, "gate"));
            var type = FieldType(value);
            if ((type.Items ?? type) is { Kind: SchemaKind.String } text)
            {
                text.ScalarName = Text(value, "enumType");
            }

            fields.Add(new SchemaField(field.Name, type)
            {
                Gate = gate,
                IsOff = IsOff(gate),
                Embedding = value.TryGetProperty("pbIn", out var steps) ? Embedding(facts, [.. steps.EnumerateArray()]) : "",
                Order = fields.Count,
                Required = Flag(value, "required"),
                IsPointer = Flag(value, "ptr"),
                OmitEmpty = omit.Contains('e', StringComparison.Ordinal),
                OmitZero = omit.Contains('z', StringComparison.Ordinal),
                Default = value.TryGetProperty("default", out var d) ? ApiNode.Parse(d.GetRawText()) : null,
            });
        }

        node.SetFields(fields);
        return node;
    }

    private static void AddImplied(List<SchemaField> fields, JsonElement facts, string name)
    {
        if (!facts.GetProperty("fields").TryGetProperty(name, out _))
        {
            fields.Add(new SchemaField(name, new SchemaNode(SchemaKind.String)) { Order = fields.Count, OmitEmpty = true });
        }
    }

    private static SchemaNode FieldType(JsonElement field)
    {
        var type = field.GetProperty("type").GetString()!;
        var enumeration = field.TryGetProperty("enum", out var e) ? e.EnumerateArray().Select(v => (ApiNode)v.GetString()!).ToList() : null;
        if (type.StartsWith("[]", StringComparison.Ordinal))
        {
            var strategies = PatchStrategies.None;
            foreach (var strategy in (Text(field, "patchStrategy") ?? "").Split(','))
            {
                strategies |= strategy switch
                {
                    "merge" => PatchStrategies.Merge,
                    "retainKeys" => PatchStrategies.RetainKeys,
                    _ => PatchStrategies.None,
                };
            }

            return new SchemaNode(SchemaKind.List)
            {
                Items = TypeOf(type[2..], enumeration),
                ListType = Text(field, "list") switch
                {
                    "map" => ListType.Map,
                    "set" => ListType.Set,
                    _ => ListType.Atomic,
                },
                ListKeys = field.TryGetProperty("keys", out var keys) ? [.. keys.EnumerateArray().Select(k => k.GetString()!)] : [],
                PatchStrategies = strategies,
                PatchMergeKey = Text(field, "patchMergeKey"),
            };
        }

        if (type.StartsWith("map:", StringComparison.Ordinal))
        {
            return new SchemaNode(SchemaKind.Map) { Items = TypeOf(type[4..], enumeration), IsAtomic = Text(field, "map") == "atomic" };
        }

        var retains = Text(field, "patchStrategy")?.Contains("retainKeys", StringComparison.Ordinal) == true;
        if (retains || Text(field, "struct") == "granular")
        {
            // How it is merged belongs to this field, not to the type.
            var named = Resolve(type)!;
            var copy = new SchemaNode(SchemaKind.Object) { TypeName = type, PatchStrategies = retains ? PatchStrategies.RetainKeys : PatchStrategies.None };
            copy.SetFields(named.Fields);
            return copy;
        }

        return TypeOf(type, enumeration);
    }

    private static SchemaNode TypeOf(string type, List<ApiNode>? enumeration)
    {
        if (type.StartsWith("[]", StringComparison.Ordinal))
        {
            return new SchemaNode(SchemaKind.List) { Items = TypeOf(type[2..], enumeration) };
        }

        SchemaKind? scalar = type switch
        {
            "string" => SchemaKind.String,
            "boolean" => SchemaKind.Boolean,
            "int32" => SchemaKind.Int32,
            "int64" => SchemaKind.Int64,
            "double" => SchemaKind.Number,
            "quantity" => SchemaKind.Quantity,
            "int-or-string" => SchemaKind.IntOrString,
            "time" => SchemaKind.Time,
            "microtime" => SchemaKind.MicroTime,
            "duration" => SchemaKind.Duration,
            "bytes" => SchemaKind.Bytes,
            _ => null,
        };
        return scalar is { } kind
            ? new SchemaNode(kind) { Enum = enumeration }
            : Resolve(type) ?? OneOf(type);
    }

    /// <summary>Places where the schema of a custom resource is one of two things; all other types without fields take any JSON.</summary>
    private static SchemaNode OneOf(string type)
    {
        SchemaNode? second = type switch
        {
            "JSONSchemaPropsOrBool" => new SchemaNode(SchemaKind.Boolean),
            "JSONSchemaPropsOrArray" => new SchemaNode(SchemaKind.List) { Items = Resolve(SchemaProps) },
            "JSONSchemaPropsOrStringArray" => new SchemaNode(SchemaKind.List) { Items = new SchemaNode(SchemaKind.String) },
            _ => null,
        };
        return second is null ? SchemaNode.AnyValue : new SchemaNode(SchemaKind.Any) { PreserveUnknownFields = true, Alternatives = [Resolve(SchemaProps)!, second] };
    }

    /// <summary>Whether the fields behind a feature gate are dropped.</summary>
    /// <remarks>The first two are off in Kubernetes and work here. Without the third a claim loses its whole source, not only the namespace: its strategy sees to that.
    /// The projections have gates that can be switched on, so the API server drops them.</remarks>
    internal static bool IsOff(string? gate) => gate is not (null or "MaxUnavailableStatefulSet" or "CoordinatedLeaderElection" or "CrossNamespaceVolumeDataSource")
        and not ("ClusterTrustBundleProjection" or "PodCertificateProjection")
        && ApiFacts.Root.GetProperty("gates").TryGetProperty(gate, out var facts) && !Flag(facts, "default");

    private static string Embedding(JsonElement type, JsonElement[] steps) =>
        steps is [var first, .. var rest] && type.TryGetProperty("pbInline", out var all) && Text(all, first.GetRawText()) is { } name && s_types.TryGetProperty(name, out var inner)
            ? name[name.LastIndexOf('.')..] + Embedding(inner, rest)
            : "";

    private static bool Flag(JsonElement element, string name) => element.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.True;

    private static string? Text(JsonElement element, string name) =>
        element.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.String ? value.GetString() : null;
}
