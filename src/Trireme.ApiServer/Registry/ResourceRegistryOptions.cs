using Trireme.Api;
using Trireme.Api.Schema;

namespace Trireme.ApiServer.Registry;

/// <summary>Settings of the resource registry; the defaults are those of a cluster made by <c>trireme init</c>.</summary>
public sealed record ResourceRegistryOptions
{
    /// <summary>An eighth of what a store may hold that <c>trireme init</c> makes.</summary>
    public const long DefaultNamespaceBytesMax = 1L << 30;

    /// <summary>Beginning of all keys in the store, with a slash at the end.</summary>
    public string StoreRoot { get; init; } = "/registry/";

    /// <summary>Range of cluster IPs of Services. The first address is that of the API, the tenth that of cluster DNS: neither is given unasked.</summary>
    public string ServiceClusterIpRange { get; init; } = ClusterDefaults.ServiceRange;

    /// <summary>First port given to Services of type NodePort.</summary>
    public int NodePortMin { get; init; } = 30000;

    /// <summary>Last port given to Services of type NodePort.</summary>
    public int NodePortMax { get; init; } = 32767;

    /// <summary>Admission plugins that run besides those that always do: <c>DenyServiceExternalIPs</c>.</summary>
    public IReadOnlyList<string> AdmissionPlugins { get; init; } = [];

    /// <summary>Those of <see cref="BuiltInResources.Optional"/> that are served.</summary>
    public IReadOnlyList<ResourceDefinition> OptionalResources { get; init; } = [];

    /// <summary>The version of Kubernetes whose kinds, fields and rules there are.</summary>
    public EmulatedVersion EmulatedVersion { get; init; }

    /// <summary>The gates that are on.</summary>
    public FeatureGates FeatureGates { get; init; }

    /// <summary>Whether <see cref="FeatureGates.Shards"/> is on.</summary>
    public bool HasShards => FeatureGates.HasFlag(FeatureGates.Shards);

    /// <summary>How long an Event is kept after its last change.</summary>
    public TimeSpan EventTtl { get; init; } = TimeSpan.FromHours(1);

    /// <summary>How long deleted objects are kept for <c>trireme undelete</c>; zero for not at all.</summary>
    public TimeSpan TrashRetention { get; init; }

    /// <summary>The Pod Security levels of namespaces without labels.</summary>
    public Api.Pods.PodSecurityDefaults PodSecurity { get; init; } = Api.Pods.PodSecurityDefaults.None;

    /// <summary>What they may take together.</summary>
    public long TrashBytesMax => Math.Min(128 << 20, (StoreSpace?.MaxBytes ?? long.MaxValue) / 16);

    /// <summary>What all objects of one namespace may take together, but for the cluster's own namespaces; 0 for no bound.</summary>
    public long NamespaceBytesMax { get; init; } = DefaultNamespaceBytesMax;

    /// <summary>How much of the store ordinary writes may use; null for all of it.</summary>
    public StoreSpace? StoreSpace { get; init; }

    /// <summary>How long a read waits for the store's word that the cache is current.</summary>
    public TimeSpan StorePatience { get; init; } = Cacher.ConsistentReads.DefaultPatience;

    /// <summary>How often the store's history is compacted; one server does it for all. Zero leaves it to others.</summary>
    public TimeSpan CompactionInterval { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>How much history compaction leaves: lists can be continued and watches resumed for that long.</summary>
    public TimeSpan CompactionKeep { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>Seed of everything random, for tests; null draws one.</summary>
    public int? Seed { get; init; }

    /// <summary>Makes the uids of objects. They do not follow <see cref="Seed"/>: two servers with one seed would give the same.</summary>
    internal Func<Guid> NewUid { get; init; } = Guid.NewGuid;
}
