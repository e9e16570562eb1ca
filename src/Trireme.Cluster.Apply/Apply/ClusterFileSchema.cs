using Trireme.Api.Documents;
using Trireme.Cluster.Packaging;
using Trireme.Cluster.Sections;

namespace Trireme.Cluster.Apply;

/// <summary>The JSON Schema of <c>cluster.yaml</c>, for editors.</summary>
public static class ClusterFileSchema
{
    public static ApiObject Create()
    {
        var hosts = new ApiObject
        {
            { "description", "The machines of the cluster" },
            { "type", "array" },
            { "minItems", 1 },
            { "items", Host() },
        };
        var fields = new ApiObject
        {
            { "name", Name("Name of the cluster, and of its context in your kubeconfig") },
            { "release", Text("Directory of the release to run") },
            { "publicKey", Text("Path of the key that must have signed the release") },
            { "sshConfig", Text("Path of an ssh configuration file") },
            { "settings", Settings() },
            { "hosts", hosts },
            { "applications", Optional("Manifests and Helm charts to install, in this order", Applications()) },
        };
        foreach (var section in SectionTable.All)
        {
            var own = new ApiObject();
            AddFields(own, section.Fields.Where(field => !field.IsOfHost));
            fields.Add(section.Name, Optional(section.Meaning, SettingsSchema.Mapping(own)));
        }

        var mapping = SettingsSchema.Mapping(fields, "name", "release", "hosts");
        return SettingsSchema.Document("Cluster", mapping, ClusterFile.CurrentApiVersion, ClusterFile.ApiVersion);
    }

    private static ApiObject Applications()
    {
        var manifests = new ApiObject
        {
            { "manifests", Text("A file, a directory, or a directory with a kustomization") },
            { "namespace", Text("Namespace of all its namespaced objects; by default each has its own") },
        };
        var chart = new ApiObject
        {
            { "name", Text("Name of the release") },
            { "chart", Text("A path that starts with ./, a URL, or a name in repo") },
            { "namespace", Text("Namespace of the release") },
            { "repo", Text("URL of the chart repository") },
            { "version", Text("Version of the chart; required unless it is a path") },
            { "timeout", Text("How long the release and each hook may take, such as 15m; 5m by default") },
            {
                "values",
                new ApiObject
                {
                    { "description", "Values files" },
                    { "type", "array" },
                    { "items", Text("A path") },
                }
            },
        };
        var entry = new ApiArray([
            SettingsSchema.Mapping(manifests, "manifests"),
            SettingsSchema.Mapping(chart, "name", "chart"),
        ]);
        return new()
        {
            { "type", "array" },
            {
                "items",
                new ApiObject { { "anyOf", entry } }
            },
        };
    }

    private static ApiObject Host()
    {
        var dataDirectory = Text("Data directory on the host");
        dataDirectory.Add("pattern", "^/");
        dataDirectory.Add("default", MachineDirectory.DefaultRoot);
        var fields = new ApiObject
        {
            { "name", Name("Name of the node") },
            { "role", Choice<MachineRole>("What it runs") },
            { "ssh", Text("How to reach it: [USER@]HOST[:PORT]") },
            { "zone", SettingsSchema.Of(ClusterSetting.Find("zone")!) },
            { "state", Choice<HostPresence>("absent drains and resets it. lost removes it without contacting it") },
            { "package", Choice<ReleaseFormat>("How to install Trireme; by default with its package manager") },
            { "dataDir", dataDirectory },
            { "settings", SettingsSchema.Section(BelongsToHost) },
        };
        AddFields(fields, SectionTable.Fields.Where(field => field.IsOfHost));
        return SettingsSchema.Mapping(fields, "name", "role", "ssh");
    }

    private static ApiObject Settings()
    {
        var settings = SettingsSchema.Section(BelongsToCluster);
        var entries = settings.GetObject("properties")!.Where(entry => ClusterSetting.Find(entry.Key)!.IsSecret);
        foreach (var (_, secret) in entries.Concat(settings.GetObject("patternProperties")!))
        {
            var source = new ApiObject { { "const", "cluster" } };
            secret["anyOf"]!.AsArray()!.Add(SettingsSchema.Mapping(new() { { "from", source } }, "from"));
        }

        return settings;
    }

    private static void AddFields(ApiObject properties, IEnumerable<SectionField> fields)
    {
        foreach (var field in fields)
        {
            var meaning = field.Default.Length > 0 ? $"{field.Meaning}. Default: {field.Default}" : field.Meaning;
            properties.Add(field.Name, Optional(meaning, ApiNode.Parse(field.Syntax.Schema)));
        }
    }

    private static ApiObject Optional(string meaning, ApiNode schema)
    {
        var unset = new ApiObject { { "enum", new ApiArray([ApiScalar.Null, ""]) } };
        return new() { { "description", meaning }, { "anyOf", new ApiArray([schema, unset]) } };
    }

    private static bool BelongsToCluster(ClusterSetting setting) =>
        setting is not ({ Kind: SettingKind.Machine } or { Kind: SettingKind.File, FixedBecause: not null });

    private static bool BelongsToHost(ClusterSetting setting) =>
        setting is { Kind: SettingKind.Machine or SettingKind.MachineDefault, Key: not ("name" or "role" or "zone") };

    private static ApiObject Text(string meaning) =>
        new()
        {
            { "description", meaning },
            { "type", "string" },
            { "minLength", 1 },
        };

    private static ApiObject Name(string meaning)
    {
        var schema = Text(meaning);
        schema.Set("type", ApiArray.OfStrings(["string", "number"]));
        schema["pattern"] = SettingSyntax.NodeName.ToSchema()["pattern"];
        return schema;
    }

    private static ApiObject Choice<T>(string meaning)
        where T : struct, Enum =>
        new()
        {
            { "description", meaning },
            { "enum", ApiArray.OfStrings(Enum.GetNames<T>().Select(name => name.ToLowerInvariant())) },
        };
}
