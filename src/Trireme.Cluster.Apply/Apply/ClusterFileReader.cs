using System.Text.RegularExpressions;
using Trireme.Api.Documents;
using Trireme.Cluster.Packaging;
using Trireme.Cluster.Sections;
using Trireme.Cluster.Ssh;
using Trireme.Primitives;

namespace Trireme.Cluster.Apply;

/// <summary>Reads <c>cluster.yaml</c> and reports all of its mistakes at once.</summary>
public sealed partial class ClusterFileReader
{
    private const int MaxReportedProblems = 30;

    private readonly InputDocument _document;
    private readonly string _baseDirectory;
    private readonly List<string> _problems = [];
    private readonly List<string> _fromCluster = [];
    private readonly Dictionary<string, string> _sections = [];
    private readonly Dictionary<string, string> _access = [];

    private ClusterFileReader(InputDocument document, string baseDirectory)
    {
        (_document, _baseDirectory) = (document, baseDirectory);
        _problems.AddRange(document.Duplicates.Select(duplicate => duplicate.ToString()));
    }

    private bool SkipsSecrets { get; init; }

    /// <param name="yaml">The text of the file.</param>
    /// <param name="source">Its name, for messages.</param>
    /// <param name="baseDirectory">The absolute directory from which relative paths start.</param>
    /// <param name="skipSecrets">Whether to leave the files of secrets unopened, for a rehearsal.</param>
    /// <exception cref="ConfigurationException">The file is invalid.</exception>
    public static ClusterFile Read(string yaml, string source, string baseDirectory, bool skipSecrets = false)
    {
        var document = InputDocuments.ParseSettings(yaml, source);
        var root = (ApiObject)document.Root;
        if (
            (root.GetString("apiVersion"), root.GetString("kind"))
            is not
            (ClusterFile.ApiVersion or ClusterFile.CurrentApiVersion, "Cluster")
        )
        {
            throw new ConfigurationException(
                $"{source} must have apiVersion {ClusterFile.CurrentApiVersion} and kind Cluster"
            );
        }

        var reader = new ClusterFileReader(document, baseDirectory) { SkipsSecrets = skipSecrets };
        var file = reader.ReadCluster(root);
        var problems = reader._problems.Distinct().Take(MaxReportedProblems).ToList();
        return problems.Count == 0
            ? file
            : throw new ConfigurationException($"{source} is invalid: {string.Join("; ", problems)}");
    }

    private ClusterFile ReadCluster(ApiObject root)
    {
        var sections = SectionTable.All.Select(section => section.Name);
        CheckFields(
            root,
            ["name", "release", "hosts"],
            ["apiVersion", "kind", "publicKey", "sshConfig", "settings", ApplicationsKey, .. sections]
        );
        NoteAccess(root, ["release", "sshConfig"], host: null);
        foreach (var section in SectionTable.All)
        {
            ReadSection(root, section);
        }

        var sshConfig = LocalPath(root, "sshConfig");
        var entries = root.GetArray("hosts");
        if (root["hosts"] is not null && entries?.All(entry => entry is ApiObject) != true)
        {
            Report(root, "hosts", "hosts must be a list of mappings with name, role and ssh");
        }

        var hosts = (entries?.Objects ?? []).Select(entry => (Entry: entry, Spec: ReadHost(entry, sshConfig))).ToList();
        var sorted = hosts.Select(host => host.Spec).OrderBy(host => host.Name, StringComparer.Ordinal);
        var file = new ClusterFile(Name(root), LocalPath(root, "release") ?? "", [.. sorted])
        {
            PublicKey = LocalPath(root, "publicKey"),
            Settings = ReadSettings(root, isHost: false),
            ResetsRemovedKeys = root.GetString("apiVersion") == ClusterFile.CurrentApiVersion,
            FromCluster = _fromCluster,
            Sections = _sections,
            Access = _access,
            Applications = ReadApplications(root),
        };
        var named = hosts.Where(host => host.Spec.Name.Length > 0);
        foreach (var (entry, host) in named.GroupBy(host => host.Spec.Name).SelectMany(group => group.Skip(1)))
        {
            Report(entry, "name", $"two hosts are named {host.Name}");
        }

        if (_problems.Count > 0)
        {
            return file;
        }

        if (!file.Hosts.Any(host => host is { Role: MachineRole.Server, Presence: HostPresence.Present }))
        {
            Report(root, "hosts", "at least one host must be a server that stays in the cluster");
        }

        hosts.ForEach(host => CheckCombinedSettings(file, host.Entry, host.Spec));
        return file;
    }

    private HostSpec ReadHost(ApiObject entry, string? sshConfig)
    {
        var fields = SectionTable.Fields.Where(field => field.IsOfHost).ToList();
        CheckFields(
            entry,
            ["name", "role", "ssh"],
            ["zone", "state", "package", "dataDir", "settings", .. fields.Select(field => field.Name)]
        );
        var name = Name(entry);
        NoteAccess(entry, ["ssh", "package", "dataDir"], name);
        fields.ForEach(field => ReadField(entry, field, name));
        var destination = Text(entry, "ssh");
        var target = destination is null ? null : SshTarget.TryParse(destination);
        if (destination is not null && target is null)
        {
            Report(entry, "ssh", "ssh must be [USER@]HOST[:PORT]; put anything else in your ssh configuration");
        }

        var dataDirectory = Text(entry, "dataDir") ?? MachineDirectory.DefaultRoot;
        if (!dataDirectory.StartsWith('/'))
        {
            Report(entry, "dataDir", "dataDir must be an absolute path");
        }

        var settings = ReadSettings(entry, isHost: true);
        if (entry.ContainsKey("zone"))
        {
            ReadSetting(entry, "zone", isHost: true, settings);
        }

        var role = Choice<MachineRole>(entry, "role") ?? MachineRole.Worker;
        if (role == MachineRole.Witness && entry.GetArray(StorageSection.Disks.Name) is { Count: > 0 })
        {
            Report(entry, StorageSection.Disks.Name, "a witness cannot have disks");
        }

        return new(name, role, (target ?? new SshTarget("")) with { ConfigFile = sshConfig })
        {
            Presence = Choice<HostPresence>(entry, "state") ?? HostPresence.Present,
            Format = Choice<ReleaseFormat>(entry, "package"),
            DataDirectory = Path.TrimEndingDirectorySeparator(Path.GetFullPath(dataDirectory, "/")),
            Settings = settings,
        };
    }

    private void NoteAccess(ApiObject parent, string[] keys, string? host)
    {
        foreach (var key in keys.Where(key => parent.GetString(key) is not null))
        {
            _access[FileKey.Of(key, "", host)] = parent.GetString(key)!;
        }
    }

    private void ReadSection(ApiObject root, ClusterSection section)
    {
        var fields = section.Fields.Where(field => !field.IsOfHost).ToList();
        var names = fields.ConvertAll(field => field.Name);
        if (root[section.Name] is ApiObject values)
        {
            CheckFields(values, [], [.. names]);
            fields.ForEach(field => ReadField(values, field, host: null));
        }
        else if (root[section.Name] is not (null or ApiScalar { Text: "" }))
        {
            Report(root, section.Name, $"{section.Name} must be a mapping with {string.Join(", ", names)}");
        }
    }

    private void ReadField(ApiObject parent, SectionField field, string? host)
    {
        if (parent[field.Name] is not { } node || node is ApiScalar { Text: "" })
        {
            if (field.Syntax.IsScalar && parent.ContainsKey(field.Name))
            {
                _sections[field.KeyOf("", host)] = "";
            }

            return;
        }

        try
        {
            foreach (var (entry, value) in field.Syntax.Read(node, _baseDirectory))
            {
                _sections[field.KeyOf(entry, host)] = value;
            }
        }
        catch (Exception e) when (e is FormatException || ExpectedFailure.Is(e))
        {
            Report(parent, field.Name, $"{(field.IsOfHost ? field.Name : field.Path)}: {e.Message}");
        }
    }

    private Dictionary<string, string> ReadSettings(ApiObject parent, bool isHost)
    {
        var values = new Dictionary<string, string>();
        if (parent["settings"] is not (null or ApiObject or ApiScalar { Text: "" }))
        {
            Report(parent, "settings", "settings must be a mapping");
        }

        var settings = parent.GetObject("settings") ?? new ApiObject();
        foreach (var (key, _) in settings)
        {
            var isPerHost = key == "machines" || key.Contains('@', StringComparison.Ordinal);
            var mistake = (ClusterSetting.Find(key)?.Kind, isHost) switch
            {
                _ when key is "name" or "role" or "zone" => $"{key} is a field of a host, not one of its settings",
                _ when key is "apiVersion" or "kind" => $"unknown setting \"{key}\"",
                _ when isPerHost => $"{key}: write a host's settings in its entry under hosts",
                (SettingKind.File, _) when ClusterSetting.Find(key)?.FixedBecause is { } reason =>
                    $"{key} cannot be set here: {reason}",
                (SettingKind.Machine, false) => $"{key} belongs in the settings of a host",
                (SettingKind.Cluster or SettingKind.File, true) => $"{key} belongs in the cluster's settings",
                _ => null,
            };
            var isFromCluster =
                settings[key] is ApiObject { Count: 1 } source
                && (source.GetString("from") == "cluster" || (SkipsSecrets && source.ContainsKey("file")));
            if (mistake is not null)
            {
                Report(settings, key, mistake);
            }
            else if (isFromCluster && ClusterSetting.Find(key) is { IsSecret: true } && !isHost)
            {
                _fromCluster.Add(key);
            }
            else
            {
                ReadSetting(settings, key, isHost, values);
            }
        }

        return values;
    }

    // One key at a time, so that each error has its line.
    private void ReadSetting(ApiObject parent, string key, bool isHost, Dictionary<string, string> values)
    {
        var setting = new ApiObject { { key, parent[key] ?? ApiScalar.Null } };
        var document = isHost
            ? new ApiObject
            {
                {
                    "machines",
                    new ApiObject { { "host", setting } }
                },
            }
            : setting;
        try
        {
            foreach (var (name, value) in SettingsDocument.Read(document, _baseDirectory))
            {
                values[isHost ? key : name] = value;
            }
        }
        catch (Exception e) when (ExpectedFailure.Is(e))
        {
            Report(parent, key, e.Message.Replace("@host", "", StringComparison.Ordinal));
        }
    }

    private void CheckCombinedSettings(ClusterFile file, ApiObject entry, HostSpec host)
    {
        try
        {
            _ = MachineConfig.ParseWishes(file.MachineDocument(host), host.Name);
        }
        catch (ConfigurationException e)
        {
            Report(entry, "name", WithoutLines(e.Message));
        }
    }

    /// <summary>Removes line numbers that refer to a generated document and not to the user's file.</summary>
    internal static string WithoutLines(string message) => LineNumber().Replace(message, "");

    private void CheckFields(ApiObject parent, string[] required, string[] optional)
    {
        string[] known = [.. required, .. optional];
        foreach (var (key, _) in parent.Where(field => !known.Contains(field.Key)))
        {
            var hint = ClusterSetting.Find(key) is null ? $"use {string.Join(", ", known)}" : "move it under settings";
            Report(parent, key, $"unknown field \"{key}\" ({hint})");
        }

        foreach (var key in required.Where(key => !parent.ContainsKey(key)))
        {
            Report(parent, key, $"{key} is missing");
        }
    }

    // An empty value is a mistake: a template that left publicKey blank must not switch verification off.
    private string? Text(ApiObject parent, string key)
    {
        if (parent.GetString(key) is { Length: > 0 and < 4096 } text && !text.Any(char.IsControl))
        {
            return text;
        }

        if (parent.ContainsKey(key))
        {
            Report(parent, key, $"{key} must be one line of text");
        }

        return null;
    }

    private string Name(ApiObject parent)
    {
        var name = Text(parent, "name") ?? "";
        if (SettingSyntax.NodeName.FindMistake(name) is not null)
        {
            Report(parent, "name", $"name \"{name}\" must be at most 63 lowercase letters, digits, '-' and '.'");
        }

        return name;
    }

    private string? LocalPath(ApiObject parent, string key) =>
        Text(parent, key) switch
        {
            null => null,
            ['~', '/', .. var rest] => Path.Join(
                Environment.GetFolderPath(Environment.SpecialFolder.UserProfile),
                rest
            ),
            var path => Path.GetFullPath(path, _baseDirectory),
        };

    private T? Choice<T>(ApiObject parent, string key)
        where T : struct, Enum
    {
        if (Text(parent, key) is not { } text)
        {
            return null;
        }

        var choices = Enum.GetValues<T>().ToDictionary(value => value.ToString().ToLowerInvariant());
        if (choices.TryGetValue(text, out var choice))
        {
            return choice;
        }

        Report(parent, key, $"{key} \"{text}\" must be one of {string.Join(", ", choices.Keys)}");
        return null;
    }

    private void Report(ApiObject parent, string key, string problem) =>
        _problems.Add($"line {_document.LineOf(parent, key)}: {problem}");

    [GeneratedRegex("line [0-9]+: ")]
    private static partial Regex LineNumber();
}
