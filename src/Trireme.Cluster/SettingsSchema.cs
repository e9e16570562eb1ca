using Trireme.Api.Documents;

namespace Trireme.Cluster;

/// <summary>JSON Schemas for editors, built from the declarations of the settings.</summary>
/// <remarks>Rules that span several values, such as overlapping networks, are left to the readers.</remarks>
public static class SettingsSchema
{
    /// <summary>The schema of <c>config.yaml</c>, and of the file for <c>--config</c>.</summary>
    public static ApiObject OfMachine()
    {
        var fields = new ApiObject();
        foreach (var setting in ClusterSetting.All.Where(setting => setting.Kind != SettingKind.File))
        {
            fields.Add(setting.Key, Of(setting));
        }

        foreach (var key in MachineConfig.StateKeys)
        {
            fields.Add(key, new ApiObject { { "description", "Written by Trireme" }, { "doNotSuggest", true } });
        }

        return Document(MachineConfig.Kind, Mapping(fields), MachineConfig.ApiVersion);
    }

    /// <summary>Makes the schema of a mapping that of a file of a kind.</summary>
    internal static ApiObject Document(string kind, ApiObject mapping, params string[] versions)
    {
        var fields = mapping.GetOrAddObject("properties");
        fields.SetFirst("kind", new ApiObject { { "const", kind } });
        fields.SetFirst("apiVersion", new ApiObject { { "enum", ApiArray.OfStrings(versions) } });
        var required = mapping.GetArray("required")?.Strings ?? [];
        mapping.Set("required", ApiArray.OfStrings(required.Union(["apiVersion", "kind"])));
        mapping.SetFirst("title", $"Trireme {kind}");
        mapping.SetFirst("$schema", "http://json-schema.org/draft-07/schema#");
        return mapping;
    }

    /// <summary>A mapping with these fields and no others.</summary>
    internal static ApiObject Mapping(ApiObject fields, params string[] required)
    {
        var mapping = new ApiObject
        {
            { "type", "object" },
            { "properties", fields },
            { "additionalProperties", false },
        };
        mapping["required"] = required.Length > 0 ? ApiArray.OfStrings(required) : null;
        return mapping;
    }

    /// <summary>A <c>settings</c> mapping as <see cref="SettingsDocument"/> reads it: a value may be in a file.</summary>
    internal static ApiObject Section(Func<ClusterSetting, bool> belongs)
    {
        var fields = new ApiObject();
        foreach (var setting in ClusterSetting.All.Where(belongs))
        {
            fields.Add(setting.Key, OrFile(Of(setting)));
        }

        var section = Mapping(fields);
        section.Set("type", ApiArray.OfStrings(["object", "null"]));
        var webhook = ClusterSetting.Find("webhooks/NAME.conf")!;
        if (belongs(webhook))
        {
            var files = new ApiObject { { $"^{ClusterSetting.WebhookKey}$", OrFile(Of(webhook)) } };
            section.Add("patternProperties", files);
        }

        return section;
    }

    internal static ApiObject Of(ClusterSetting setting)
    {
        var schema = setting.Syntax.ToSchema();
        schema.SetFirst("description", $"{setting.Meaning}\n\nOn change: {setting.Effect}");
        schema.SetOrRemove("default", setting.Default);
        return schema;
    }

    private static ApiObject OrFile(ApiObject value)
    {
        var reference = Mapping(
            new()
            {
                {
                    "file",
                    new ApiObject { { "type", "string" }, { "minLength", 1 } }
                },
            },
            "file"
        );
        var schema = new ApiObject { { "description", value.GetString("description") } };
        value.Remove("description");
        schema.Add("anyOf", new ApiArray([value, reference]));
        return schema;
    }
}
