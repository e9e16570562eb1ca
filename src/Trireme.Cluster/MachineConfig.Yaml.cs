using System.Net;
using System.Text;
using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Cluster;

/// <content>The form of <c>config.yaml</c>.</content>
public sealed partial record MachineConfig
{
    /// <summary>Printed in place of a secret value.</summary>
    public const string Hidden = "(hidden)";

    public const string ApiVersion = "trireme.dev/v1alpha1";
    public const string Kind = "MachineConfig";
    private const string ComponentsKey = "components";

    private static MachineConfig Blank => new() { Name = "", AdvertiseAddress = IPAddress.None };

    /// <summary>What the file holds beside this version's settings: written again, for the version that knows it.</summary>
    private ApiObject? Unknown { get; init; }

    /// <summary>Reads a configuration from YAML.</summary>
    /// <param name="yaml">Text of the file.</param>
    /// <param name="source">Name of the file, for messages.</param>
    /// <exception cref="ConfigurationException">It is no machine configuration.</exception>
    public static MachineConfig Parse(string yaml, string source)
    {
        try
        {
            var root = YamlDocuments.ParseSettings(yaml);
            if (root.GetString("kind") is var kind && kind != Kind)
            {
                throw new ConfigurationException($"kind is {kind ?? "missing"}, not {Kind}");
            }

            if (s_settings.FirstOrDefault(s => s.IsRequired && string.IsNullOrEmpty(root.GetString(s.Key))) is { } missing)
            {
                throw new ConfigurationException($"{missing.Key} is missing");
            }

            var config = Blank.With(root, s_settings);
            if (config is { Role: MachineRole.Worker, EtcdMember.Length: > 0 })
            {
                config = config with { Role = MachineRole.Witness }; // an earlier version wrote it so
            }

            var components = root.GetArray(ComponentsKey)?.Strings ?? [];
            root.RemoveAll(IsKnown);
            return config with { Components = [.. components], Unknown = root.Count > 0 ? root : null };
        }
        catch (Exception e) when (e is ApiDocumentException or ConfigurationException)
        {
            throw new ConfigurationException($"{source} is damaged ({e.Message.TrimEnd('.')}): fix or restore it, or erase this machine's data with 'trireme reset'", e);
        }
    }

    /// <summary>The configuration as YAML.</summary>
    public string ToYaml()
    {
        var root = ToObject(Kind, s_settings);
        root.Add(ComponentsKey, ApiArray.OfStrings(Components));
        foreach (var (key, value) in Unknown ?? new ApiObject())
        {
            root.Add(key, value);
        }

        return YamlDocuments.ToYaml(root);
    }

    /// <summary>What the user may say, as YAML in which each setting is explained, and those without a value are comments.</summary>
    public string ToExplainedYaml(bool keepSecrets = false)
    {
        var text = new StringBuilder("# For --config of init and join. On a machine that is set up, edit its config.yaml instead of replacing it with this.\n");
        text.Append(YamlDocuments.ToYaml(ToObject(Kind, [])));
        foreach (var group in s_settings.Where(s => s.Scope != Scope.State).GroupBy(s => s.Scope))
        {
            text.Append(group.Key == Scope.Machine ? "\n## This machine\n" : "\n## The cluster: set at init, and inherited by machines that join\n");
            foreach (var setting in group)
            {
                var value = setting.Get(this) is { Length: > 0 } given && given != IPAddress.None.ToString() ? given : null;
                if (value is not null && setting.IsSecret && !keepSecrets)
                {
                    text.Append("\n# ").Append(setting.Meaning).Append("\n# ").Append(setting.Key).Append(": " + Hidden + "\n");
                    continue;
                }

                text.Append("\n# ").Append(setting.Meaning).Append('\n').Append(value is null ? $"# {setting.Key}:\n" : YamlDocuments.ToYaml(new ApiObject { { setting.Key, value } }));
            }
        }

        return text.ToString();
    }

    /// <summary>Reads what a person has written for a machine. Without a name it has the empty one, without an address <see cref="IPAddress.None"/>.</summary>
    /// <param name="yaml">Text of the file; null for none. What another machine has noted of itself there is left out.</param>
    /// <param name="source">Name of the file, for messages.</param>
    /// <param name="role">The role, unless the file says one.</param>
    /// <exception cref="ConfigurationException">It is of another version, a name is no setting's, or a value is wrong; the message names all of them.</exception>
    public static MachineConfig ParseWishes(string? yaml, string source, MachineRole role = MachineRole.Server)
    {
        var config = Blank with { Role = role };
        if (yaml is null)
        {
            return config;
        }

        var document = InputDocuments.ParseSettings(yaml, source);
        var root = (ApiObject)document.Root;
        if ((root.GetString("apiVersion"), root.GetString("kind")) != (ApiVersion, Kind))
        {
            throw new ConfigurationException($"{source} must have apiVersion {ApiVersion} and kind {Kind}: 'trireme config print --defaults' prints an example");
        }

        var (validated, problems) = config.Validate(document);
        return problems.Count == 0 ? validated : throw new ConfigurationException($"{source} is invalid: {string.Join("; ", problems)}");
    }

    /// <summary>A file in the form of this version. That of a machine which is set up keeps what the machine has noted there, so that it can be put back.</summary>
    /// <exception cref="ConfigurationException">As <see cref="ParseWishes"/>.</exception>
    public static string Migrate(string yaml, string source)
    {
        var wishes = ParseWishes(yaml, source);
        return InputDocuments.ParseSettings(yaml, source).Root[ComponentsKey] is null ? wishes.ToExplainedYaml(keepSecrets: true) : Parse(yaml, source).ToYaml();
    }

    /// <summary>What is wrong with the settings, taken together.</summary>
    public IEnumerable<string> Contradictions()
    {
        string?[] found =
        [
            .. RangeContradictions(),
            ExternalEtcd.Contradiction,
            ExternalEtcd.IsUsed && Role == MachineRole.Witness ? "a witness cannot be used with an external etcd" : null,
        ];
        return found.OfType<string>();
    }

    /// <summary>The settings that all machines of the cluster share, as YAML, without secrets.</summary>
    public string ToClusterYaml() => YamlDocuments.ToYaml(ToObject("ClusterConfig", s_settings.Where(s => s.Scope == Scope.Cluster && !s.IsSecret)));

    /// <summary>This machine with the cluster's settings, and without those that the cluster does not have.</summary>
    /// <exception cref="ConfigurationException">The text holds no settings.</exception>
    public MachineConfig WithClusterYaml(string yaml)
    {
        // Newer settings, such as a proxy, may be missing because they are secret or because an older version wrote the text.
        var kept = s_settings.Where(s => s.Scope != Scope.Cluster || !s_mirroredKeys.Contains(s.Key));
        var own = Blank.With(ToObject(Kind, kept), s_settings) with { Components = Components, Unknown = Unknown };
        return own.With(ConfigurationException.Reading("The cluster's settings", () => YamlDocuments.ParseSettings(yaml)), s_settings.Where(s => s.Scope == Scope.Cluster));
    }

    private static bool IsKnown(string key) => key is "apiVersion" or "kind" or ComponentsKey || s_settings.Any(s => s.Key == key);

    private ApiObject ToObject(string kind, IEnumerable<Setting> settings)
    {
        var root = new ApiObject { { "apiVersion", ApiVersion }, { "kind", kind } };
        foreach (var setting in settings)
        {
            root.SetOrRemove(setting.Key, setting.Get(this));
        }

        return root;
    }

    private MachineConfig With(ApiObject root, IEnumerable<Setting> settings) => settings.Aggregate(this, (config, setting) =>
    {
        try
        {
            return setting.Syntax.Normalize(root[setting.Key]) is { Length: > 0 } value ? setting.Set(config, setting.Syntax.Checked(value)) : config;
        }
        catch (Exception e) when (e is FormatException or ArgumentException)
        {
            throw InvalidValue(root, setting.Key, e.Message);
        }
    });
}
