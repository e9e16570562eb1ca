using Trireme.Api.Documents;
using Trireme.Cluster.Applications;
using Trireme.Cluster.Packaging;
using Trireme.Cluster.Sections;
using Trireme.Cluster.Ssh;

namespace Trireme.Cluster.Apply;

/// <summary>Whether a host is to be part of the cluster.</summary>
public enum HostPresence
{
    Present,

    /// <summary>It is drained and reset.</summary>
    Absent,

    /// <summary>It is gone for good, and is removed without being contacted.</summary>
    Lost,
}

/// <summary>An entry of <c>hosts</c>.</summary>
public sealed record HostSpec(string Name, MachineRole Role, SshTarget Ssh)
{
    public HostPresence Presence { get; init; }

    /// <summary>Null chooses by the host's package manager.</summary>
    public ReleaseFormat? Format { get; init; }

    public string DataDirectory { get; init; } = MachineDirectory.DefaultRoot;

    /// <summary>Its own settings, including the zone. An empty value restores the default.</summary>
    public IReadOnlyDictionary<string, string> Settings { get; init; } = new Dictionary<string, string>();

    public string RoleName => Role.ToString().ToLowerInvariant();
}

/// <summary>A validated <c>cluster.yaml</c>, with absolute paths and its hosts ordered by name.</summary>
public sealed record ClusterFile(string Name, string Release, IReadOnlyList<HostSpec> Hosts)
{
    internal const string ApiVersion = "trireme.dev/v1alpha1";

    /// <summary>Differs from <see cref="ApiVersion"/> only in <see cref="ResetsRemovedKeys"/>.</summary>
    internal const string CurrentApiVersion = "trireme.dev/v1alpha2";

    /// <summary>Whether a key that leaves the file returns to its default. In older files it keeps its value.</summary>
    public bool ResetsRemovedKeys { get; init; }

    /// <summary>Path of the key that must have signed the release.</summary>
    public string? PublicKey { get; init; }

    /// <summary>Cluster-wide settings, which may be secret. An empty value restores the default.</summary>
    public IReadOnlyDictionary<string, string> Settings { get; init; } = new Dictionary<string, string>();

    /// <summary>The settings that are written <c>{from: cluster}</c>, and so keep the value that they have.</summary>
    public IReadOnlyList<string> FromCluster { get; init; } = [];

    /// <summary>The values of the <see cref="SectionTable"/>, including the hosts' disks.</summary>
    internal IReadOnlyDictionary<string, string> Sections { get; init; } = new Dictionary<string, string>();

    /// <summary>What only the workstation uses, such as <c>release</c> and <c>ssh@HOST</c>, as it is written.</summary>
    internal Dictionary<string, string> Access { get; init; } = [];

    /// <summary>What the workstation installs once the cluster runs, in this order.</summary>
    internal IReadOnlyList<Application> Applications { get; init; } = [];

    public bool HasStorage => Sections.GetValueOrDefault(StorageSection.Enabled.Path) == "true";

    /// <summary>The keys under <c>trust</c>.</summary>
    internal IEnumerable<ReleaseKey> TrustedKeys =>
        Sections
            .Where(value => SectionTable.Find(value.Key) == TrustSection.Keys)
            .Select(value => ReleaseKey.Parse(value.Value, TrustSection.Keys.Path));

    public IEnumerable<HostSpec> PresentHosts => Hosts.Where(host => host.Presence == HostPresence.Present);

    public int DiskCountOf(HostSpec host) => Sections.Keys.Count(key => FileKey.HostOf(key) == host.Name);

    /// <summary>The nodes that get disks, or all of them if none does.</summary>
    internal List<Members.DiskHost> DiskHosts()
    {
        List<Members.DiskHost> nodes =
        [
            .. from host in PresentHosts
            where host.Role != MachineRole.Witness
            let zone = host.Settings.GetValueOrDefault("zone")
            select new Members.DiskHost(host.Name, string.IsNullOrEmpty(zone) ? null : zone, DiskCountOf(host))
            {
                IsServer = host.Role == MachineRole.Server,
            },
        ];
        return nodes.Exists(node => node.Disks > 0) ? nodes.FindAll(node => node.Disks > 0) : nodes;
    }

    /// <summary>The layout that a new Ceph cluster gets on these hosts.</summary>
    internal Members.StorageLayout StorageLayout(bool hasWitness) =>
        StorageSection.CopiesIn(Sections) is { } copies
            ? Members.StorageLayout.Of(copies)
            : Members.StorageLayout.Choose(DiskHosts(), hasWitness);

    /// <summary>Every value by its <see cref="FileKey"/>, except those of hosts that leave.</summary>
    internal Dictionary<string, string> Values()
    {
        var own = PresentHosts.SelectMany(
            host => host.Settings,
            (host, setting) => KeyValuePair.Create($"{setting.Key}@{host.Name}", setting.Value)
        );
        return Settings.Concat(own).Concat(Sections.Where(value => Covers(value.Key))).ToDictionary();
    }

    /// <summary>Whether a key is for the whole cluster, or for a host that this file keeps.</summary>
    internal bool Covers(string key) =>
        FileKey.HostOf(key) is not { } name || PresentHosts.Any(host => host.Name == name);

    /// <summary>What <c>init --config</c> or <c>join --config</c> would be given on a host, on one line.</summary>
    internal string MachineDocument(HostSpec host)
    {
        var root = new ApiObject
        {
            { "apiVersion", ApiVersion },
            { "kind", "MachineConfig" },
            { "name", host.Name },
            { "role", host.RoleName },
        };
        var shared = Settings.Where(setting => ClusterSetting.Find(setting.Key)?.Kind == SettingKind.Cluster);
        foreach (var (key, value) in shared.Concat(host.Settings))
        {
            root.Set(key, value);
        }

        return root.ToString();
    }
}
