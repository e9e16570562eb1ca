using Trireme.Api;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Images;
using Trireme.Cluster.Members;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Registries;
using Trireme.Cluster.Supervision.Processes;
using Trireme.Cluster.VirtualIp;
using Trireme.Component.Resources;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision;

/// <summary>The components of a machine and their command lines, all derived from <c>config.yaml</c> and what is known of the other machines.</summary>
public sealed class MachineComponents(MachineDirectory directory, MachineConfig config, KnownEndpoints known, Programs programs)
{
    public const string Containerd = "containerd";
    public const string Etcd = "etcd";
    public const string ApiServer = "apiserver";
    public const string ControllerManager = "controller-manager";
    public const string Scheduler = "scheduler";
    public const string Kubelet = "kubelet";
    public const string Proxy = "proxy";
    public const string Keepalived = "keepalived";
    public const string Bird = "bird";
    public const string Ingress = "ingress";

    /// <summary>Stands for the proxy's <c>--node-local-dns</c>: during an upgrade or a rollback it may be of a version that would refuse the flag.</summary>
    public const string NodeLocalDnsVariable = "TRIREME_NODE_LOCAL_DNS";

    /// <summary>The cluster domain, by which the ingress recognizes Services in <c>auth-url</c>.</summary>
    public const string IngressDomainVariable = "TRIREME_INGRESS_DOMAIN";

    /// <summary>The virtual IP, which <c>auth-url</c> may not reach.</summary>
    public const string IngressVirtualIPVariable = "TRIREME_INGRESS_VIRTUAL_IP";

    /// <summary>The ACME account of the ingress, a line each: email, server, DNS provider, flags and environment file.</summary>
    public const string IngressAcmeVariable = "TRIREME_INGRESS_ACME";

    /// <summary>Stands for the proxy's <c>--overlay</c>, for the same reason.</summary>
    public const string OverlayVariable = "TRIREME_OVERLAY";

    /// <summary>Stands for the proxy's <c>--reconcile-network</c>, for the same reason.</summary>
    public const string ReconcileNetworkVariable = "TRIREME_RECONCILE_NETWORK";

    /// <summary>Stands for the proxy's <c>--conntrack-max</c>, for the same reason.</summary>
    public const string ConntrackMaxVariable = "TRIREME_CONNTRACK_MAX";

    /// <summary>Stands for the proxy's <c>--cni-bin-dir</c>, for the same reason.</summary>
    public const string CniBinVariable = "TRIREME_CNI_BIN_DIR";

    /// <summary>Stands for the proxy's <c>--node-kubeconfig</c>, for the same reason.</summary>
    public const string NodeKubeconfigVariable = "TRIREME_NODE_KUBECONFIG";

    /// <summary>Stands for <c>--secrets-key-file</c> of kubelet and ingress, for the same reason.</summary>
    public const string SecretsKeyVariable = "TRIREME_SECRETS_KEY_FILE";

    /// <summary>Stands for the kubelet's <c>--service-account-key-file</c>, for the same reason.</summary>
    public const string TokenKeysVariable = "TRIREME_SERVICE_ACCOUNT_KEY_FILE";

    /// <summary>Tells the kubelet that this supervisor grants fencing permits, and where.</summary>
    public const string FencingDirectoryVariable = "TRIREME_FENCING_DIR";

    /// <summary>Stands for the kubelet's <c>--kube-reserved</c>, for the same reason.</summary>
    public const string ReservedVariable = "TRIREME_KUBE_RESERVED";

    /// <summary>Stands for the kubelet's <c>--sandbox-image</c>, for the same reason.</summary>
    public const string SandboxImageVariable = "TRIREME_SANDBOX_IMAGE";

    /// <summary>Tells the kubelet where the components' logs are, for log queries.</summary>
    public const string LogDirectoryVariable = "TRIREME_COMPONENT_LOG_DIR";

    /// <summary>Stands for the kubelet's <c>--image-mirror-data-dir</c>, for the same reason.</summary>
    public const string ImageMirrorVariable = "TRIREME_IMAGE_MIRROR_DATA_DIR";

    /// <summary>Passes the setting <c>externalAddress</c> to the kubelet.</summary>
    public const string ExternalAddressVariable = "TRIREME_EXTERNAL_ADDRESS";

    /// <summary>Passes the setting <c>disable</c> to the proxy and the controller manager.</summary>
    public const string DisableVariable = "TRIREME_DISABLE";

    /// <summary>Tells the kubelet into which data directory the <see cref="StandardPaths"/> lead.</summary>
    public const string StandardPathsVariable = "TRIREME_STANDARD_PATHS_DATA_DIR";

    // containerd reads its configuration only at startup. Raise this variable's value when an upgrade must restart it.
    private const string ConfigRevisionVariable = "TRIREME_CONFIG_REVISION";

    // The starts of many pods at once can take all processors of a machine. The others must not take it for dead meanwhile.
    internal const int Urgent = -10;
    private const int Important = -5;

    private static readonly MachineResources s_capacity = MachineResources.Capacity();

    /// <summary>All names, in the order in which they are started; they are stopped in the reverse one.</summary>
    public static IReadOnlyList<string> Order { get; } = [Containerd, Etcd, ApiServer, ControllerManager, Scheduler, Kubelet, Proxy, Keepalived, Bird, Ingress];

    /// <summary>Names of those that a machine of this configuration runs in the end.</summary>
    public static IReadOnlyList<string> Of(MachineConfig config) => [.. Order.Where(name => name switch
    {
        Etcd => config.HoldsStore,
        ApiServer or ControllerManager or Scheduler => config.IsServer,
        Keepalived => config.SpeaksVrrp,
        Bird or Ingress => false, // never written down, where an earlier version would stumble over it
        _ => config.IsNode,
    })];

    /// <summary>Names of those that are to run by now. BIRD comes with the proxy and the ingress with the scheduler, and each comes and goes with its setting.</summary>
    public static IReadOnlyList<string> Due(MachineConfig config) => [.. Order.Where(name => name switch
    {
        Bird => config.SpeaksBgp && config.Components.Contains(Proxy),
        Ingress => config.Runs(BuiltIn.Ingress) && config.Components.Contains(Scheduler),
        _ => config.Components.Contains(name),
    })];

    /// <summary>The specification of a component.</summary>
    /// <exception cref="ArgumentException">There is no such component.</exception>
    public ComponentSpec Spec(string name) => name switch
    {
        // Workloads hang on the shims, not on the daemon: it may come and go.
        Containerd => new ComponentSpec(name, programs.Containerd, ["--config", directory.ContainerdConfig])
        {
            OomScoreAdjust = -999,

            // It finds its shims there, and they find runc.
            Environment = new Dictionary<string, string>(ProxyVariables(name)) { ["PATH"] = programs.SearchPath, [ConfigRevisionVariable] = "3" },
            RevisionVariable = ConfigRevisionVariable,
        },
        Etcd => EtcdSpec(),
        ApiServer => Own(name, ApiServerArguments(), -990) with { Nice = Important },
        ControllerManager => Own(name, ControllerManagerArguments(), -900),
        Scheduler => Own(name, ["--kubeconfig", directory.SchedulerKubeconfig, "--leader-elect"], -900),
        Kubelet => Own(name, KubeletArguments(), -999),
        Proxy => Own(
            name,
            [
                "--kubeconfig", directory.ProxyKubeconfig, "--hostname-override", config.Name, "--cluster-cidr", config.PodCidr,
                "--service-cluster-ip-range", config.ServiceCidr, "--cni-conf-dir", directory.CniConfig, "--cni-state-dir", directory.CniState,
                "--state-dir", Path.Combine(directory.Root, "proxy"),
                .. config.Runs(BuiltIn.ServiceProxy) ? [] : (string[])["--healthz-port", $"{config.ProxyHealthPort}"],
                .. config.AnswersBalancers ? (string[])["--balancer-healthz-address", config.AdvertiseAddress.ToString()] : [],
                .. config.VirtualIP is { } address ? (string[])["--virtual-ip", address.ToString()] : [],
            ],
            -999) with { Nice = Important },
        Ingress => Own(
            name,
            [
                "--kubeconfig", directory.IngressKubeconfig, "--hostname-override", config.Name, "--node-ip", config.AdvertiseAddress.ToString(),
                "--state-dir", Path.Combine(directory.Root, "ingress"), .. config.LogsIngressRequests ? (string[])["--access-log"] : [],
            ],
            -500), // strangers decide how much memory it takes: it goes before the control plane does
        Keepalived => new ComponentSpec(name, programs.Keepalived, new KeepalivedConfig(directory, config).Arguments)
        {
            OomScoreAdjust = -999,
            Nice = Urgent,
            RemovedBeforeStart = new KeepalivedConfig(directory, config).StaleFiles,
        },
        Bird => new ComponentSpec(name, programs.Bird, new BirdConfig(directory, config).Arguments) { OomScoreAdjust = -999, Nice = Urgent },
        _ => throw new ArgumentException($"Unknown component {name}"),
    };

    private Dictionary<string, string> ProxyVariables(string name) =>
        MachineConfig.ProxyUsers.Contains(name) ? config.OutboundProxy().Variables() : [];

    private string Pki(string name) => Path.Combine(directory.Pki, name);

    private ComponentSpec Own(string name, IReadOnlyList<string> arguments, int oomScoreAdjust)
    {
        var program = name is Kubelet or Proxy && programs.TriremeOfNode is { } other ? other : programs.Trireme;
        var extra = config.ExtraArgumentsOf(name);
        if (!program.SequenceEqual(programs.Trireme))
        {
            extra = ExtraArguments.KnownTo(program[0], name, extra);
        }

        var reserved = CephComponents.AddReservation(config.Reserved(s_capacity), s_capacity, directory);
        return new(name, program[0], [.. program.Skip(1), name, .. ExtraArguments.Merge(arguments, extra)])
        {
            OomScoreAdjust = oomScoreAdjust,
            FollowsUpgrade = true,

            // An API server takes two seconds to be left by its clients, and gives requests ten more.
            StopTimeout = TimeSpan.FromSeconds(15),

            Environment = new Dictionary<string, string>(ProxyVariables(name))
            {
                // Settings come by flags; watching for settings files that never change costs a descriptor per directory.
                ["DOTNET_HOSTBUILDER__RELOADCONFIGONCHANGE"] = "false",
                [NodeLocalDnsVariable] = config.RunsNodeLocalDns ? config.ClusterDomain : "",
                [DisableVariable] = BuiltInNames.Format(config.Disabled),
                [StandardPathsVariable] = directory.Root,
                [IngressDomainVariable] = name == Ingress ? config.ClusterDomain : "",
                [IngressVirtualIPVariable] = name == Ingress ? $"{config.VirtualIP}" : "",
                [IngressAcmeVariable] = name == Ingress && config.AcmeEmail is { } email
                    ? string.Join('\n', email, config.AcmeServer ?? MachineConfig.LetsEncrypt, config.AcmeDns, config.AcmeArgs, Path.Combine(directory.Root, MachineConfig.AcmeEnvironmentFile))
                    : "",
                [ExternalAddressVariable] = name == Kubelet ? $"{config.ExternalAddress}" : "",
                [OverlayVariable] = config.Overlay,
                [ReconcileNetworkVariable] = config.ReconcileNetwork ? "true" : "false",
                [ConntrackMaxVariable] = $"{config.ConntrackMax}",
                [CniBinVariable] = name == Proxy ? new EngineChoice(config.Engines, EngineFolder.Of(config)).CniPlugins ?? "" : "",
                [NodeKubeconfigVariable] = config.IsServer ? directory.KubeletKubeconfig : "",
                [SecretsKeyVariable] = config.KeepsPodSecrets ? Pki(name == Ingress ? PkiDirectory.IngressSecretsKey : PkiDirectory.PodSecretsKey) : "",
                [LogDirectoryVariable] = directory.Logs,
                [FencingDirectoryVariable] = directory.Run,
                [KnownMonitors.DirectoryVariable] = directory.Root,
                [LoopWatch.FileVariable] = directory.StuckLoopFileOf(name),
                [PauseMarker.PathVariable] = PauseMarker.PathIn(directory),
                [ImageMirrorVariable] = name == Kubelet && config.ImageMirror ? directory.Root : "",
                [RegistryFiles.CredentialsVariable] = RegistryFiles.CredentialsPath(directory),
                [RegistryFiles.ProvidersVariable] = Path.Combine(directory.Root, RegistryFiles.ProvidersFile),
                [TokenKeysVariable] = Pki(TokenKeyPair.PublicFile),
                [ReservedVariable] = $"cpu={reserved.MilliCpu}m,memory={reserved.MemoryBytes},pid={reserved.Pids}",
                [SandboxImageVariable] = TriremeImages.PauseReference,
            },
        };
    }

    private ComponentSpec EtcdSpec()
    {
        var address = config.AdvertiseAddress.ToString();
        var timing = known.StoreTiming ?? StoreTiming.Least;
        var host = address.Contains(':', StringComparison.Ordinal) ? $"[{address}]" : address;
        List<string> arguments =
        [
            "--name", config.EtcdMember,
            "--data-dir", directory.Etcd,
            "--listen-client-urls", $"https://127.0.0.1:{Ports.EtcdClient},https://{host}:{Ports.EtcdClient}",
            "--advertise-client-urls", $"https://{host}:{Ports.EtcdClient}",
            "--listen-peer-urls", $"https://{host}:{Ports.EtcdPeer}",
            "--initial-advertise-peer-urls", $"https://{host}:{Ports.EtcdPeer}",
            "--listen-metrics-urls", $"http://127.0.0.1:{Ports.EtcdMetrics}",
            "--initial-cluster", config.EtcdInitialCluster,
            "--initial-cluster-state", config.EtcdJoinsExisting ? "existing" : "new",
            "--cert-file", Pki("etcd/server.crt"), "--key-file", Pki("etcd/server.key"),
            "--trusted-ca-file", Pki("etcd/ca.crt"), "--client-cert-auth",
            "--peer-cert-file", Pki("etcd/peer.crt"), "--peer-key-file", Pki("etcd/peer.key"),
            "--peer-trusted-ca-file", Pki("etcd/ca.crt"), "--peer-client-cert-auth",
            "--heartbeat-interval", $"{timing.HeartbeatMilliseconds}", "--election-timeout", $"{timing.ElectionMilliseconds}", "--pre-vote",

            // The API server compacts, so that it knows what history is left.
            "--auto-compaction-retention", "0",
            "--quota-backend-bytes", StoreRoom.HardLimit(config.EtcdQuotaBytes).ToString(System.Globalization.CultureInfo.InvariantCulture),

            // etcd keeps this many writes in memory, and 5,000 more for a member that lags. Each can be a large object.
            "--snapshot-count", "2500",

            // The log makes a write durable. The database file can take several at once, and the limit keeps a busy member's batches small.
            "--backend-batch-interval", "5s", "--backend-batch-limit", "500",
            "--logger", "zap", "--log-level", "warn",
        ];
        arguments.AddRange(programs.EtcdVersion switch
        {
            // A member with data unlike the others' must not start; watches report progress often enough to serve consistent reads.
            { Major: 3, Minor: <= 5 } => ["--experimental-initial-corrupt-check", "--experimental-watch-progress-notify-interval", "5s"],
            _ => ["--feature-gates", "InitialCorruptCheck=true", "--watch-progress-notify-interval", "5s"],
        });
        return new ComponentSpec(Etcd, programs.Etcd, ExtraArguments.Merge(arguments, config.ExtraArgumentsOf(Etcd)))
        {
            OomScoreAdjust = -999,
            Nice = Urgent,
            Obstacle = () => MemberData.WhyNotStart(directory),
        };
    }

    private IReadOnlyList<string> StoreArguments()
    {
        if (config.ExternalEtcd is { Servers: { } servers, Options.Tls: var tls })
        {
            return ["--etcd-servers", servers, .. tls is null ? [] : (string[])["--etcd-cafile", tls.CaFile, "--etcd-certfile", tls.CertFile, "--etcd-keyfile", tls.KeyFile]];
        }

        // The own member first: it is the nearest, and while it lives nothing crosses the network.
        var own = $"https://127.0.0.1:{Ports.EtcdClient}";
        var others = known.EtcdServers.Where(e => new Uri(e).IdnHost != config.AdvertiseAddress.ToString());
        return
        [
            "--etcd-servers", string.Join(',', others.Prepend(own)), "--etcd-follow-members",
            "--etcd-max-bytes", $"{StoreRoom.Usable(config.EtcdQuotaBytes)}",
            "--etcd-cafile", Pki("etcd/ca.crt"),
            "--etcd-certfile", Pki("apiserver-etcd-client.crt"),
            "--etcd-keyfile", Pki("apiserver-etcd-client.key"),
        ];
    }

    private IReadOnlyList<string> ApiServerArguments() =>
    [
        .. StoreArguments(),
        "--encryption-key-file", Pki(PkiDirectory.EncryptionKey),
        "--encryption-provider-config", directory.EncryptionConfig,
        "--advertise-address", config.AdvertiseAddress.ToString(),
        "--bind-address", config.AdvertiseAddress.ToString(),
        "--bind-address", "127.0.0.1",
        "--secure-port", Ports.ApiServer.ToString(System.Globalization.CultureInfo.InvariantCulture),
        "--tls-cert-file", Pki("apiserver.crt"),
        "--tls-private-key-file", Pki("apiserver.key"),
        "--client-ca-file", Pki("ca.crt"),
        "--kubelet-client-certificate", Pki("apiserver-kubelet-client.crt"),
        "--kubelet-client-key", Pki("apiserver-kubelet-client.key"),
        "--kubelet-certificate-authority", Pki("ca.crt"),
        "--service-account-key-file", Pki(TokenKeyPair.PublicFile),
        "--service-account-signing-key-file", Pki(TokenKeyPair.PrivateFileName),
        "--service-account-issuer", $"https://kubernetes.default.svc.{config.ClusterDomain}",
        "--service-cluster-ip-range", config.ServiceCidr,
        "--namespace-max-bytes", (config.EtcdQuotaBytes / 8).ToString(System.Globalization.CultureInfo.InvariantCulture),
        .. config.TrashRetention is { } retention ? ["--trash-retention", retention] : Array.Empty<string>(),
        .. config.PodSecurity is { Length: > 0 } levels ? ["--pod-security-defaults", levels] : Array.Empty<string>(),
        .. config.RuntimeConfig is { } beta ? ["--runtime-config", beta] : Array.Empty<string>(),
        .. config.FeatureGates is { } gates ? ["--feature-gates", gates] : Array.Empty<string>(),
        "--proxy-client-cert-file", Pki(ServerCertificates.FrontProxyClient + ".crt"),
        "--proxy-client-key-file", Pki(ServerCertificates.FrontProxyClient + ".key"),
        "--requestheader-client-ca-file", Pki("front-proxy-ca.crt"),
        "--requestheader-allowed-names", ServerCertificates.FrontProxyClient,
        "--requestheader-username-headers", "X-Remote-User",
        "--requestheader-group-headers", "X-Remote-Group",
        "--requestheader-extra-headers-prefix", "X-Remote-Extra-",

        "--authentication-config", directory.AuthenticationConfig,
        "--authentication-token-webhook-config-file", directory.TokenWebhook, "--authentication-token-webhook-version", "v1",
        "--authorization-config", directory.AuthorizationConfig,
        "--tracing-config-file", directory.TracingConfig,
        "--audit-webhook-config-file", directory.AuditWebhook,
        "--audit-policy-file", directory.AuditPolicy,
        "--audit-log-path", Path.Combine(directory.Logs, "audit.log"), "--audit-log-maxsize", "32", "--audit-log-maxbackup", "4",

        // A busy client connects anew after a thousand requests or so, and so finds a server that has come back.
        "--goaway-chance", "0.001",

        // Twice the balancers' probe interval: they have seen that this server goes before it does.
        "--shutdown-delay-duration", "1s",
    ];

    private IReadOnlyList<string> ControllerManagerArguments() =>
    [
        "--kubeconfig", directory.ControllerManagerKubeconfig,
        "--leader-elect",
        "--cluster-cidr", config.PodCidr,
        "--service-cluster-ip-range", config.ServiceCidr,
        "--allocate-node-cidrs",
        .. config.VirtualIP is { } address ? (string[])["--virtual-ip", address.ToString()] : [],
        .. config.FeatureGates is { } gates ? (string[])["--feature-gates", gates] : [],
        "--root-ca-file", Pki("ca.crt"),
        "--cluster-signing-cert-file", Pki("ca.crt"),
        "--cluster-signing-key-file", Pki("ca.key"),
        "--api-server-cert-file", Pki(ServerCertificates.ApiServer + ".crt"),
    ];

    private List<string> KubeletArguments()
    {
        List<string> arguments =
        [
            "--kubeconfig", directory.KubeletKubeconfig,
            "--hostname-override", config.Name,
            "--node-ip", config.NodeIPs,
            "--container-runtime-endpoint", "unix://" + directory.ContainerdSocket,
            "--root-dir", directory.Kubelet,
            "--log-dir", directory.PodLogs,
            "--container-log-dir", directory.ContainerLogs,
            "--scratch-files", Path.Combine(directory.SnapshotWork, "*"),
            "--scratch-files", Path.Combine(directory.Etcd, "member", "snap", "db.tmp.*"), // of a defragmentation
            "--pod-manifest-path", directory.Manifests,
            "--cluster-dns", config.RunsNodeLocalDns ? $"{ClusterDefaults.NodeLocalDnsFor(config.ServiceRanges.First)},{config.ClusterDns}" : config.ClusterDns.ToString(),
            "--cluster-domain", config.ClusterDomain,
            "--seccomp-default",
            "--pod-max-pids", $"{config.PodPidLimit(s_capacity)}",

            // A small cluster cannot spare a node for Kubernetes' five minutes after the cause has been evicted.
            "--eviction-pressure-transition-period", "30s",
            "--client-ca-file", Pki("ca.crt"),
            "--tls-cert-file", Pki(ServerCertificates.Kubelet + ".crt"),
            "--tls-private-key-file", Pki(ServerCertificates.Kubelet + ".key"),
        ];
        if (config.AdvertiseAddress.AddressFamily == System.Net.Sockets.AddressFamily.InterNetworkV6)
        {
            arguments.AddRange(["--address", "::"]);
        }

        if (config.MaxPods is { } maxPods)
        {
            arguments.AddRange(["--max-pods", maxPods]);
        }

        if ((config.EvictionMemory ?? config.EvictionDisk) is not null)
        {
            // The flag replaces all of the kubelet's defaults.
            arguments.AddRange([
                "--eviction-hard",
                $"memory.available<{config.EvictionMemory ?? "100Mi"},nodefs.available<{config.EvictionDisk ?? MachineConfig.DefaultEvictionDisk},"
                    + $"imagefs.available<{config.EvictionDisk ?? "15%"},nodefs.inodesFree<5%,imagefs.inodesFree<5%,pid.available<100",
            ]);
        }

        if (config.Zone is { } zone)
        {
            arguments.AddRange(["--node-labels", $"{WellKnownLabels.Zone}={zone}"]);
        }

        if (config is { IsServer: true, Schedulable: false })
        {
            arguments.AddRange(["--register-with-taints", $"{WellKnownLabels.ControlPlane}=:NoSchedule"]);
        }

        return arguments;
    }
}
