using Trireme.Api.Documents;
using Trireme.Cluster.Packaging;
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

    /// <summary>Path of the key that must have signed the release.</summary>
    public string? PublicKey { get; init; }

    /// <summary>Cluster-wide settings, which may be secret. An empty value restores the default.</summary>
    public IReadOnlyDictionary<string, string> Settings { get; init; } = new Dictionary<string, string>();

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
