using System.Security.Cryptography;
using System.Text;

namespace Trireme.Cluster;

/// <summary>
/// Where everything of one machine lives: one directory, so that several machines can share a root file system and a machine is
/// removed by removing it.
/// </summary>
/// <param name="Root">The data directory, absolute.</param>
public sealed record MachineDirectory(string Root)
{
    /// <summary>Used when no <c>--data-dir</c> is given.</summary>
    public const string DefaultRoot = "/var/lib/trireme";

    /// <summary>Certificates and keys.</summary>
    public string Pki => Path.Combine(Root, "pki");

    /// <summary>Which kinds the store encrypts and how, as Kubernetes' <c>EncryptionConfiguration</c>; without the file, Secrets.</summary>
    public string EncryptionConfig => Path.Combine(Root, "encryption.yaml");

    /// <summary>Whose tokens a server takes beside the cluster's own, as Kubernetes' <c>AuthenticationConfiguration</c>; need not be there.</summary>
    public string AuthenticationConfig => Path.Combine(Root, "authentication.yaml");

    /// <summary>What a server's audit log holds, as a <c>Policy</c> of audit.k8s.io; need not be there.</summary>
    public string AuditPolicy => Path.Combine(Root, "audit-policy.yaml");

    /// <summary>Who decides what users may do, as Kubernetes' <c>AuthorizationConfiguration</c>; without the file, Node and RBAC.</summary>
    public string AuthorizationConfig => Path.Combine(Root, "authorization.yaml");

    /// <summary>Where a server sends spans of requests, as Kubernetes' <c>TracingConfiguration</c>; need not be there.</summary>
    public string TracingConfig => Path.Combine(Root, "tracing.yaml");

    /// <summary>Kubeconfigs of a server's webhooks, and the files that they name; need not be there.</summary>
    public string Webhooks => Path.Combine(Root, "webhooks");

    /// <summary>Kubeconfig of the webhook that is asked about tokens; need not be there.</summary>
    public string TokenWebhook => Path.Combine(Webhooks, "authentication.conf");

    /// <summary>Kubeconfig of the webhook that is sent audit events; need not be there.</summary>
    public string AuditWebhook => Path.Combine(Webhooks, "audit.conf");

    /// <summary>The files that are in <see cref="Webhooks"/> now. They hold credentials.</summary>
    public string[] WebhookFiles() => Directory.Exists(Webhooks) ? Directory.GetFiles(Webhooks, "*", SearchOption.AllDirectories) : [];

    /// <summary>What people have written for this machine's API server, as far as it is there: a server made from a snapshot must not be more open than this one.</summary>
    public IEnumerable<string> ApiServerSettings() => new[] { EncryptionConfig, AuthenticationConfig, AuthorizationConfig, AuditPolicy, TracingConfig }.Concat(WebhookFiles()).Where(File.Exists);

    /// <summary>Where a file belongs that another machine has named by its place in its own directory.</summary>
    /// <exception cref="PhaseException">The name leads out of the directory.</exception>
    public string Within(string file) => Path.GetFullPath(Path.Combine(Root, file)) is var path && path.StartsWith(Path.TrimEndingDirectorySeparator(Root) + "/", StringComparison.Ordinal)
        ? path
        : throw new PhaseException($"Refusing to write {file}: it is outside the data directory");

    /// <summary>Data of this machine's etcd member.</summary>
    public string Etcd => Path.Combine(Root, "etcd");

    /// <summary>Is there once this machine's etcd member votes, see <c>MemberData</c>.</summary>
    public string EtcdVotes => Path.Combine(Root, "etcd-votes");

    /// <summary>Is there while the data of this machine's etcd member are exchanged, see <c>MemberData</c>.</summary>
    public string EtcdRestoring => Path.Combine(Root, "etcd-restoring");

    /// <summary>Is there from the moment in which this machine gives up its own etcd member until it has a place again; locked by who is at it.</summary>
    public string EtcdRejoining => Path.Combine(Root, "etcd-rejoining");

    /// <summary>Names the member of the store that has taken the place of this machine's, see <c>StoreSuccession</c>.</summary>
    public string EtcdSuperseded => Path.Combine(Root, "etcd-superseded");

    /// <summary>Snapshots of the store, unless they are kept elsewhere.</summary>
    public string Snapshots => Path.Combine(Root, "snapshots");

    /// <summary>Programs of Trireme that this machine may run in place of the installed one, see <c>ProgramShelf</c>.</summary>
    public string Programs => Path.Combine(Root, "programs");

    /// <summary>What a snapshot or a restore that is under way has in hand; on the disk of the store.</summary>
    public string SnapshotWork => Path.Combine(Root, "snapshot-work");

    /// <summary>Data of earlier store members that a restore or a new join has moved aside; nothing needs them.</summary>
    public string Former => Path.Combine(Root, "former");

    /// <summary>Everything of this machine's containerd.</summary>
    public string Containerd => Path.Combine(Root, "containerd");

    /// <summary>
    /// What containerd has of running containers. Outside of the machine's directory, into which only root gets: root of a pod with users of its own is nobody here, and must
    /// reach its own file system. A machine that has it inside from before keeps it there: its containers run on.
    /// </summary>
    public string ContainerdState => Path.Combine(Containerd, "state") is var inside && Directory.Exists(inside)
        ? inside : Path.Combine("/run/containerd/trireme", Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(Root)))[..12]); // short, as paths of sockets must be

    public string ContainerdConfig => Path.Combine(Containerd, "config.toml");

    /// <summary>containerd's manifests and compressed layers, named by their SHA-256.</summary>
    public string ContainerdBlobs => Path.Combine(Containerd, "root/io.containerd.content.v1.content/blobs/sha256");

    /// <summary>Registry configuration for pulls from other nodes, written by the kubelet.</summary>
    public string MirrorHosts => Path.Combine(Containerd, "mirror-hosts");

    public string ContainerdSocket => Path.Combine(Containerd, "containerd.sock");

    /// <summary>The operator's additions to <see cref="ContainerdConfig"/>.</summary>
    public string ContainerdDropIns => Path.Combine(Root, "containerd.d");

    /// <summary>The copies of the drop-ins that containerd reads.</summary>
    public string ContainerdImports => Path.Combine(Containerd, "imports.d");

    public string Cni => Path.Combine(Containerd, "cni");

    /// <summary>Links to the standard CNI plugins, and the plugins that pods install.</summary>
    public string CniBin => Path.Combine(Cni, "bin");

    /// <summary>Network configuration of pods, written by the proxy and read by containerd.</summary>
    public string CniConfig => Path.Combine(Cni, "net.d");

    /// <summary>Address leases of the CNI plugin host-local, which every machine needs apart.</summary>
    public string CniState => Path.Combine(Cni, "results");

    public string Kubelet => Path.Combine(Root, "kubelet");

    /// <summary>Manifests of pods that this machine runs whether or not there is an API.</summary>
    public string Manifests => Path.Combine(Root, "manifests");

    public string Logs => Path.Combine(Root, "logs");

    /// <summary>Logs of containers: where collectors look for them, if the machine is the only one here. One that has them in its own folder from before keeps them there.</summary>
    public string PodLogs => Root == DefaultRoot && !Directory.Exists(Path.Combine(Root, "pod-logs")) ? "/var/log/pods" : Path.Combine(Root, "pod-logs");

    /// <summary>Links to <see cref="PodLogs"/> under names that tell pod, namespace and container.</summary>
    public string ContainerLogs => Root == DefaultRoot ? "/var/log/containers" : Path.Combine(Root, "container-logs");

    /// <summary>Pid files, the supervisor's control socket and other things that mean nothing after a reboot; see <see cref="RunDirectory"/>.</summary>
    public string Run => Path.Combine(Root, "run");

    public string SupervisorSocket => Path.Combine(Run, "supervisor.sock");

    /// <summary>Servers and members that were last known, so that a machine finds the others without asking anyone.</summary>
    public string Endpoints => Path.Combine(Root, "endpoints.json");

    /// <summary>What this machine is, as <see cref="MachineConfig"/>.</summary>
    public string Config => Path.Combine(Root, "config.yaml");

    /// <summary>The part of <see cref="MachineConfig"/> that the machine has learned or changed itself.</summary>
    public string State => Path.Combine(Root, "state.yaml");

    /// <summary>Locked by the process that changes <see cref="State"/>.</summary>
    public string StateLock => Path.Combine(Root, "state.lock");

    /// <summary>The machine's identity; it survives a change of name and address.</summary>
    public string MachineId => Path.Combine(Root, "machine-id");

    public string AdminKubeconfig => Path.Combine(Root, "admin.conf");

    /// <summary>Written by <c>trireme phase super-admin</c> and by nothing else.</summary>
    public string SuperAdminKubeconfig => Path.Combine(Root, "super-admin.conf");

    public string KubeletKubeconfig => Path.Combine(Root, "kubelet.conf");

    public string ControllerManagerKubeconfig => Path.Combine(Root, "controller-manager.conf");

    public string SchedulerKubeconfig => Path.Combine(Root, "scheduler.conf");

    public string IngressKubeconfig => Path.Combine(Root, "ingress.conf");

    public string ProxyKubeconfig => Path.Combine(Root, "proxy.conf");

    /// <summary>Configuration and track file of keepalived.</summary>
    public string Keepalived => Path.Combine(Root, "keepalived");

    /// <summary>Log file of a component.</summary>
    public string LogOf(string component) => Path.Combine(Logs, component + ".log");

    /// <summary>Process id and start time of a component.</summary>
    public string PidFileOf(string component) => Path.Combine(Run, component + ".pid");

    /// <summary>Exists while a loop of the component is stuck.</summary>
    public string StuckLoopFileOf(string component) => Path.Combine(Run, component + ".stuck");
}
