using System.CommandLine;
using System.Globalization;
using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Members;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Registries;
using Trireme.Cluster.Supervision;
using Trireme.Component.Flags;
using Trireme.Component.Resources;
using Trireme.Kubelet;
using Trireme.Kubelet.Containers;
using Trireme.Kubelet.Streaming;
using Trireme.Output;
using Trireme.Packaging;
using Trireme.Primitives;
using Trireme.Proxy.PodNetwork;

namespace Trireme.Commands.Components;

/// <summary><c>trireme kubelet</c>: runs the pods of one node. Flags are upstream's.</summary>
internal static class KubeletCommand
{
    private const string DefaultRoot = "/var/lib/kubelet";

    private static readonly Option<string?> s_kubeconfigFlag = ClusterFlags.Kubeconfig(required: true);

    private static readonly Option<string> s_name = new LocalOption<string>("--hostname-override")
    {
        Description = "Name of the node",
        DefaultValueFactory = _ => Environment.MachineName,
    };

    private static readonly Option<IPAddress[]> s_nodeIP = ComponentFlags.Addresses(
        "--node-ip", "Node IP address; by default that of the default route's interface. For dual stack add a second, or :: or 0.0.0.0 to detect it");

    private static readonly Option<string[]> s_nodeLabels = ComponentFlags.List("--node-labels", "Labels of the node, KEY=VALUE");

    private static readonly Option<string[]> s_taints = ComponentFlags.List("--register-with-taints", "Taints of a node that registers for the first time, KEY=VALUE:EFFECT");

    private static readonly Option<string> s_runtime = new("--container-runtime-endpoint")
    {
        Description = "Socket of the container runtime",
        DefaultValueFactory = _ => "unix:///run/containerd/containerd.sock",
    };

    private static readonly Option<string> s_root = new("--root-dir") { Description = "Directory of volumes and checkpoints", DefaultValueFactory = _ => DefaultRoot };

    private static readonly Option<string?> s_logDir = new("--log-dir")
    {
        Description = "Directory of container logs; by default /var/log/pods, or 'logs' under a custom --root-dir",
    };

    private static readonly Option<string?> s_containerLogDir = new("--container-log-dir")
    {
        Description = "Directory of symlinks for log collectors; by default /var/log/containers, or 'container-logs' under a custom --root-dir",
    };

    private static readonly Option<string[]> s_scratchFiles = new("--scratch-files")
    {
        Description = "Short-lived files for which no pod is evicted and no data is deleted, as DIRECTORY/PATTERN; repeatable",
    };

    private static readonly Option<bool> s_nodeLogs = new("--enable-system-log-handler")
    {
        Description = "Serve /var/log and log queries at /logs/",
        DefaultValueFactory = _ => true,
    };

    private static readonly Option<string?> s_manifests = new("--pod-manifest-path") { Description = "Directory or file of static pods" };

    private static readonly Option<string[]> s_clusterDns = ComponentFlags.List("--cluster-dns", "DNS servers for pods");

    private static readonly Option<string> s_clusterDomain = new("--cluster-domain") { Description = "Domain of the cluster", DefaultValueFactory = _ => ClusterDefaults.Domain };

    private static readonly Option<string?> s_resolvConf = new("--resolv-conf")
    {
        Description = "Resolver configuration; by default /etc/resolv.conf, or systemd-resolved's upstream list if that file has only loopback servers",
    };

    private static readonly Option<string?> s_tlsCert = new("--tls-cert-file") { Description = "Serving certificate; self-signed by default" };

    private static readonly Option<string?> s_tlsKey = new("--tls-private-key-file") { Description = "Key of the serving certificate" };

    private static readonly Option<string?> s_clientCa = new("--client-ca-file") { Description = "CA for client certificates" };

    private static readonly Option<string?> s_providerConfig = new LocalOption<string?>("--image-credential-provider-config")
    {
        Description = "CredentialProviderConfig file; applied whenever it exists",
        DefaultValueFactory = _ => Environment.GetEnvironmentVariable(RegistryFiles.ProvidersVariable),
    };

    private static readonly Option<string?> s_providerDirectory = new("--image-credential-provider-bin-dir")
    {
        Description = "Directory of the credential providers [default: credential-providers beside their configuration]",
    };

    private static readonly Option<string?> s_secretsKey = new LocalOption<string?>("--secrets-key-file")
    {
        Description = "Key that encrypts pod Secrets and tokens on disk, created if missing; without it they stay in memory",
        DefaultValueFactory = _ => Environment.GetEnvironmentVariable(MachineComponents.SecretsKeyVariable),
    };

    private static readonly Option<string?> s_tokenKeys = new LocalOption<string?>("--service-account-key-file")
    {
        Description = "Service-account public keys; tokens not signed by the first are renewed",
        DefaultValueFactory = _ => Environment.GetEnvironmentVariable(MachineComponents.TokenKeysVariable),
    };

    private static readonly Option<string?> s_reserved = new LocalOption<string?>("--kube-reserved")
    {
        Description = "Resources reserved for system components, such as cpu=250m,memory=1Gi,pid=4096",
        DefaultValueFactory = _ => Environment.GetEnvironmentVariable(MachineComponents.ReservedVariable),
    };

    private static readonly Option<string?> s_sandboxImage = new LocalOption<string?>("--sandbox-image")
    {
        Description = "Pause image that the runtime must have before the node is ready",
        DefaultValueFactory = _ => Environment.GetEnvironmentVariable(MachineComponents.SandboxImageVariable),
    };

    private static readonly Option<string?> s_imageMirror = new LocalOption<string?>("--image-mirror-data-dir")
    {
        Description = "Share images with other nodes, using the containerd and certificates of this data directory",
        DefaultValueFactory = _ => Environment.GetEnvironmentVariable(MachineComponents.ImageMirrorVariable),
    };

    private static readonly Option<string[]> s_unsafeSysctls =
        ComponentFlags.List("--allowed-unsafe-sysctls", "Unsafe sysctls that pods may set, as names or patterns such as 'net.core.*'");

    private static readonly Option<bool> s_seccompDefault = new("--seccomp-default") { Description = "Use RuntimeDefault for containers without a seccomp profile" };

    private static readonly Option<int> s_podMaxPids = new("--pod-max-pids") { Description = "Maximum processes and threads per pod; 0 for no limit" };

    private static readonly Option<string[]> s_evictionHard = ComponentFlags.List(
        "--eviction-hard", $"Hard eviction thresholds; by default {string.Join(',', EvictionThreshold.DefaultHard)}");

    private static readonly Option<string[]> s_evictionSoft = ComponentFlags.List("--eviction-soft", "Soft eviction thresholds, such as memory.available<500Mi");

    private static readonly Option<string[]> s_evictionSoftGrace = ComponentFlags.List("--eviction-soft-grace-period", "Grace period of each soft threshold, such as memory.available=1m30s");

    private static readonly Option<string[]> s_evictionReclaim =
        ComponentFlags.List("--eviction-minimum-reclaim", "Amount to reclaim beyond a threshold during eviction, such as nodefs.available=500Mi");

    private static readonly Option<int> s_evictionGrace = new("--eviction-max-pod-grace-period") { Description = "Maximum termination grace period for soft evictions, in seconds" };

    private static readonly Option<TimeSpan> s_evictionTransition = ComponentFlags.Duration(
        "--eviction-pressure-transition-period", TimeSpan.FromMinutes(5), "How long a pressure condition remains after the pressure ends");

    private static readonly Option<TimeSpan> s_shutdownGrace = ComponentFlags.Duration(
        "--shutdown-grace-period", ShutdownGrace.DefaultTotal, "Longest time for pods to terminate at node shutdown; 0 disables graceful shutdown");

    private static readonly Option<TimeSpan> s_shutdownCritical = ComponentFlags.Duration(
        "--shutdown-grace-period-critical-pods", ShutdownGrace.DefaultTotal / 3, "Part of the shutdown grace period reserved for critical pods; a third by default");

    private static readonly Option<string[]> s_shutdownByPriority = ComponentFlags.List(
        "--shutdown-grace-period-by-pod-priority", "Shutdown grace periods as PRIORITY=DURATION, instead of the other two flags; the highest priority stops last");

    private static readonly Option<int> s_maxPods = new("--max-pods") { Description = "Maximum pods on this node", DefaultValueFactory = _ => 110 };

    private static readonly Option<string> s_cgroupRoot = new("--cgroup-root") { Description = "Parent cgroup of pods", DefaultValueFactory = _ => "" };

    private static readonly Option<IPAddress> s_address = ComponentFlags.Address("--address", "Address of the HTTPS server", IPAddress.Any);

    private static readonly Option<int> s_port = new("--port") { Description = "Port of the HTTPS server", DefaultValueFactory = _ => Ports.Kubelet };

    private static readonly Option<int> s_healthzPort = new("--healthz-port") { Description = "Port of /healthz on 127.0.0.1; 0 for none", DefaultValueFactory = _ => Ports.KubeletHealthz };

    private static readonly Option<int> s_verbosity = ComponentFlags.Verbosity();

    public static Command Create() => new Command("kubelet", "Run the kubelet of a node")
    {
        s_kubeconfigFlag, s_name, s_nodeIP, s_nodeLabels, s_taints, s_runtime, s_root, s_logDir, s_containerLogDir, s_scratchFiles, s_nodeLogs,
        s_manifests, s_clusterDns, s_clusterDomain, s_resolvConf, s_tlsCert, s_tlsKey, s_clientCa, s_secretsKey, s_tokenKeys,
        s_providerConfig, s_providerDirectory,
        s_unsafeSysctls, s_seccompDefault, s_reserved, s_sandboxImage, s_imageMirror, s_podMaxPids, s_evictionHard, s_evictionSoft, s_evictionSoftGrace,
        s_evictionReclaim, s_evictionGrace, s_evictionTransition, s_shutdownGrace, s_shutdownCritical, s_shutdownByPriority, s_maxPods, s_cgroupRoot, s_address, s_port, s_healthzPort, s_verbosity,
    }.RunsComponent(s_kubeconfigFlag, s_verbosity, (parsed, process, stop) =>
    {
        var logger = process.Loggers.CreateLogger<StreamingEndpoints>();
        return KubeletHost.RunAsync(OptionsOf(parsed), process.Client, cri => new StreamingEndpoints(cri, process.Time, logger), process.Loggers, process.Time, stop);
    });

    internal static KubeletOptions OptionsOf(ParseResult parsed)
    {
        var root = parsed.GetRequiredValue(s_root);
        var machine = Environment.GetEnvironmentVariable(MachineComponents.StandardPathsVariable) is { Length: > 0 } path ? new MachineDirectory(path) : null;
        return new KubeletOptions
        {
            NodeName = parsed.GetRequiredValue(s_name),
            NodeIP = parsed.GetValue(s_nodeIP)?.FirstOrDefault()?.ToString(),
            SecondNodeIP = parsed.GetValue(s_nodeIP)?.ElementAtOrDefault(1),
            ExternalIP = Environment.GetEnvironmentVariable(MachineComponents.ExternalAddressVariable) is { Length: > 0 } external ? external : null,
            NodeLabels = parsed.GetRequiredValue(s_nodeLabels).Select(l => l.Split('=', 2)).ToDictionary(p => p[0], p => p.Length > 1 ? p[1] : ""),
            RegisterWithTaints = [.. parsed.GetRequiredValue(s_taints).Select(TaintOf)],
            ContainerRuntimeEndpoint = parsed.GetRequiredValue(s_runtime),
            RootDirectory = root,
            TranslateHostPath = machine is null ? null : new StandardPaths(machine).Translate,
            AddressLeaseDirectory = machine is null ? null : Path.Combine(machine.CniState, CniConfig.Network),
            PodLogDirectory = parsed.GetValue(s_logDir) ?? (root == DefaultRoot ? "/var/log/pods" : Path.Combine(root, "logs")),
            ContainerLogDirectory = parsed.GetValue(s_containerLogDir) ?? (root == DefaultRoot ? "/var/log/containers" : Path.Combine(root, "container-logs")),
            ScratchFiles = parsed.GetValue(s_scratchFiles) ?? [],
            ServesNodeLogs = parsed.GetValue(s_nodeLogs),
            ComponentLogDirectory = Environment.GetEnvironmentVariable(MachineComponents.LogDirectoryVariable),
            PodManifestPath = parsed.GetValue(s_manifests),
            ClusterDns = parsed.GetRequiredValue(s_clusterDns),
            ClusterDomain = parsed.GetRequiredValue(s_clusterDomain),
            ResolvConf = parsed.GetValue(s_resolvConf),
            TlsCertFile = parsed.GetValue(s_tlsCert),
            TlsPrivateKeyFile = parsed.GetValue(s_tlsKey),
            ClientCaFile = parsed.GetValue(s_clientCa),
            SecretsKeyFile = parsed.GetValue(s_secretsKey) is { Length: > 0 } key ? key : null,
            ServiceAccountKeyFile = parsed.GetValue(s_tokenKeys),
            AllowedUnsafeSysctls = SysctlsOf(parsed.GetRequiredValue(s_unsafeSysctls)),
            KubeReserved = ReservedOf(parsed.GetValue(s_reserved) ?? ""),
            SandboxImage = parsed.GetValue(s_sandboxImage) is { Length: > 0 } image ? image : null,
            FencingDirectory = Environment.GetEnvironmentVariable(MachineComponents.FencingDirectoryVariable) is { Length: > 0 } fencing ? fencing : null,
            CephMonitors = new KnownMonitors(Environment.GetEnvironmentVariable(KnownMonitors.DirectoryVariable)).Read,
            IsAutomationPaused = PauseMarker.IsSetForComponent,
            FindStopOrder = () => PauseMarker.ShutdownForComponent() is { } order && order.Stops(Component.Fencing.BootClock.ReadBootId())
                ? new(order.Id, order.PodTime, ShutdownOrder.StoppedAnnotation) { HaveClientsStopped = order.HaveClientsStopped }
                : null,
            ImageMirror = parsed.GetValue(s_imageMirror) is { Length: > 0 } data ? MirrorOf(new(Path.GetFullPath(data))) : null,
            RegistryCredentialsFile = Environment.GetEnvironmentVariable(RegistryFiles.CredentialsVariable),
            CredentialProviderConfigFile = parsed.GetValue(s_providerConfig),
            CredentialProviderDirectory = parsed.GetValue(s_providerDirectory),
            PodMaxPids = parsed.GetValue(s_podMaxPids),
            SeccompDefault = parsed.GetValue(s_seccompDefault),
            EvictionThresholds = ThresholdsOf(parsed),
            EvictionMaxPodGracePeriod = TimeSpan.FromSeconds(parsed.GetValue(s_evictionGrace)),
            EvictionPressureTransitionPeriod = parsed.GetValue(s_evictionTransition),
            ShutdownGracePeriods = ShutdownGracesOf(parsed),
            MaxPods = parsed.GetValue(s_maxPods),
            CgroupRoot = parsed.GetRequiredValue(s_cgroupRoot),
            Address = parsed.GetRequiredValue(s_address).ToString(),
            Port = parsed.GetValue(s_port),
            HealthzPort = parsed.GetValue(s_healthzPort),
        };
    }

    private static ImageMirrorOptions MirrorOf(MachineDirectory directory) => new(
        directory.ContainerdBlobs,
        directory.MirrorHosts,
        Path.Combine(directory.Pki, ServerCertificates.KubeletClient + ".crt"),
        Path.Combine(directory.Pki, ServerCertificates.KubeletClient + ".key"),
        Path.Combine(directory.Pki, "ca.crt"))
    {
        RuntimeUsesProxy = OutboundProxy.FromEnvironment(Environment.GetEnvironmentVariable).IsSet,
    };

    private static MachineResources ReservedOf(string text)
    {
        var reserved = default(MachineResources);
        foreach (var pair in text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
        {
            var parts = pair.Split('=', 2);
            var isAmount = Quantity.TryParse(parts[^1], out var amount) && amount is >= 0 and <= 1L << 48;
            reserved = parts[0] switch
            {
                "cpu" when isAmount => reserved with { MilliCpu = (long)(amount * 1000) },
                "memory" when isAmount => reserved with { MemoryBytes = (long)amount },
                "pid" when isAmount => reserved with { Pids = (long)amount },
                _ => throw new UsageException($"--kube-reserved: \"{pair}\" is not cpu, memory or pid with an amount, such as memory=1Gi"),
            };
        }

        return reserved;
    }

    private static IReadOnlyList<EvictionThreshold> ThresholdsOf(ParseResult parsed)
    {
        try
        {
            return EvictionThreshold.Parse(
                parsed.GetRequiredValue(s_evictionHard) is { Length: > 0 } hard ? hard : EvictionThreshold.DefaultHard,
                parsed.GetRequiredValue(s_evictionSoft),
                parsed.GetRequiredValue(s_evictionSoftGrace),
                parsed.GetRequiredValue(s_evictionReclaim));
        }
        catch (ConfigurationException e)
        {
            throw new UsageException(e.Message);
        }
    }

    private static IReadOnlyList<ShutdownGrace> ShutdownGracesOf(ParseResult parsed)
    {
        if (parsed.GetRequiredValue(s_shutdownByPriority) is { Length: > 0 } byPriority)
        {
            return [.. byPriority.Select(text => text.Split('=', 2) is [var priority, var grace]
                && int.TryParse(priority, CultureInfo.InvariantCulture, out var number) && GoDuration.TryParse(grace, out var duration) && duration >= TimeSpan.Zero
                    ? new ShutdownGrace(number, duration)
                    : throw new UsageException($"--shutdown-grace-period-by-pod-priority: \"{text}\" is not PRIORITY=DURATION, such as 1000=20s"))];
        }

        var total = parsed.GetValue(s_shutdownGrace);
        var critical = parsed.GetResult(s_shutdownCritical) is { Implicit: false } ? parsed.GetValue(s_shutdownCritical) : total / 3;
        return total == TimeSpan.Zero || (critical >= TimeSpan.Zero && critical <= total)
            ? ShutdownGrace.Of(total, critical)
            : throw new UsageException("--shutdown-grace-period-critical-pods cannot be longer than --shutdown-grace-period");
    }

    private static string[] SysctlsOf(string[] names)
    {
        try
        {
            _ = new Sysctls(names);
            return names;
        }
        catch (ConfigurationException e)
        {
            throw new UsageException($"--allowed-unsafe-sysctls: {e.Message}");
        }
    }

    /// <summary><c>KEY=VALUE:EFFECT</c> or <c>KEY:EFFECT</c>.</summary>
    private static Taint TaintOf(string text)
    {
        var colon = text.LastIndexOf(':');
        if (colon <= 0)
        {
            throw new UsageException($"invalid taint \"{text}\": use KEY=VALUE:EFFECT");
        }

        var pair = text[..colon].Split('=', 2);
        return new Taint { Key = pair[0], Value = pair.Length > 1 && pair[1].Length > 0 ? pair[1] : null, Effect = text[(colon + 1)..] };
    }
}
