using System.Net;
using Trireme.Api.Documents;
using Trireme.Cluster.Sections;

namespace Trireme.Cluster.Apply;

/// <summary>What the cluster cannot know about the file.</summary>
public sealed record ExportOptions
{
    /// <summary>The name, unless a file was applied to the cluster.</summary>
    public string Name { get; init; } = "trireme";

    /// <summary>Replaces the release of the last file.</summary>
    public string? Release { get; init; }

    /// <summary>The user for hosts that no file has listed.</summary>
    public string SshUser { get; init; } = "root";

    /// <summary>The directory that references to secrets name; null for <c>{from: cluster}</c>.</summary>
    public string? SecretsDirectory { get; init; }
}

/// <param name="Yaml">The file. It holds no secret.</param>
/// <param name="Secrets">The content of the files that it refers to, by path.</param>
/// <param name="Warnings">What it cannot describe.</param>
public sealed record ExportedCluster(
    string Yaml,
    IReadOnlyDictionary<string, string> Secrets,
    IReadOnlyList<string> Warnings
);

/// <param name="Name">Its node name.</param>
/// <param name="Role">Its role.</param>
/// <param name="Address">Its address in the cluster.</param>
/// <param name="DataDirectory">Null if it is unknown, or says nothing about a real host.</param>
internal sealed record ExportedMachine(string Name, MachineRole Role, string Address, string? DataDirectory);

/// <summary>Writes a cluster's state as a file. The same state always gives the same text.</summary>
internal sealed class ClusterFileWriter(LiveState live, ExportOptions options)
{
    private const string Header = "# For 'trireme cluster apply'. The release must be the one that the cluster runs.\n";

    private readonly Dictionary<string, string> _secrets = [];

    public ExportedCluster Write(IEnumerable<ExportedMachine> machines)
    {
        var root = new ApiObject
        {
            { "apiVersion", ClusterFile.CurrentApiVersion },
            { "kind", "Cluster" },
            { "name", live.Record?.Name ?? options.Name },
            { "release", options.Release ?? Access("release") ?? "release" },
        };
        root.SetOrRemove("sshConfig", Access("sshConfig"));
        AddSettings(root, host: null);
        foreach (var section in SectionTable.All)
        {
            foreach (var (field, _, entries) in ValuesOf(host: null).Where(group => section.Has(group.Field.Path)))
            {
                root.GetOrAddObject(section.Name).Set(field.Name, field.Syntax.Write(entries));
            }
        }

        var sorted = machines.OrderBy(machine => machine.Role).ThenBy(machine => machine.Name, StringComparer.Ordinal);
        root.Set("hosts", new ApiArray(sorted.Select(HostOf)));
        return new(Header + YamlDocuments.ToYaml(root), _secrets, []);
    }

    // A host's value may be the built-in default, and still differ from the cluster's.
    private static bool IsSet(string key, string value) =>
        FileKey.HostOf(key) is null ? SectionTable.Find(key)?.Canonical(value).Length > 0 : value.Length > 0;

    private ApiNode HostOf(ExportedMachine machine)
    {
        var name = machine.Name;
        var target = IPAddress.TryParse(machine.Address, out _) ? machine.Address : name;
        var host = new ApiObject
        {
            { "name", name },
            { "role", machine.Role.ToString().ToLowerInvariant() },
            { "ssh", Access($"ssh@{name}") ?? $"{options.SshUser}@{target}" },
        };
        host.SetOrRemove("zone", live.Values.GetValueOrDefault($"zone@{name}"));
        host.SetOrRemove("package", Access($"package@{name}"));
        var dataDirectory = machine.DataDirectory ?? Access($"dataDir@{name}");
        host.SetOrRemove("dataDir", dataDirectory == MachineDirectory.DefaultRoot ? null : dataDirectory);
        AddSettings(host, name);
        foreach (var (field, _, entries) in ValuesOf(name).Where(group => group.Field.IsOfHost))
        {
            host.Set(field.Name, field.Syntax.Write(entries));
        }

        return host;
    }

    private void AddSettings(ApiObject parent, string? host)
    {
        foreach (var (field, _, entries) in ValuesOf(host).Where(group => SectionTable.IsSetting(group.Field.Path)))
        {
            var (key, value) = (field.Path, entries[""]);
            if (key != "zone")
            {
                var isSecret = ClusterSetting.Find(key) is not { IsSecret: false };
                parent.GetOrAddObject("settings").Set(key, isSecret ? Reference(key, value) : value);
            }
        }
    }

    private ApiNode Reference(string key, string value)
    {
        if (options.SecretsDirectory is not { } directory)
        {
            return new ApiObject { { "from", "cluster" } };
        }

        var path = Path.Combine(directory, key);
        _secrets[path] = value;
        return new ApiObject { { "file", path } };
    }

    private IEnumerable<(SectionField Field, string? Host, SortedDictionary<string, string> Entries)> ValuesOf(
        string? host
    ) =>
        SectionTable.Group(
            live.Values.Where(value => FileKey.HostOf(value.Key) == host && IsSet(value.Key, value.Value))
        );

    private string? Access(string key) => live.Record?.Access.GetValueOrDefault(key);
}
