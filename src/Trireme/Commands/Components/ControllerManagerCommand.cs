using System.CommandLine;
using System.Net;
using Trireme.Cluster;
using Trireme.Cluster.Disruptions;
using Trireme.Component.Flags;
using Trireme.Controllers;

namespace Trireme.Commands.Components;

/// <summary><c>trireme controller-manager</c>: runs the control loops. Flags are kube-controller-manager's.</summary>
internal static class ControllerManagerCommand
{
    private static readonly ControllerManagerOptions s_defaults = new();

    private static readonly Option<string?> s_kubeconfigFlag = ClusterFlags.Kubeconfig();

    private static readonly Option<string[]> s_controllers = ComponentFlags.List(
        "--controllers", "Controllers to run: '*' for all, 'foo' to enable one, '-foo' to disable one");

    private static readonly LeaderElectionFlags s_election = new(s_defaults.LeaderElect, s_defaults.Election);

    private static readonly Option<string> s_clusterCidr = new("--cluster-cidr")
    {
        Description = "Pod CIDR of the cluster",
        HelpName = "CIDR[,CIDR]",
        DefaultValueFactory = _ => s_defaults.ClusterCidr,
    };

    private static readonly Option<string> s_serviceRange = new("--service-cluster-ip-range")
    {
        Description = "Service CIDR",
        HelpName = "CIDR[,CIDR]",
        DefaultValueFactory = _ => s_defaults.ServiceClusterIpRange,
    };

    private static readonly Option<bool> s_allocateNodeCidrs = new("--allocate-node-cidrs")
    {
        Description = "Allocate a pod CIDR to each node",
        DefaultValueFactory = _ => s_defaults.AllocateNodeCidrs,
    };

    private static readonly Option<int> s_nodeCidrMaskSize = new("--node-cidr-mask-size")
    {
        Description = "Prefix length of a node's IPv4 pod CIDR",
        DefaultValueFactory = _ => s_defaults.NodeCidrMaskSize,
    };

    private static readonly Option<int?> s_nodeCidrMaskSizeIPv6 = new("--node-cidr-mask-size-ipv6")
    {
        Description = "Prefix length of a node's IPv6 pod CIDR [default: 64, or longer if needed to fit 256 nodes]",
    };

    private static readonly Option<IPAddress> s_virtualIP = ComponentFlags.Address(
        "--virtual-ip", "Virtual IP of the control plane; LoadBalancer Services use it when there is no address pool");

    private static readonly Option<string[]> s_featureGates = ApiServerProcess.FeatureGatesFlag();

    private static readonly Option<string?> s_rootCaFile = new("--root-ca-file")
    {
        Description = "CA bundle that is published to pods in the ConfigMap kube-root-ca.crt of each namespace",
        HelpName = "FILE",
    };

    private static readonly Option<string?> s_signingCertFile = new("--cluster-signing-cert-file")
    {
        Description = "Certificate of the CA that signs certificate requests of nodes",
        HelpName = "FILE",
    };

    private static readonly Option<string?> s_signingKeyFile = new("--cluster-signing-key-file")
    {
        Description = "Key of the CA that signs certificate requests of nodes",
        HelpName = "FILE",
    };

    private static readonly Option<string?> s_apiServerCertFile = new("--api-server-cert-file")
    {
        Description = "API server certificate; node requests for any of its names or addresses need manual approval",
        HelpName = "FILE",
    };

    private static readonly Option<string?> s_serviceAccountKeyFile = new("--service-account-private-key-file")
    {
        Description = "Ignored; accepted for compatibility with kube-controller-manager",
        HelpName = "FILE",
    };

    private static readonly Option<TimeSpan> s_signingDuration = ComponentFlags.Duration(
        "--cluster-signing-duration", s_defaults.ClusterSigningDuration, "Maximum lifetime of a signed certificate");

    private static readonly Option<TimeSpan> s_nodeGrace = NodeGraceFlag();

    private static readonly Option<TimeSpan> s_nodePeriod = ComponentFlags.Duration(
        "--node-monitor-period", s_defaults.NodeMonitorPeriod, "Interval between node heartbeat checks");

    private static readonly Option<int> s_podGcThreshold = new("--terminated-pod-gc-threshold")
    {
        Description = "Number of terminated pods to keep; 0 keeps all",
        DefaultValueFactory = _ => s_defaults.TerminatedPodGcThreshold,
    };

    private static readonly Option<TimeSpan> s_autoscalerPeriod = ComponentFlags.Duration(
        "--horizontal-pod-autoscaler-sync-period", s_defaults.HorizontalPodAutoscalerSyncPeriod, "Interval between autoscaler evaluations");

    private static readonly Option<TimeSpan> s_autoscalerStabilization = ComponentFlags.Duration(
        "--horizontal-pod-autoscaler-downscale-stabilization", s_defaults.HorizontalPodAutoscalerDownscaleStabilization, "Stabilization window for scaling down");

    private static readonly Option<TimeSpan> s_autoscalerCpuInitialization = ComponentFlags.Duration(
        "--horizontal-pod-autoscaler-cpu-initialization-period",
        s_defaults.HorizontalPodAutoscalerCpuInitializationPeriod,
        "Period after pod start in which CPU usage counts only while the pod is ready");

    private static readonly Option<TimeSpan> s_autoscalerReadinessDelay = ComponentFlags.Duration(
        "--horizontal-pod-autoscaler-initial-readiness-delay",
        s_defaults.HorizontalPodAutoscalerInitialReadinessDelay,
        "Period after pod start in which an unready pod counts as never having been ready");

    private static readonly Option<double> s_autoscalerTolerance = new("--horizontal-pod-autoscaler-tolerance")
    {
        Description = "Relative deviation from the target that autoscalers ignore",
        DefaultValueFactory = _ => s_defaults.HorizontalPodAutoscalerTolerance,
    };

    private static readonly Option<IPAddress> s_bindAddress = ComponentFlags.Address(
        "--bind-address", "Address of the health and metrics server", s_defaults.BindAddress);

    private static readonly Option<int> s_securePort = new("--secure-port")
    {
        Description = "HTTPS port of the health and metrics server; 0 disables it",
        DefaultValueFactory = _ => s_defaults.HealthPort ?? 0,
    };

    private static readonly (string Name, Option<int> Flag)[] s_workers =
    [
        .. ControllerTable.ConcurrentSyncs.Select(name => (name, new Option<int>($"--concurrent-{name}-syncs")
        {
            Description = $"Number of concurrent {name} syncs; 0 uses the controller's default",
        })),
    ];

    private static readonly Option<int> s_verbosity = ComponentFlags.Verbosity();

    public static Option<TimeSpan> NodeGraceFlag() =>
        ComponentFlags.Duration("--node-monitor-grace-period", s_defaults.NodeMonitorGracePeriod, "Time without a heartbeat before a node is marked unreachable");

    public static Command Create()
    {
        var command = new Command("controller-manager", "Run the controller manager")
        {
            s_kubeconfigFlag, s_controllers, s_virtualIP, s_clusterCidr,
            s_serviceRange, s_allocateNodeCidrs, s_nodeCidrMaskSize, s_nodeCidrMaskSizeIPv6, s_featureGates, s_rootCaFile, s_signingCertFile, s_signingKeyFile, s_signingDuration, s_apiServerCertFile,
            s_serviceAccountKeyFile, s_nodeGrace, s_nodePeriod, s_podGcThreshold, s_autoscalerPeriod, s_autoscalerStabilization, s_autoscalerCpuInitialization,
            s_autoscalerReadinessDelay, s_autoscalerTolerance, s_bindAddress, s_securePort, s_verbosity,
        };
        foreach (var (_, flag) in s_workers)
        {
            command.Add(flag);
        }

        s_election.AddTo(command);
        return command.RunsComponent(
            s_kubeconfigFlag, s_verbosity, (parsed, process, stop) => ControllerManager.RunAsync(Options(parsed), process.Client, process.Loggers, process.Time, stop));
    }

    internal static ControllerManagerOptions Options(ParseResult result) => new()
    {
        Controllers = result.GetValue(s_controllers) is { Length: > 0 } chosen ? chosen : s_defaults.Controllers,
        LeaderElect = result.GetValue(s_election.Enabled),
        Election = s_election.Of(result),
        ClusterCidr = result.GetValue(s_clusterCidr)!,
        ServiceClusterIpRange = result.GetValue(s_serviceRange)!,
        AllocateNodeCidrs = result.GetValue(s_allocateNodeCidrs),
        NodeCidrMaskSize = result.GetValue(s_nodeCidrMaskSize),
        NodeCidrMaskSizeIPv6 = result.GetValue(s_nodeCidrMaskSizeIPv6),
        LoadBalancer = !DisableOption.OfSupervisor().HasFlag(BuiltIn.LoadBalancer),
        NetworkPolicy = !DisableOption.OfSupervisor().HasFlag(BuiltIn.NetworkPolicy),
        VirtualIP = result.GetValue(s_virtualIP),
        FeatureGates = ApiServerProcess.FeatureGatesOf(result.GetValue(s_featureGates)),
        RootCaFile = result.GetValue(s_rootCaFile),
        ClusterSigningCertFile = result.GetValue(s_signingCertFile),
        ClusterSigningKeyFile = result.GetValue(s_signingKeyFile),
        ApiServerCertFile = result.GetValue(s_apiServerCertFile),
        ClusterSigningDuration = result.GetValue(s_signingDuration),
        NodeMonitorGracePeriod = result.GetValue(s_nodeGrace),
        IsAutomationPaused = PauseMarker.IsSetForComponent,
        IsClusterOff = () => PauseMarker.ShutdownForComponent() is not null,
        RecordsOutages = true,
        NodeMonitorPeriod = result.GetValue(s_nodePeriod),
        TerminatedPodGcThreshold = result.GetValue(s_podGcThreshold),
        HorizontalPodAutoscalerSyncPeriod = result.GetValue(s_autoscalerPeriod),
        HorizontalPodAutoscalerDownscaleStabilization = result.GetValue(s_autoscalerStabilization),
        HorizontalPodAutoscalerCpuInitializationPeriod = result.GetValue(s_autoscalerCpuInitialization),
        HorizontalPodAutoscalerInitialReadinessDelay = result.GetValue(s_autoscalerReadinessDelay),
        HorizontalPodAutoscalerTolerance = result.GetValue(s_autoscalerTolerance),
        BindAddress = result.GetValue(s_bindAddress)!,
        HealthPort = result.GetValue(s_securePort) is > 0 and var port ? port : null,
        ConcurrentSyncs = s_workers.ToDictionary(w => w.Name, w => result.GetValue(w.Flag)),
    };
}
