using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;
using Trireme.Api;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.VirtualIp;
using Trireme.Primitives;

namespace Trireme.Cluster;

/// <summary>What a machine is in the cluster.</summary>
public enum MachineRole
{
    /// <summary>Holds the control plane, usually a store member, and may run pods.</summary>
    Server,

    /// <summary>Runs pods only.</summary>
    Worker,

    /// <summary>
    /// Holds a store member and nothing else: the third vote of a cluster of two servers, on any small machine with a disk. It has no key that opens the Secrets in the store.
    /// </summary>
    Witness,
}

/// <summary>
/// What this machine is and of which cluster: the content of <c>config.yaml</c> and <c>state.yaml</c>, written by init and join and read by the supervisor,
/// which derives every component's command line from it.
/// </summary>
/// <remarks>A new setting is a property here and a line in the table of MachineConfig.Settings.cs.</remarks>
public sealed partial record MachineConfig
{
    /// <summary>Name of the node.</summary>
    public required string Name { get; init; }

    public MachineRole Role { get; init; } = MachineRole.Server;

    /// <summary>Failure domain, the node's label <c>topology.kubernetes.io/zone</c>; null when there is one only.</summary>
    public string? Zone { get; init; }

    /// <summary>The address under which the other machines reach this one.</summary>
    public required IPAddress AdvertiseAddress { get; init; }

    /// <summary>The node's address of the other family, in a cluster of two; null for the one that the interface of <see cref="AdvertiseAddress"/> has.</summary>
    public IPAddress? SecondAddress { get; init; }

    /// <summary>The address under which the store still knows this machine's member; null when that is <see cref="AdvertiseAddress"/>.</summary>
    public IPAddress? FormerAddress { get; init; }

    /// <summary>Address that leads to a healthy server; null without one.</summary>
    public IPAddress? VirtualIP { get; init; }

    /// <summary>Whether every healthy server has <see cref="VirtualIP"/>, for a routing daemon to announce; else one has it, by VRRP.</summary>
    public bool VirtualIPIsRouted { get; init; }

    /// <summary>Whether this machine takes part in VRRP.</summary>
    public bool SpeaksVrrp => IsServer && VirtualIP is not null && !VirtualIPIsRouted;

    /// <summary>Routers that this machine tells by BGP of the addresses that it serves.</summary>
    public IReadOnlyList<BgpPeer> BgpPeers { get; init; } = [];

    /// <summary>Number of this machine's autonomous system; the first of the private ones (RFC 6996) by default.</summary>
    public uint BgpSystem { get; init; } = 64512;

    /// <summary>Whether this machine runs a routing daemon.</summary>
    public bool SpeaksBgp => IsNode && BgpPeers.Count > 0;

    /// <summary><c>HOST:PORT</c> of a load balancer or DNS name before the servers; null without one.</summary>
    public string? ControlPlaneEndpoint { get; init; }

    public string PodCidr { get; init; } = ClusterDefaults.PodRange;

    public string ServiceCidr { get; init; } = ClusterDefaults.ServiceRange;

    public string ClusterDomain { get; init; } = ClusterDefaults.Domain;

    /// <summary>Whether pods ask a DNS server of their own node before the replicas of cluster DNS.</summary>
    public bool NodeLocalDns { get; init; } = true;

    /// <summary>When pods of two machines reach each other through a tunnel: <c>auto</c>, <c>always</c> or <c>never</c>.</summary>
    public string Overlay { get; init; } = "auto";

    /// <summary>Whether nftables tables, routes, links and sysctls that something else changed are restored.</summary>
    public bool ReconcileNetwork { get; init; } = true;

    /// <summary>Whether this node shares images with other nodes.</summary>
    public bool ImageMirror { get; init; } = true;

    /// <summary>Minimum size of the conntrack table; null sizes it by CPU count, 0 leaves it alone.</summary>
    public int? ConntrackMax { get; init; }

    /// <summary>Whether the proxy tells its health at the machine's address too.</summary>
    public bool AnswersBalancers { get; init; }

    /// <summary>Whether a node keeps the Secrets and tokens of its pods on its disk, encrypted; else in memory, and after a power cut these pods wait for the API.</summary>
    public bool KeepsPodSecrets { get; init; } = true;

    /// <summary>Whether servers serve Ingresses and Gateways.</summary>
    public bool ServesIngress { get; init; } = true;

    /// <summary>Whether they write a line for each of those requests.</summary>
    public bool LogsIngressRequests { get; init; } = true;

    /// <summary>Whether pods may run here; false taints a server as Kubernetes taints control-plane nodes.</summary>
    public bool Schedulable { get; init; } = true;

    /// <summary>Where the machine takes etcd, containerd and what belongs to them from, see <see cref="Trireme.Cluster.Engines.EngineChoice"/>; null for Trireme's own.</summary>
    public string? Engines { get; init; }

    /// <summary>Path of the folder of Trireme's own engines; null for that of the host. Written down, because the variable that names it is gone after a reboot.</summary>
    public string? EngineFolder { get; init; }

    /// <summary>
    /// Size that the file of a store member may reach before the store refuses writes, as a quantity such as <c>8Gi</c>. The whole file should fit into memory; all
    /// members should have the same.
    /// </summary>
    public string EtcdQuota { get; init; } = "8Gi";

    /// <summary><see cref="EtcdQuota"/> in bytes.</summary>
    public long EtcdQuotaBytes => new Quantity(EtcdQuota).LongValue;

    /// <summary>How long a store member may be away before a machine that waits for its place gives it up, such as <c>5m</c>.</summary>
    public string ReplaceAfter { get; init; } = "5m";

    /// <summary><see cref="ReplaceAfter"/> as a time.</summary>
    public TimeSpan VoterPatience => DurationOf(ReplaceAfter);

    /// <summary>Beta kinds that the API servers serve, as in their <c>--runtime-config</c>; null for none.</summary>
    public string? RuntimeConfig { get; init; }

    /// <summary>What the API servers do besides Kubernetes' defaults, as in their <c>--feature-gates</c>; null for nothing.</summary>
    public string? FeatureGates { get; init; }

    /// <summary>Path of a program that switches off the machine whose node it is given; null for none. Not a setting of the cluster: who can write a ConfigMap runs nothing as root.</summary>
    public string? FenceProgram { get; init; }

    /// <summary>How long a node may count as silent before <see cref="FenceProgram"/> is run for it, such as <c>1m</c>.</summary>
    public string FenceAfter { get; init; } = "1m";

    /// <summary><see cref="FenceAfter"/> as a time.</summary>
    public TimeSpan FencePatience => DurationOf(FenceAfter);

    /// <summary>An etcd that somebody else runs; without servers, Trireme runs one.</summary>
    public ExternalEtcd ExternalEtcd { get; init; } = new();

    /// <summary>Time from one snapshot of the store to the next, such as <c>6h</c>; <c>0</c> for none.</summary>
    public string SnapshotInterval { get; init; } = "6h";

    /// <summary>How many snapshots are kept.</summary>
    public string SnapshotKeep { get; init; } = "28";

    /// <summary>How long snapshots are kept; <c>0</c> for as long as there are not too many.</summary>
    public string SnapshotKeepFor { get; init; } = "8760h";

    /// <summary>What scheduled checks may download in 30 days, in percent of the stored size; null for 100.</summary>
    public int? BackupDownloadPercent { get; init; }

    /// <summary>Where snapshots are kept: a directory, or <c>s3://BUCKET/PREFIX</c>; null for <see cref="MachineDirectory.Snapshots"/>.</summary>
    public string? SnapshotTarget { get; init; }

    /// <summary>How long deleted objects and volumes are kept, such as <c>48h</c>; null for the default.</summary>
    public string? TrashRetention { get; init; }

    /// <summary>The default Pod Security levels; null for none.</summary>
    public string? PodSecurity { get; init; }

    /// <summary>The settings of snapshots as one.</summary>
    public SnapshotRetention SnapshotRetention => new(DurationOf(SnapshotInterval), int.Parse(SnapshotKeep, CultureInfo.InvariantCulture), DurationOf(SnapshotKeepFor));

    /// <summary>Name of this machine's etcd member, derived from the machine id; empty on a worker.</summary>
    public string EtcdMember { get; init; } = "";

    /// <summary>Value of etcd's <c>--initial-cluster</c> at the member's first start; etcd ignores it later.</summary>
    public string EtcdInitialCluster { get; init; } = "";

    /// <summary>
    /// Whether the member belongs to a store that exists. False only until the very first member has started: a member that then
    /// lost its data fails to start, and does not make a second, empty store.
    /// </summary>
    public bool EtcdJoinsExisting { get; init; }

    /// <summary>Whether this server has no store member because there are enough, and takes the next place that becomes free.</summary>
    public bool StandsBy { get; init; }

    /// <summary>Whether this machine made the cluster; every other one joined it.</summary>
    public bool CreatedCluster { get; init; }

    /// <summary>Components that the supervisor keeps running; grows while init or join proceed.</summary>
    public IReadOnlyList<string> Components { get; init; } = [];

    /// <summary>Cluster IP of DNS: the tenth of the service range.</summary>
    public IPAddress ClusterDns => ClusterDefaults.DnsAddressIn(ServiceRanges.First);

    /// <summary>Cluster IP of the API: the first of the service range.</summary>
    public IPAddress ApiServiceAddress => ClusterDefaults.ApiAddressIn(ServiceRanges.First);

    public bool IsServer => Role == MachineRole.Server;

    /// <summary>What the machine is, in a word: <c>server</c>, <c>worker</c> or <c>witness</c>.</summary>
    public string RoleName => Role.ToString().ToLowerInvariant();

    /// <summary>Whether the machine holds a member of the store, or <see cref="StandsBy"/> to.</summary>
    public bool HoldsStore => Role != MachineRole.Worker && !ExternalEtcd.IsUsed;

    /// <summary>Whether the machine has the authorities of its own certificates; else the cluster signs them.</summary>
    public bool SignsItself => Role != MachineRole.Worker;

    /// <summary>Whether the machine is a node of the cluster.</summary>
    public bool IsNode => Role != MachineRole.Witness;

    /// <summary>URL that clients outside use: the endpoint that survives a machine's loss where there is one, else this machine.</summary>
    public Uri PublicServer => ControlPlaneEndpoint is { } endpoint
        ? new Uri("https://" + endpoint)
        : ApiServerUrl(VirtualIP ?? AdvertiseAddress);

    /// <summary>URL of an API server at an address.</summary>
    public static Uri ApiServerUrl(IPAddress address) => new($"https://{new IPEndPoint(address, Ports.ApiServer)}");

    /// <summary>Names and addresses for this machine's certificates.</summary>
    public MachineNames CertificateNames()
    {
        var host = ControlPlaneEndpoint?[..ControlPlaneEndpoint.LastIndexOf(':')];
        var endpointAddresses = new List<IPAddress>();
        if (VirtualIP is not null)
        {
            endpointAddresses.Add(VirtualIP);
        }

        if (host is not null && IPAddress.TryParse(host, out var parsed))
        {
            endpointAddresses.Add(parsed);
            host = null;
        }

        return new MachineNames(Name, [AdvertiseAddress])
        {
            EndpointNames = host is null ? [] : [host],
            EndpointAddresses = endpointAddresses,
            FormerAddress = FormerAddress,
            ApiServiceAddress = ApiServiceAddress,
            ClusterDomain = ClusterDomain,
        };
    }

    /// <summary>Whether a zone may be called so: it becomes the value of a label.</summary>
    public static bool IsZone(string text) => text.Length <= 63 && LabelValue().IsMatch(text);

    /// <summary>Whether it is <c>HOST:PORT</c>.</summary>
    public static bool IsEndpoint(string text) => HostAndPort().IsMatch(text) && Uri.TryCreate("https://" + text, UriKind.Absolute, out _);

    private static TimeSpan DurationOf(string text) => GoDuration.TryParse(text, out var duration) ? duration : TimeSpan.Zero;

    [GeneratedRegex(@"\A[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?\z")]
    private static partial Regex LabelValue();

    [GeneratedRegex(@"\A([-A-Za-z0-9.]+|\[[0-9A-Fa-f:.]+\]):[0-9]{1,5}\z")]
    private static partial Regex HostAndPort();
}
