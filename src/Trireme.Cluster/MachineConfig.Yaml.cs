using System.Globalization;
using System.Net;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Cluster;

/// <content>The form of <c>config.yaml</c>.</content>
public sealed partial record MachineConfig
{
    private const string ApiVersion = "trireme.dev/v1alpha1";
    private const string Kind = "MachineConfig";
    private const string ComponentsKey = "components";

    // In the order of the file. What reads a value gets null where the file has none, and refuses a wrong one with a FormatException.
    private static readonly Setting[] s_settings =
    [
        new("name", c => c.Name, (c, v) => c with { Name = v! }) { IsRequired = true },
        new("role", c => c.RoleName, (c, v) => c with { Role = RoleOf(v!) }) { IsRequired = true },
        new("zone", c => c.Zone, (c, v) => c with { Zone = v }),
        new("advertiseAddress", c => c.AdvertiseAddress.ToString(), (c, v) => c with { AdvertiseAddress = IPAddress.Parse(v!) }) { IsRequired = true },
        new("virtualIP", c => c.VirtualIP?.ToString(), (c, v) => c with { VirtualIP = v is null ? null : IPAddress.Parse(v) }) { IsOfCluster = true },
        new("controlPlaneEndpoint", c => c.ControlPlaneEndpoint, (c, v) => c with { ControlPlaneEndpoint = Checked(v, "HOST:PORT", IsEndpoint) }) { IsOfCluster = true },
        new("podCIDR", c => c.PodCidr, (c, v) => c with { PodCidr = Checked(v, "address range", IsRange) ?? c.PodCidr }) { IsOfCluster = true },
        new("serviceCIDR", c => c.ServiceCidr, (c, v) => c with { ServiceCidr = Checked(v, "address range", IsRange) ?? c.ServiceCidr }) { IsOfCluster = true },
        new("clusterDomain", c => c.ClusterDomain,
            (c, v) => c with { ClusterDomain = Checked(v, "domain", t => Uri.CheckHostName(t) == UriHostNameType.Dns) ?? c.ClusterDomain }) { IsOfCluster = true },
        new("schedulable", c => TextOf(c.Schedulable), (c, v) => c with { Schedulable = v != "false" }),
        new("engines", c => c.Engines, (c, v) => c with { Engines = v }),
        new("engineFolder", c => c.EngineFolder, (c, v) => c with { EngineFolder = v }),
        new("etcdQuota", c => c.HoldsStore ? c.EtcdQuota : null, (c, v) => c with { EtcdQuota = Checked(v, "size of at least 16Mi", IsQuota) ?? c.EtcdQuota }) { IsOfCluster = true },
        new("snapshotInterval", c => c.IsServer ? c.SnapshotInterval : null,
            (c, v) => c with { SnapshotInterval = Checked(v, "duration such as 6h", IsDuration) ?? c.SnapshotInterval }) { IsOfCluster = true },
        new("snapshotKeep", c => c.IsServer ? c.SnapshotKeep : null, (c, v) => c with { SnapshotKeep = Checked(v, "number from 1 on", IsCount) ?? c.SnapshotKeep }) { IsOfCluster = true },
        new("snapshotKeepFor", c => c.IsServer ? c.SnapshotKeepFor : null,
            (c, v) => c with { SnapshotKeepFor = Checked(v, "duration such as 720h", IsDuration) ?? c.SnapshotKeepFor }) { IsOfCluster = true },
        new("snapshotTarget", c => c.SnapshotTarget, (c, v) => c with { SnapshotTarget = Checked(v, "absolute path or s3://BUCKET", IsTarget) }) { IsOfCluster = true },
        new("etcdMember", c => c.EtcdMember, (c, v) => c with { EtcdMember = v ?? "" }),
        new("etcdInitialCluster", c => c.EtcdInitialCluster, (c, v) => c with { EtcdInitialCluster = v ?? "" }),
        new("etcdJoinsExisting", c => TextOf(c.EtcdJoinsExisting), (c, v) => c with { EtcdJoinsExisting = v == "true" }),
        new("createdCluster", c => TextOf(c.CreatedCluster), (c, v) => c with { CreatedCluster = v == "true" }),
    ];

    /// <summary>What the file holds beside this version's settings: written again, for the version that knows it.</summary>
    private ApiObject? Unknown { get; init; }

    /// <summary>Reads <c>config.yaml</c>; null when it is not there.</summary>
    /// <exception cref="ConfigurationException">The file is no machine configuration; the message says where and why.</exception>
    public static MachineConfig? TryLoad(MachineDirectory directory) =>
        File.Exists(directory.Config) ? Parse(File.ReadAllText(directory.Config), directory.Config) : null;

    /// <summary>Writes <c>config.yaml</c>, flushed to the disk.</summary>
    public void Save(MachineDirectory directory) => PrivateFile.Write(directory.Config, ToYaml(), durable: true);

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

            var config = new MachineConfig { Name = "", AdvertiseAddress = IPAddress.None }.With(root, s_settings);
            if (config is { Role: MachineRole.Worker, EtcdMember.Length: > 0 })
            {
                config = config with { Role = MachineRole.Witness }; // an earlier version wrote it so
            }

            var components = root.GetArray(ComponentsKey)?.Strings ?? [];
            root.RemoveAll(key => key is "apiVersion" or "kind" or ComponentsKey || s_settings.Any(s => s.Key == key));
            return config with { Components = [.. components], Unknown = root.Count > 0 ? root : null };
        }
        catch (Exception e) when (e is ApiDocumentException or ConfigurationException)
        {
            throw new ConfigurationException($"{source} is damaged ({e.Message.TrimEnd('.')}): restore it, or give the machine up with 'trireme reset'", e);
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

    /// <summary>The settings that all machines of the cluster share, as YAML.</summary>
    public string ToClusterYaml() => YamlDocuments.ToYaml(ToObject("ClusterConfig", s_settings.Where(s => s.IsOfCluster)));

    /// <summary>This machine with the cluster's settings.</summary>
    /// <exception cref="ConfigurationException">The text holds no settings.</exception>
    public MachineConfig WithClusterYaml(string yaml) =>
        With(ConfigurationException.Reading("The cluster's settings", () => YamlDocuments.ParseSettings(yaml)), s_settings.Where(s => s.IsOfCluster));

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
        var value = root.GetString(setting.Key) is { Length: > 0 } text ? text : null;
        return value is null && (setting.IsRequired || root[setting.Key] is ApiObject or ApiArray)
            ? throw new ConfigurationException($"{setting.Key} is missing")
            : ConfigurationException.Reading($"{setting.Key} {value}", () => setting.Set(config, value));
    });

    private static string TextOf(bool value) => value ? "true" : "false";

    private static MachineRole RoleOf(string text) => text switch
    {
        "server" => MachineRole.Server,
        "worker" => MachineRole.Worker,
        "witness" => MachineRole.Witness,
        _ => throw new FormatException("it is neither server, worker nor witness"),
    };

    // Settings go into command lines, rules and certificates, and must be what they say.
    private static string? Checked(string? text, string kind, Func<string, bool> isRight) =>
        text is null || isRight(text) ? text : throw new FormatException($"it is no {kind}");

    // etcd takes no less than what its own tables and one large request need.
    private static bool IsQuota(string text) => Quantity.TryParse(text, out var bytes) && bytes >= 16 << 20;

    private static bool IsDuration(string text) => GoDuration.TryParse(text, out var duration) && duration >= TimeSpan.Zero;

    private static bool IsCount(string text) => int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var count) && count > 0;

    private static bool IsTarget(string text) => text.StartsWith('/') || SnapshotTargets.IsRemote(text);

    /// <summary>A value of the file.</summary>
    /// <param name="Key">Its name there.</param>
    /// <param name="Get">Its text; null or empty leaves it out.</param>
    /// <param name="Set">The configuration with the value of a file.</param>
    private sealed record Setting(string Key, Func<MachineConfig, string?> Get, Func<MachineConfig, string?, MachineConfig> Set)
    {
        /// <summary>Whether there is no machine without it.</summary>
        public bool IsRequired { get; init; }

        /// <summary>Whether all machines of a cluster share it: a joining one takes it from there.</summary>
        public bool IsOfCluster { get; init; }
    }
}
