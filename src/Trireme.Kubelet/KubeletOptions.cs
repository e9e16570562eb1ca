using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Resources;

namespace Trireme.Kubelet;

/// <summary>How a kubelet runs; names and defaults follow the flags of upstream's kubelet.</summary>
public sealed record KubeletOptions
{
    /// <summary>Name under which the node is registered.</summary>
    public required string NodeName { get; init; }

    /// <summary>InternalIP of the node; null takes the address of the interface that has the default route.</summary>
    public string? NodeIP { get; init; }

    /// <summary>Its InternalIP of the other family; <c>::</c> or <c>0.0.0.0</c> for the one that the interface of the first has, null for none.</summary>
    public System.Net.IPAddress? SecondNodeIP { get; init; }

    /// <summary>The address at which outside clients reach the node; null for none.</summary>
    public string? ExternalIP { get; init; }

    /// <summary>Labels put on the node when it registers, and again at each start.</summary>
    public IReadOnlyDictionary<string, string> NodeLabels { get; init; } = new Dictionary<string, string>();

    /// <summary>Taints of a node that registers for the first time.</summary>
    public IReadOnlyList<Taint> RegisterWithTaints { get; init; } = [];

    /// <summary>Socket of the container runtime.</summary>
    public string ContainerRuntimeEndpoint { get; init; } = "unix:///run/containerd/containerd.sock";

    /// <summary>Where volumes, checkpoints and the serving certificate live.</summary>
    public string RootDirectory { get; init; } = KubeletPaths.UsualRoot;

    /// <summary>Says where the standard paths of the container runtime are on this machine.</summary>
    public Func<string, string>? TranslateHostPath { get; init; }

    /// <summary>Directory (or file) of static pods; null for none.</summary>
    public string? PodManifestPath { get; init; }

    /// <summary>Name servers of pods with dnsPolicy ClusterFirst.</summary>
    public IReadOnlyList<string> ClusterDns { get; init; } = [];

    public string ClusterDomain { get; init; } = ClusterDefaults.Domain;

    /// <summary>The machine's resolver configuration, for pods with dnsPolicy Default; null to choose the file for each new pod.</summary>
    public string? ResolvConf { get; init; }

    /// <summary>Serving certificate; without one a self-signed certificate is made under the root directory.</summary>
    public string? TlsCertFile { get; init; }

    public string? TlsPrivateKeyFile { get; init; }

    /// <summary>CA of the clients that may talk to the kubelet; without one no client is let in.</summary>
    public string? ClientCaFile { get; init; }

    /// <summary>Key by which the Secrets and tokens of pods are kept on the disk, so that pods start after a power cut without an API; made when missing. Null keeps them in memory.</summary>
    public string? SecretsKeyFile { get; init; }

    /// <summary>Public keys of the cluster's tokens (PEM), the one that signs first; need not be there. Tokens of pods that another has signed are renewed.</summary>
    public string? ServiceAccountKeyFile { get; init; }

    /// <summary>What is kept from pods, for the control plane and the operating system.</summary>
    public MachineResources KubeReserved { get; init; }

    /// <summary>A pause image that cannot be pulled: the node is not ready until the runtime has it.</summary>
    public string? SandboxImage { get; init; }

    /// <summary>Where the supervisor grants fencing permits. Without it, self-fenced pods do not start.</summary>
    public string? FencingDirectory { get; init; }

    /// <summary>The addresses of Ceph's monitors. A node that loses most of them stops its pods on replicated volumes.</summary>
    public Func<IReadOnlyList<System.Net.IPAddress>> CephMonitors { get; init; } = () => [];

    /// <summary>While it holds, failed volumes are only reported.</summary>
    public Func<bool> IsAutomationPaused { get; init; } = () => false;

    /// <summary>Returns an order for as long as the node's pods have to stay stopped.</summary>
    public Func<Shutdown.PodStopOrder?> FindStopOrder { get; init; } = () => null;

    public int MaxPods { get; init; } = 110;

    /// <summary>Directory of container logs.</summary>
    public string PodLogDirectory { get; init; } = "/var/log/pods";

    /// <summary>Directory of links to them, under names that tell pod, namespace and container.</summary>
    public string ContainerLogDirectory { get; init; } = "/var/log/containers";

    /// <summary>Patterns of short-lived files, for which no pod is evicted and no data is deleted.</summary>
    public IReadOnlyList<string> ScratchFiles { get; init; } = [];

    /// <summary>Whether <c>/logs/</c> serves /var/log and log queries.</summary>
    public bool ServesNodeLogs { get; init; } = true;

    /// <summary>Where log queries find the logs of Trireme's components; null for none.</summary>
    public string? ComponentLogDirectory { get; init; }

    /// <summary>Cgroup under which <c>kubepods</c> is made; empty for the root.</summary>
    public string CgroupRoot { get; init; } = "";

    /// <summary>Address of the HTTPS server.</summary>
    public string Address { get; init; } = "0.0.0.0";

    public int Port { get; init; } = Ports.Kubelet;

    /// <summary>Port of plain <c>/healthz</c> on 127.0.0.1; 0 for none.</summary>
    public int HealthzPort { get; init; } = Ports.KubeletHealthz;

    /// <summary>How often the node's Lease is renewed.</summary>
    public TimeSpan NodeLeaseRenewInterval { get; init; } = TimeSpan.FromSeconds(4);

    /// <summary>leaseDurationSeconds of the node's Lease: after this without renewal the node counts as gone.</summary>
    public TimeSpan NodeLeaseDuration { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>How often the node's status is computed; it is sent when it changed.</summary>
    public TimeSpan NodeStatusUpdateFrequency { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>How often an unchanged node status is sent all the same.</summary>
    public TimeSpan NodeStatusReportFrequency { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>How often the runtime is asked for its pods where it has no events.</summary>
    public TimeSpan PlegRelistPeriod { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Longest time between two looks at an unchanged pod; volumes are refreshed then.</summary>
    public TimeSpan SyncFrequency { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>How images are shared with other nodes; null turns that off.</summary>
    public ImageMirrorOptions? ImageMirror { get; init; }

    /// <summary>Registry logins for all pods, read at every pull. The file need not exist.</summary>
    public string? RegistryCredentialsFile { get; init; }

    /// <summary>A <c>CredentialProviderConfig</c>, read at every pull. The file need not exist.</summary>
    public string? CredentialProviderConfigFile { get; init; }

    /// <summary>Holds the providers' programs; null for <c>credential-providers</c> beside that file.</summary>
    public string? CredentialProviderDirectory { get; init; }

    /// <summary>Pulls at the same time; those that take longer than a minute do not count.</summary>
    public int MaxParallelImagePulls { get; init; } = 4;

    /// <summary>Kernel settings that pods may have beyond the safe ones: names, or beginnings followed by <c>*</c>.</summary>
    public IReadOnlyList<string> AllowedUnsafeSysctls { get; init; } = [];

    /// <summary>Processes and threads that a pod may have at a time, so that none takes them all; 0 for any number.</summary>
    public int PodMaxPids { get; init; }

    /// <summary>Whether containers that name no seccomp profile get the runtime's rather than none.</summary>
    public bool SeccompDefault { get; init; }

    /// <summary>Size at which a container's log is rotated.</summary>
    public long ContainerLogMaxSize { get; init; } = 10 * 1024 * 1024;

    /// <summary>Log files kept per container, the one being written included.</summary>
    public int ContainerLogMaxFiles { get; init; } = 5;

    /// <summary>Below which rest of memory, disk and process numbers pods are ended.</summary>
    public IReadOnlyList<EvictionThreshold> EvictionThresholds { get; init; } = EvictionThreshold.Defaults;

    /// <summary>Longest time that a pod gets to end when a soft threshold is passed.</summary>
    public TimeSpan EvictionMaxPodGracePeriod { get; init; }

    /// <summary>How long the node says that it is short of something after it no longer is, so that pods do not bounce.</summary>
    public TimeSpan EvictionPressureTransitionPeriod { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>How long pods have to end when the machine goes down, one kind after the other; none when nothing is done then.</summary>
    public IReadOnlyList<ShutdownGrace> ShutdownGracePeriods { get; init; } = ShutdownGrace.Of(ShutdownGrace.DefaultTotal, ShutdownGrace.DefaultTotal / 3);

    /// <summary>Where the CNI plugin host-local keeps the addresses of this runtime's pods; null if unknown.</summary>
    public string? AddressLeaseDirectory { get; init; }

    /// <summary>Message bus on which the machine's logind tells that it goes down.</summary>
    public string SystemBus { get; init; } = "unix:path=/run/dbus/system_bus_socket";

    /// <summary>Directory of logind's configuration that is gone after a restart of the machine: by default it waits for nobody longer than five seconds.</summary>
    public string LogindConfiguration { get; init; } = "/run/systemd/logind.conf.d";

    /// <summary>Unused images are removed above this share of used space where images live.</summary>
    public double ImageGcHighThreshold { get; init; } = 0.85;

    /// <summary>Down to this share of used space.</summary>
    public double ImageGcLowThreshold { get; init; } = 0.80;

    /// <summary>The hard threshold of a signal; null when it has none.</summary>
    internal EvictionThreshold? HardThreshold(EvictionSignal signal) =>
        EvictionThresholds.FirstOrDefault(t => t.IsHard && t.Signal == signal);

    /// <summary>What is kept free of pods because they would be ended for it: the node's hard threshold.</summary>
    /// <param name="signal">Of what.</param>
    /// <param name="capacity">How much of it there is.</param>
    public long Reserved(EvictionSignal signal, long capacity) =>
        EvictionThresholds.Where(t => t.IsHard && t.Signal == signal).Select(t => t.Value.Of(capacity)).DefaultIfEmpty().Max();
}

/// <summary>How long pods have to end when the machine goes down.</summary>
/// <param name="Priority">Of pods of this priority or a higher one, up to that of the next.</param>
/// <param name="Grace">At most this long.</param>
public readonly record struct ShutdownGrace(int Priority, TimeSpan Grace)
{
    private const int SystemCritical = 2_000_000_000;

    /// <summary>Leaves ordinary pods five minutes. Only a pod whose own grace period is that long can use them.</summary>
    public static TimeSpan DefaultTotal { get; } = TimeSpan.FromSeconds(450);

    /// <summary>Critical pods after all others.</summary>
    /// <param name="total">For all pods together.</param>
    /// <param name="critical">The part of it that is kept for critical ones.</param>
    public static IReadOnlyList<ShutdownGrace> Of(TimeSpan total, TimeSpan critical) =>
        total <= TimeSpan.Zero ? [] : [new ShutdownGrace(0, total - critical), new ShutdownGrace(SystemCritical, critical)];
}
