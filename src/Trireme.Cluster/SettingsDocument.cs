using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Cluster;

/// <summary>Reads the settings that an operator wants. An empty value restores the default.</summary>
public static class SettingsDocument
{
    private const int MaxValueLength = 128 << 10;

    /// <summary>Reads the input of <c>trireme config apply</c>.</summary>
    /// <exception cref="ConfigurationException">It is invalid. The message quotes no secret.</exception>
    public static Dictionary<string, string> Parse(string yaml, string source, string baseDirectory)
    {
        if (string.IsNullOrWhiteSpace(yaml))
        {
            throw new ConfigurationException($"{source} is empty");
        }

        var document = ParseWithoutQuoting(yaml, source);
        return document.Duplicates.Count == 0
            ? Read((ApiObject)document.Root, baseDirectory)
            : throw new ConfigurationException($"{source}: {document.Duplicates[0]}");
    }

    /// <summary>Parses a mapping that may hold secrets, which the parser's own messages could quote.</summary>
    /// <exception cref="ConfigurationException">It is malformed. The message names only the line.</exception>
    public static InputDocument ParseWithoutQuoting(string yaml, string source)
    {
        try
        {
            return InputDocuments.ParseSettings(yaml, source);
        }
        catch (ConfigurationException e)
        {
            var line = e.Message.Split(": ").FirstOrDefault(part => part.StartsWith("line ", StringComparison.Ordinal));
            throw new ConfigurationException(
                $"{source}: {line ?? "line 1"}: expected one YAML document of \"key: value\" pairs"
                    + ", with plain spaces and no tabs"
            );
        }
    }

    /// <summary>Validates settings, and reads the files that they name with <c>{file: PATH}</c>.</summary>
    /// <exception cref="ConfigurationException">A key or value is invalid, or a file cannot be read.</exception>
    public static Dictionary<string, string> Read(ApiObject settings, string baseDirectory)
    {
        var values = new Dictionary<string, string>();
        foreach (var (key, node) in Flatten(settings))
        {
            var setting = Require(key);
            if (node is ApiObject { Count: 1 } reference && reference.GetString("file") is { Length: > 0 } file)
            {
                var path = Path.Combine(baseDirectory, file);
                values[key] = FromFile(key, InputFile.Read(path));
                AddNamedFiles(values, key, Path.GetDirectoryName(Path.GetFullPath(path))!);
            }
            else
            {
                values[key] = Normalize(setting, node);
            }
        }

        return values;
    }

    /// <summary>The value that a file's content stands for.</summary>
    /// <exception cref="ConfigurationException">It is empty or invalid.</exception>
    public static string FromFile(string key, string content)
    {
        // A failed command in a pipe must not remove a policy.
        if (string.IsNullOrWhiteSpace(content))
        {
            throw new ConfigurationException(
                $"{key}: the file is empty. To remove a setting, use 'trireme config unset'"
            );
        }

        var setting = Require(key);
        return Normalize(setting, setting.Kind == SettingKind.File ? content : content.Trim());
    }

    /// <summary>The setting of a key.</summary>
    /// <exception cref="ConfigurationException">There is none.</exception>
    public static ClusterSetting Require(string key)
    {
        if (ClusterSetting.Find(key) is not { } setting)
        {
            var plain = string.Concat(key.Where(char.IsAsciiLetterOrDigit));
            var similar = ClusterSetting.All.FirstOrDefault(s =>
                s.Key.Equals(plain, StringComparison.OrdinalIgnoreCase)
            );
            var hint = similar is null ? "'trireme config get --all' lists them" : $"did you mean \"{similar.Key}\"?";
            throw new ConfigurationException($"unknown setting \"{key}\" ({hint})");
        }

        return (setting, ClusterSetting.MachineOf(key)) switch
        {
            ({ Kind: SettingKind.Machine, FixedBecause: null }, null) => throw new ConfigurationException(
                $"{key} is set for one machine: write {key}@MACHINE"
            ),
            ({ Kind: SettingKind.Cluster or SettingKind.File }, not null) => throw new ConfigurationException(
                $"{setting.Key} is the same on all machines: remove the @MACHINE"
            ),
            _ => setting,
        };
    }

    /// <summary>Values as input for <c>trireme config apply</c>, including secrets.</summary>
    public static string ToYaml(IEnumerable<KeyValuePair<string, string>> values)
    {
        var root = new ApiObject();
        foreach (var (key, value) in values)
        {
            root.Set(key, value);
        }

        return YamlDocuments.ToYaml(root);
    }

    private static List<(string Key, ApiNode Value)> Flatten(ApiObject settings)
    {
        var entries = settings
            .Where(field => field.Key is not ("apiVersion" or "kind" or "machines"))
            .Select(field => (field.Key, field.Value))
            .ToList();
        foreach (var (machine, own) in Mapping(settings["machines"]))
        {
            entries.AddRange(Mapping(own).Select(field => ($"{field.Key}@{machine}", field.Value)));
        }

        return entries;

        static ApiObject Mapping(ApiNode? node) =>
            (node ?? new ApiObject()) as ApiObject
            ?? throw new ConfigurationException("machines must map each machine's name to its settings");
    }

    private static string Normalize(ClusterSetting setting, ApiNode node)
    {
        if (node.Kind == System.Text.Json.JsonValueKind.Null)
        {
            return "";
        }

        if (node.AsString() == MachineConfig.Hidden)
        {
            throw new ConfigurationException(
                $"{setting.Key}: {MachineConfig.Hidden} is a placeholder. Omit the key to keep its value"
            );
        }

        var value = setting.Kind == SettingKind.File ? node.AsString() : MachineConfig.Normalize(setting.Key, node);
        return value switch
        {
            null => throw new ConfigurationException(
                $"{setting.Key} must be {{file: PATH}}, or the file's text after \"|\""
            ),
            { Length: > MaxValueLength } => throw new ConfigurationException(
                $"{setting.Key} is larger than {MaxValueLength >> 10} KiB"
            ),
            _ => value,
        };
    }

    // An authorization file names kubeconfigs in webhooks/, and those name certificates and tokens beside them.
    private static void AddNamedFiles(Dictionary<string, string> values, string key, string folder)
    {
        var isWebhook = key.StartsWith("webhooks/", StringComparison.Ordinal);
        if (!isWebhook && key != ClusterSetting.AuthorizationKey)
        {
            return;
        }

        ApiNode root;
        try
        {
            root = YamlDocuments.ParseSettings(values[key]);
        }
        catch (ApiDocumentException)
        {
            return; // a certificate, or a mistake that the API server's parser will report
        }

        foreach (var name in NamedFiles(root))
        {
            var (named, path) = (isWebhook ? "webhooks/" + name : name, Path.Combine(folder, name));
            if (ClusterSetting.Find(named)?.FileName == named && !values.ContainsKey(named) && File.Exists(path))
            {
                values[named] = FromFile(named, InputFile.Read(path));
                AddNamedFiles(values, named, Path.GetDirectoryName(path)!);
            }
        }
    }

    private static IEnumerable<string> NamedFiles(ApiNode node)
    {
        string[] fields = ["kubeConfigFile", "certificate-authority", "client-certificate", "client-key", "tokenFile"];
        return node switch
        {
            ApiArray items => items.SelectMany(NamedFiles),
            ApiObject map => fields
                .Select(map.GetString)
                .OfType<string>()
                .Concat(map.SelectMany(f => NamedFiles(f.Value))),
            _ => [],
        };
    }
}
