using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Api.Schema;

namespace Trireme.Api.OpenApi;

/// <summary>
/// Writes the paths of resources with their operations. Clients look here for what a server can do: kubectl asks whether PATCH of a kind takes
/// <c>fieldValidation</c> and <c>dryRun</c>, and generators name their methods after the operations.
/// </summary>
internal sealed class OpenApiPathWriter(Utf8JsonWriter writer, OpenApiSchemaWriter schemas, bool isVersion3)
{
    private const string Protobuf = "application/vnd.kubernetes.protobuf";
    private const string Strategic = "application/strategic-merge-patch+json";

    private static readonly string[] s_patchTypes = ["application/apply-patch+yaml", "application/json-patch+json", "application/merge-patch+json", Strategic];
    private static readonly string[] s_itemVerbs = ["get", "create", "update", "delete", "patch"];

    private static readonly Dictionary<string, string> s_parameters = new()
    {
        ["name"] = "name of the object",
        ["namespace"] = "namespace of the object",
        ["pretty"] = "true: indent the answer",
        ["dryRun"] = "All: run every stage of the request, store nothing",
        ["fieldManager"] = "name of the actor that makes the change",
        ["fieldValidation"] = "what happens to unknown and duplicate fields: Ignore, Warn or Strict",
        ["force"] = "whether apply takes fields over from other managers",
        ["gracePeriodSeconds"] = "seconds until the object is removed",
        ["propagationPolicy"] = "what happens to dependents: Orphan, Background or Foreground",
        ["labelSelector"] = "restricts by labels",
        ["fieldSelector"] = "restricts by fields",
        ["limit"] = "most items in one answer",
        ["continue"] = "token of the answer before",
        ["resourceVersion"] = "how fresh the answer must be",
        ["resourceVersionMatch"] = "how resourceVersion is meant: NotOlderThan or Exact",
        ["timeoutSeconds"] = "most seconds to answer",
        ["watch"] = "whether to stream changes",
        ["allowWatchBookmarks"] = "whether the stream may hold bookmarks",
        ["sendInitialEvents"] = "whether the stream begins with what is there",
    };

    /// <summary>Writes the path that lists the resources of the group version of a built-in resource.</summary>
    public void WriteDiscovery(ResourceDefinition resource)
    {
        var get = new Operation("get", "get", "APIResources") { Answer = OpenApiNames.Meta + "APIResourceList" };
        WritePath(resource, resource.ApiPath + "/", [get]);
    }

    /// <summary>Writes every path of a resource.</summary>
    public void Write(ResourceDefinition resource)
    {
        var (scope, subject) = resource.Namespaced ? ($"/namespaces/{{namespace}}/{resource.Plural}", "Namespaced" + resource.Kind) : ("/" + resource.Plural, resource.Kind);
        var (path, type, kind) = (resource.ApiPath + scope, OpenApiNames.OfKind(resource), resource.GroupVersionKind);
        WritePath(resource, path, resource.Verbs.Intersect(["list", "create", "deletecollection"]).Select(verb => Of(resource, verb, subject, type, kind)));
        WritePath(resource, path + "/{name}", s_itemVerbs.Where(verb => verb != "create" && resource.Supports(verb)).Select(verb => Of(resource, verb, subject, type, kind)));
        foreach (var subresource in resource.Subresources.Values.OrderBy(s => s.Name, StringComparer.Ordinal))
        {
            WriteSubresource(resource, subresource, $"{path}/{{name}}/{subresource.Name}", subject + Pascal(subresource.Name));
        }

        if (resource.Namespaced && resource.Supports("list"))
        {
            WritePath(resource, $"{resource.ApiPath}/{resource.Plural}", [Of(resource, "list", resource.Kind + "ForAllNamespaces", type, kind)]);
        }

        // These are deprecated, and would double the version 2 document, which clients read whole.
        if (isVersion3 && !resource.IsCustom && resource.Supports("watch"))
        {
            WritePath(resource, $"{resource.ApiPath}/watch{scope}", [Of(resource, "watchlist", subject + "List", type, kind)]);
            WritePath(resource, $"{resource.ApiPath}/watch{scope}/{{name}}", [Of(resource, "watch", subject, type, kind)]);
            WritePath(resource, $"{resource.ApiPath}/watch/{resource.Plural}", resource.Namespaced ? [Of(resource, "watchlist", resource.Kind + "ListForAllNamespaces", type, kind)] : []);
        }
    }

    private static Operation Of(ResourceDefinition resource, string verb, string subject, string type, GroupVersionKind kind)
    {
        const string Meta = OpenApiNames.Meta;
        Operation operation = verb switch
        {
            "get" => new("get", "read", subject) { Answer = type },
            "list" => new("get", "list", subject) { Answer = OpenApiNames.OfList(resource), Query = Options("meta.v1.ListOptions"), Streams = true },
            "watch" or "watchlist" => new("get", "watch", subject) { Answer = Meta + "WatchEvent", Query = Options("meta.v1.ListOptions"), Streams = true },
            "create" => new("post", "create", subject) { Answer = type, Body = type, Query = Options("meta.v1.CreateOptions"), Codes = ["200", "201", "202"] },
            "update" => new("put", "replace", subject) { Answer = type, Body = type, Query = Options("meta.v1.UpdateOptions"), Codes = ["200", "201"] },
            "patch" => new("patch", "patch", subject) { Answer = type, Body = Meta + "Patch", Query = Options("meta.v1.PatchOptions"), Codes = ["200", "201"] },
            "delete" => new("delete", "delete", subject)
            {
                Answer = resource.ReturnsDeletedObject ? type : Meta + "Status", Body = Meta + "DeleteOptions", Query = Options("meta.v1.DeleteOptions"), Codes = ["200", "202"],
            },
            _ => new("delete", "delete", "Collection" + subject)
            {
                Answer = Meta + "Status",
                Body = Meta + "DeleteOptions",
                Query = [.. Options("meta.v1.DeleteOptions"), .. Options("meta.v1.ListOptions").Where(p => p.Name is not ("watch" or "allowWatchBookmarks"))],
            },
        };
        return operation with { Action = verb switch { "create" => "post", "update" => "put", _ => verb }, Kind = kind, Query = [.. operation.Query, new("pretty", "query", "string")] };
    }

    /// <summary>The fields of a type of options that a query can hold.</summary>
    private static Parameter[] Options(string type) =>
    [
        .. SchemaCatalog.Find(type)!.Fields.Where(f => f is { Name: not ("kind" or "apiVersion"), Schema.Kind: not (SchemaKind.Object or SchemaKind.Time) })
            .Select(f => new Parameter(f.Name, "query", (f.Schema.Items ?? f.Schema).Kind switch { SchemaKind.Boolean => "boolean", SchemaKind.String => "string", _ => "integer" })),
    ];

    private static string Pascal(string text) => string.Concat(text.Split('.', '-').Where(p => p.Length > 0).Select(p => char.ToUpperInvariant(p[0]) + p[1..]));

    private void WriteSubresource(ResourceDefinition resource, SubresourceDefinition subresource, string path, string subject)
    {
        var kind = subresource.Kind ?? resource.GroupVersionKind;
        if (subresource.Kind is null || !kind.Kind.EndsWith("Options", StringComparison.Ordinal))
        {
            var operations = s_itemVerbs.Intersect(subresource.Verbs).Select(verb => Of(resource, verb, subject, OpenApiNames.OfSubresource(resource, subresource), kind));
            WritePath(resource, path, subresource.Name == "log" ? operations.Select(o => o with { Answer = null, Query = [.. o.Query, .. Options("core.v1.PodLogOptions")] }) : operations);
            return;
        }

        // A connection: its kind is that of its options.
        var (isProxy, query) = (subresource.Name == "proxy", Options("core.v1." + kind.Kind));
        string[] methods = isProxy ? ["get", "put", "post", "delete", "options", "head", "patch"] : ["get", "post"];
        var connections = Array.ConvertAll(methods, method => new Operation(method, "connect", Pascal(method) + subject) { Action = "connect", Kind = kind, Query = query });
        WritePath(resource, path, connections);
        WritePath(resource, path + "/{path}", isProxy ? connections.Select(o => o with { Subject = o.Subject + "WithPath" }) : []);
    }

    /// <summary>Parameters that all its operations take stand at the path. One without operations is left out.</summary>
    private void WritePath(ResourceDefinition resource, string path, IEnumerable<Operation> served)
    {
        if (served.ToList() is not [var first, ..] operations)
        {
            return;
        }

        var shared = first.Query.Where(p => operations.TrueForAll(o => o.Query.Contains(p))).ToList();
        var item = new ApiObject();
        operations.ForEach(operation => item[operation.Method] = Describe(resource, operation, Parameters(operation.Query.Except(shared))));
        item["parameters"] = Parameters(path.Split('/').Where(part => part.StartsWith('{')).Select(part => new Parameter(part[1..^1], "path", "string")).Concat(shared));
        writer.WritePropertyName(path);
        item.Write(writer);
    }

    private ApiObject Describe(ResourceDefinition resource, Operation operation, ApiArray? parameters)
    {
        var group = resource.Group.Length == 0 ? "Core" : Pascal(resource.Group.Replace(".k8s.io", "", StringComparison.Ordinal));
        var described = new ApiObject
        {
            ["tags"] = ApiArray.OfStrings([$"{char.ToLowerInvariant(group[0])}{group[1..]}_{resource.Version}"]),
            ["description"] = $"{operation.Verb} {operation.Subject}",
            ["operationId"] = operation.Verb + group + Pascal(resource.Version) + operation.Subject,
            ["parameters"] = parameters,
        };
        if (operation.Body is { } body)
        {
            // From here kubectl apply knows that a custom resource takes no strategic merge patch.
            var types = operation.Method == "patch" ? s_patchTypes.Where(type => !resource.IsCustom || type != Strategic) : ["*/*"];
            ApiNode? required = operation.Method == "delete" ? null : ApiScalar.True;
            if (isVersion3)
            {
                described["requestBody"] = new ApiObject { ["content"] = Content(types, schemas.Reference(body)), ["required"] = required };
            }
            else
            {
                described["consumes"] = ApiArray.OfStrings(types);
                described.GetOrAddArray("parameters").Insert(0, new ApiObject { ["name"] = "body", ["in"] = "body", ["required"] = required, ["schema"] = schemas.Reference(body) });
            }
        }

        described["responses"] = Responses(resource, operation);
        if (operation.Kind is { } kind)
        {
            (described["x-kubernetes-action"], described["x-kubernetes-group-version-kind"]) = (operation.Action, OpenApiSchemaWriter.Describe(kind));
        }

        return described;
    }

    private ApiObject Responses(ResourceDefinition resource, Operation operation)
    {
        var answer = operation.Answer is null ? new ApiObject { ["type"] = "string" } : schemas.Reference(operation.Answer);
        string[] types = operation switch
        {
            { Verb: "connect" } => ["*/*"],
            _ when resource.IsCustom => ["application/json", "application/yaml"],
            { Streams: true } => ["application/json", "application/json;stream=watch", Protobuf, Protobuf + ";stream=watch", "application/yaml"],
            { Answer: null } => ["application/json", Protobuf, "application/yaml", "text/plain"],
            _ => ["application/json", Protobuf, "application/yaml"],
        };
        var responses = new ApiObject();
        foreach (var code in operation.Codes)
        {
            responses[code] = new ApiObject
            {
                ["description"] = code switch { "200" => "OK", "201" => "Created", _ => "Accepted" },
                [isVersion3 ? "content" : "schema"] = isVersion3 ? Content(types, answer) : answer,
            };
        }

        responses["401"] = new ApiObject { ["description"] = "Unauthorized" };
        return responses;
    }

    private static ApiObject Content(IEnumerable<string> mediaTypes, ApiObject schema)
    {
        var content = new ApiObject();
        foreach (var type in mediaTypes)
        {
            content[type] = new ApiObject { ["schema"] = schema };
        }

        return content;
    }

    private ApiArray? Parameters(IEnumerable<Parameter> parameters)
    {
        var all = new ApiArray();
        foreach (var (name, place, type) in parameters.OrderBy(p => p.Name, StringComparer.Ordinal))
        {
            var described = new ApiObject { ["name"] = name, ["in"] = place, ["required"] = place == "path" ? ApiScalar.True : null };
            described.SetOrRemove("description", s_parameters.GetValueOrDefault(name));
            var value = isVersion3 ? described.GetOrAddObject("schema") : described;
            (value["type"], value["uniqueItems"]) = (type, true);
            all.Add(described);
        }

        return all.Count == 0 ? null : all;
    }

    private sealed record Parameter(string Name, string Place, string Type);

    /// <param name="Method">Of HTTP.</param>
    /// <param name="Verb">What its name begins with.</param>
    /// <param name="Subject">What its name ends with.</param>
    private sealed record Operation(string Method, string Verb, string Subject)
    {
        public string Action { get; init; } = "";

        public GroupVersionKind? Kind { get; init; }

        /// <summary>Name of its schema; null for none.</summary>
        public string? Body { get; init; }

        /// <summary>Name of its schema; null for text.</summary>
        public string? Answer { get; init; }

        public Parameter[] Query { get; init; } = [];

        public string[] Codes { get; init; } = ["200"];

        public bool Streams { get; init; }
    }
}
