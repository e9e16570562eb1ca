using System.Globalization;
using System.Net;
using Trireme.Api;
using Trireme.Api.Pods;
using Trireme.Api.Schema;
using Trireme.Cluster.VirtualIp;

namespace Trireme.Cluster;

/// <content>The settings of <c>config.yaml</c>: their names, meanings and valid values.</content>
public sealed partial record MachineConfig
{
    /// <summary>How a <c>snapshotTarget</c> in S3 begins.</summary>
    internal const string S3Scheme = "s3://";

    public const string VirtualIPKey = "virtualIP";

    // In the order of the file.
    private static readonly Setting[] s_settings =
    [
        new("name", Scope.Machine, "Node name; the hostname by default", c => c.Name, (c, v) => c with { Name = v })
            { IsRequired = true, Syntax = SettingSyntax.NodeName, Flag = "--name" },
        new("role", Scope.Machine, "server, worker or witness", c => c.RoleName, (c, v) => c with { Role = Enum.Parse<MachineRole>(v, ignoreCase: true) })
            { IsRequired = true, Syntax = SettingSyntax.OneOf("server", "worker", "witness") },
        new("zone", Scope.Machine, "Failure zone, the label topology.kubernetes.io/zone", c => c.Zone, (c, v) => c with { Zone = v })
            { Syntax = SettingSyntax.LabelValue, Flag = "--zone", IsSetRemotely = true },
        new("advertiseAddress", Scope.Machine, "IP address at which other machines reach this one; the default route's address by default",
            c => c.AdvertiseAddress.ToString(), (c, v) => c with { AdvertiseAddress = IPAddress.Parse(v) }) { IsRequired = true, Syntax = SettingSyntax.Address, Flag = "--advertise-address" },
        new("secondAddress", Scope.Machine, "Address of the second IP family in a dual-stack cluster; taken from the same interface by default",
            c => c.SecondAddress?.ToString(), (c, v) => c with { SecondAddress = IPAddress.Parse(v) }) { Syntax = SettingSyntax.Address },
        new("schedulable", Scope.Machine, "Whether pods may run on this server", c => TextOf(c.Schedulable), (c, v) => c with { Schedulable = IsTrue(v) })
            { Syntax = SettingSyntax.Boolean, Flag = "--schedulable", IsSetRemotely = true },
        new("engines", Scope.Machine, "Directory with your own etcd, containerd and runc, or 'system' to use the PATH; by default Trireme installs them",
            c => c.Engines, (c, v) => c with { Engines = v }) { Flag = "--engines" },
        new("engineFolder", Scope.Machine, "Directory in which Trireme installs etcd, containerd and runc", c => c.EngineFolder, (c, v) => c with { EngineFolder = v }),
        new("fenceProgram", Scope.Machine, "Servers only: executable that powers off the node named in its argument, and exits 0 only once it is off",
            c => c.FenceProgram, (c, v) => c with { FenceProgram = v }) { Syntax = SettingSyntax.AbsolutePath },
        new("fenceAfter", Scope.Machine, "How long a node may be unreachable before fenceProgram runs; 1m by default",
            c => c.FenceProgram is null ? null : c.FenceAfter, (c, v) => c with { FenceAfter = v }) { Syntax = SettingSyntax.Duration },
        new("reconcileNetwork", Scope.Machine, "Whether nftables tables, routes, links and sysctls that another program changed are restored; true by default",
            c => c.ReconcileNetwork ? null : "false", (c, v) => c with { ReconcileNetwork = IsTrue(v) }) { Syntax = SettingSyntax.Boolean },
        new("imageMirror", Scope.Machine, "Whether this node shares images with other nodes, for use while a registry is down; true by default",
            c => c.ImageMirror ? null : "false", (c, v) => c with { ImageMirror = IsTrue(v) })
            { Syntax = SettingSyntax.Boolean, IsShared = true, Restarts = ["kubelet"] },
        new("conntrackMax", Scope.Machine, "Raise nf_conntrack_max to this; 32768 per CPU and at least 131072 by default, 0 leaves it alone",
            c => c.ConntrackMax?.ToString(CultureInfo.InvariantCulture),
            (c, v) => c with { ConntrackMax = int.Parse(v, CultureInfo.InvariantCulture) })
            { Syntax = SettingSyntax.Number(0), IsShared = true, Restarts = ["proxy"] },
        new("bgpPeers", Scope.Machine, "BGP routers to which load balancer addresses and a routed virtual IP are advertised: ADDRESS=AS, comma-separated",
            c => string.Join(',', c.BgpPeers), (c, v) => c with { BgpPeers = BgpPeer.ParseAll(v) }) { Syntax = SettingSyntax.List },
        new("bgpAS", Scope.Machine, "This machine's AS number; 64512 by default", c => c.SpeaksBgp ? $"{c.BgpSystem}" : null, (c, v) => c with { BgpSystem = BgpPeer.ParseSystem(v) }),
        .. PublicNetworkSettings(),
        .. ResourceSettings(),
        .. ArgumentSettings(),

        new(VirtualIPKey, Scope.Cluster, "Virtual IP for the API, which fails over between healthy servers",
            c => c.VirtualIP?.ToString(), (c, v) => c with { VirtualIP = IPAddress.Parse(v) })
            { Syntax = SettingSyntax.Address, Flag = "--virtual-ip IP", Restarts = ["keepalived", "controller-manager", "proxy", "ingress"] },
        new("virtualIPMode", Scope.Cluster, "vrrp: one server on a shared link holds the virtual IP. routed: every healthy server holds it on lo, for bgpPeers or virtualIPProgram",
            c => c.VirtualIPIsRouted ? "routed" : "vrrp", (c, v) => c with { VirtualIPIsRouted = v == "routed" })
            { Syntax = SettingSyntax.OneOf("routed", "vrrp"), FixedBecause = "servers in different modes would hold the virtual IP at the same time" },
        new("controlPlaneEndpoint", Scope.Cluster, "HOST:PORT of a load balancer or DNS name in front of the servers",
            c => c.ControlPlaneEndpoint, (c, v) => c with { ControlPlaneEndpoint = v }) { Syntax = SettingSyntax.Endpoint, Flag = "--control-plane-endpoint HOST:PORT" },
        new("podCIDR", Scope.Cluster, "Pod network; for dual-stack, an IPv4 and an IPv6 CIDR, comma-separated",
            c => c.PodCidr, (c, v) => c with { PodCidr = v })
            { Syntax = SettingSyntax.Cidrs, Flag = "--pod-cidr CIDR", FixedBecause = "nodes and running pods have addresses from it" },
        new("serviceCIDR", Scope.Cluster, "Service network, with the pod network's IP families; the first must be that of the advertised address",
            c => c.ServiceCidr, (c, v) => c with { ServiceCidr = v })
            { Syntax = SettingSyntax.Cidrs, Flag = "--service-cidr CIDR", FixedBecause = "existing Services have addresses from it" },
        new("clusterDomain", Scope.Cluster, "Cluster DNS domain",
            c => c.ClusterDomain, (c, v) => c with { ClusterDomain = v })
            { Syntax = SettingSyntax.Domain, FixedBecause = "running pods and issued service account tokens contain it" },
        DisableSetting(),
        new("nodeLocalDNS", Scope.Cluster, "Whether pods query DNS on their own node first; set to false if you run your own DNS server behind kube-dns",
            c => TextOf(c.NodeLocalDns), (c, v) => c with { NodeLocalDns = IsTrue(v) })
            { Syntax = SettingSyntax.Boolean, Restarts = ["kubelet", "proxy"] },
        new("overlay", Scope.Cluster, "auto (default): tunnel pod traffic where no shared link carries it. always: between all machines. never: your routers carry the pod routes",
            c => c.Overlay == "auto" ? null : c.Overlay, (c, v) => c with { Overlay = v })
            { Syntax = SettingSyntax.OneOf("auto", "always", "never"), Restarts = ["proxy"] },
        new("proxyHealthz", Scope.Cluster, $"Whether every node serves the proxy's /healthz and /livez on port {Ports.ProxyHealthz}, for external load balancers",
            c => c.AnswersBalancers ? "true" : null, (c, v) => c with { AnswersBalancers = IsTrue(v) })
            { Syntax = SettingSyntax.Boolean, Restarts = ["proxy"] },
        new("podSecrets", Scope.Cluster, "disk (default): nodes store their pods' Secrets and tokens encrypted, so pods restart after a power failure without quorum. memory: never store them",
            c => c.KeepsPodSecrets ? null : "memory", (c, v) => c with { KeepsPodSecrets = v == "disk" })
            { Syntax = SettingSyntax.OneOf("disk", "memory"), Restarts = ["kubelet", "ingress"] },
        new("ingress", Scope.Cluster, "Whether servers serve Ingresses and Gateways; true by default",
            c => c.ServesIngress ? null : "false", (c, v) => c with { ServesIngress = IsTrue(v) })
            { Syntax = SettingSyntax.Boolean, Restarts = ["ingress"] },
        new("ingressAccessLog", Scope.Cluster, "Whether to log each ingress request to logs/ingress.log; true by default",
            c => c.LogsIngressRequests ? null : "false", (c, v) => c with { LogsIngressRequests = IsTrue(v) })
            { Syntax = SettingSyntax.Boolean, Restarts = ["ingress"] },
        new("runtimeConfig", Scope.Cluster, "Beta APIs to enable, comma-separated: storagemigration.k8s.io/v1beta1, certificates.k8s.io/v1beta1",
            c => c.RuntimeConfig, (c, v) => c with { RuntimeConfig = BuiltInResources.SwitchedOn([v]).Count > 0 ? v : null })
            { Syntax = SettingSyntax.List, Restarts = ["apiserver"] },
        new("featureGates", Scope.Cluster, $"Feature gates, comma-separated: {FeatureGateNames.All}",
            c => c.FeatureGates, (c, v) => c with { FeatureGates = FeatureGateNames.SwitchedOn([v]) != default ? v : null })
            { Syntax = SettingSyntax.List, Restarts = ["apiserver", "controller-manager"] },
        new("etcdQuota", Scope.Cluster, "Size at which etcd rejects writes",
            c => c.Role == MachineRole.Worker ? null : c.EtcdQuota, (c, v) => c with { EtcdQuota = v })
            { Syntax = SettingSyntax.Amount("a size of at least 16Mi", IsQuota), Restarts = ["etcd", "apiserver"] },
        new("replaceAfter", Scope.Cluster, "How long an etcd member may be down before a joining or standby server replaces it",
            c => c.HoldsStore ? c.ReplaceAfter : null, (c, v) => c with { ReplaceAfter = v })
            { Syntax = SettingSyntax.Duration with { Expected = "a duration of at least 10s", Accepts = t => DurationOf(t).TotalSeconds >= 10, JsonType = null } },
        new("etcdServers", Scope.Cluster, "Client URLs of an external etcd, comma-separated",
            c => c.ExternalEtcd.Servers, (c, v) => c with { ExternalEtcd = c.ExternalEtcd with { Servers = v } })
            { Syntax = SettingSyntax.Urls, Restarts = ["apiserver"] },
        new("etcdCAFile", Scope.Cluster, "CA file for the external etcd; this and the next two files must have the same path on every server",
            c => c.ExternalEtcd.CaFile, (c, v) => c with { ExternalEtcd = c.ExternalEtcd with { CaFile = v } })
            { Syntax = SettingSyntax.AbsolutePath, Restarts = ["apiserver"] },
        new("etcdCertFile", Scope.Cluster, "Client certificate for the external etcd",
            c => c.ExternalEtcd.CertFile, (c, v) => c with { ExternalEtcd = c.ExternalEtcd with { CertFile = v } })
            { Syntax = SettingSyntax.AbsolutePath, Restarts = ["apiserver"] },
        new("etcdKeyFile", Scope.Cluster, "Private key for etcdCertFile", c => c.ExternalEtcd.KeyFile, (c, v) => c with { ExternalEtcd = c.ExternalEtcd with { KeyFile = v } })
            { Syntax = SettingSyntax.AbsolutePath, Restarts = ["apiserver"] },
        new("snapshotInterval", Scope.Cluster, "Interval between backups of etcd and volumes; 0 disables them",
            c => c.IsServer ? c.SnapshotInterval : null, (c, v) => c with { SnapshotInterval = v }) { Syntax = SettingSyntax.Duration },
        new("snapshotKeep", Scope.Cluster, "Number of backups to keep. From 28 on, a snapshotTarget also keeps older ones by age",
            c => c.IsServer ? c.SnapshotKeep : null, (c, v) => c with { SnapshotKeep = v }) { Syntax = SettingSyntax.Number(1) },
        new("snapshotKeepFor", Scope.Cluster, "Maximum age of a backup, such as 720h or 30d; 0 for no limit",
            c => c.IsServer ? c.SnapshotKeepFor : null, (c, v) => c with { SnapshotKeepFor = v }) { Syntax = SettingSyntax.Duration },
        new("snapshotTarget", Scope.Cluster, "Where snapshots are stored: a directory or s3://BUCKET/PREFIX; DATA-DIR/snapshots by default",
            c => c.SnapshotTarget, (c, v) => c with { SnapshotTarget = v }) { Syntax = new("an absolute path or s3://BUCKET", IsTarget) { Pattern = $"(/|{S3Scheme}).*" } },
        new("backupDownloadPercent", Scope.Cluster, "How much the schedule may download from a bucket in 30 days, in percent of the stored size; 100 by default",
            c => c.BackupDownloadPercent?.ToString(CultureInfo.InvariantCulture), (c, v) => c with { BackupDownloadPercent = int.Parse(v, CultureInfo.InvariantCulture) })
            { Syntax = SettingSyntax.Number(0) },
        new("trashRetention", Scope.Cluster, "How long 'trireme undelete' can bring back deleted objects and volumes; 24h by default, 0 turns the trash off",
            c => c.TrashRetention, (c, v) => c with { TrashRetention = v }) { Syntax = SettingSyntax.Duration, Restarts = ["apiserver"] },
        new("podSecurity", Scope.Cluster, "Pod Security levels of namespaces without the labels, except kube-system, such as enforce=baseline,warn=restricted",
            c => c.PodSecurity, (c, v) => c with { PodSecurity = PodSecurityDefaults.Parse(v).ToString() })
            { Syntax = SettingSyntax.List with { Pattern = PodSecurityDefaults.EntryPattern }, Restarts = ["apiserver"] },
        .. AcmeSettings(),
        .. ProxySettings(),
        .. NotificationSettings(),
        .. RebootSettings(),

        new("formerAddress", Scope.State, "", c => c.FormerAddress?.ToString(), (c, v) => c with { FormerAddress = IPAddress.Parse(v) }),
        new("etcdMember", Scope.State, "", c => c.EtcdMember, (c, v) => c with { EtcdMember = v }),
        new("etcdInitialCluster", Scope.State, "", c => c.EtcdInitialCluster, (c, v) => c with { EtcdInitialCluster = v }),
        new("etcdJoinsExisting", Scope.State, "", c => TextOf(c.EtcdJoinsExisting), (c, v) => c with { EtcdJoinsExisting = IsTrue(v) }),
        new("standsBy", Scope.State, "", c => c.StandsBy ? "true" : null, (c, v) => c with { StandsBy = IsTrue(v) }),
        new("addedServiceCIDRs", Scope.State, "", c => c.AddedServiceCidrs, (c, v) => c with { AddedServiceCidrs = v }),
        new("createdCluster", Scope.State, "", c => TextOf(c.CreatedCluster), (c, v) => c with { CreatedCluster = IsTrue(v) }),
    ];

    /// <summary>Whose word a setting is.</summary>
    private enum Scope
    {
        /// <summary>The user's, for one machine.</summary>
        Machine,

        /// <summary>The user's, for all machines: a joining one takes it from the cluster.</summary>
        Cluster,

        /// <summary>What the machine has noted of itself; never taken to another.</summary>
        State,
    }

    private static string TextOf(bool value) => value ? "true" : "false";

    private static bool IsTrue(string text) => SettingSyntax.Boolean.Checked(text) == "true";

    // etcd takes no less than what its own tables and one large request need.
    private static bool IsQuota(string text) => Quantity.TryParse(text, out var bytes) && bytes >= 16 << 20;

    private static bool IsTarget(string text) => text.StartsWith('/') || text.StartsWith(S3Scheme, StringComparison.Ordinal);

    /// <summary>A value of the file.</summary>
    /// <param name="Key">Its name there.</param>
    /// <param name="Scope">Whose word it is.</param>
    /// <param name="Meaning">For people who write the file.</param>
    /// <param name="Get">Its text; null or empty leaves it out.</param>
    /// <param name="Set">The configuration with the value of a file; refuses one that its syntax cannot judge with a <see cref="FormatException"/>.</param>
    private sealed record Setting(string Key, Scope Scope, string Meaning, Func<MachineConfig, string?> Get, Func<MachineConfig, string, MachineConfig> Set)
    {
        /// <summary>Whether there is no machine without it.</summary>
        public bool IsRequired { get; init; }

        public SettingSyntax Syntax { get; init; } = SettingSyntax.Text;

        /// <summary>The flag of the setup commands that sets it, and what its help calls the value; null if there is none.</summary>
        public string? Flag { get; init; }

        /// <summary>Whether this machine setting can be set as KEY@MACHINE although it has no cluster-wide default.</summary>
        public bool IsSetRemotely { get; init; }

        /// <summary>Whether the value is kept out of output, error messages and ConfigMaps.</summary>
        public bool IsSecret { get; init; }

        /// <summary>Whether only servers receive the cluster's value.</summary>
        public bool ServersOnly { get; init; }

        /// <summary>Whether this machine setting can have a cluster-wide default.</summary>
        public bool IsShared { get; init; }

        /// <summary>The components that read it only at startup.</summary>
        public string[] Restarts { get; init; } = [];

        /// <summary>Why it cannot be changed on a running cluster; null if it can.</summary>
        public string? FixedBecause { get; init; }
    }
}
