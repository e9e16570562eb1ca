using Trireme.Api;
using Trireme.Client.LeaderElection;
using Trireme.Component.Lifetime;

namespace Trireme.Controllers;

/// <summary>What a controller manager is told when it starts.</summary>
public sealed record ControllerManagerOptions
{
    /// <summary>Campaign for the Lease before acting. Without it this must be the only instance.</summary>
    public bool LeaderElect { get; init; } = true;

    /// <summary>The Lease, and this candidate for it.</summary>
    public LeaderElectionOptions Election { get; init; } = new() { Name = "kube-controller-manager" };

    /// <summary>Which controllers run: <c>*</c>, names, and <c>-name</c> to leave one out, as <c>--controllers</c>.</summary>
    public IReadOnlyList<string> Controllers { get; init; } = ["*"];

    /// <summary>Range from which each node gets a part for its pods; or one of each family, with a comma between.</summary>
    public string ClusterCidr { get; init; } = ClusterDefaults.PodRange;

    public string ServiceClusterIpRange { get; init; } = ClusterDefaults.ServiceRange;

    /// <summary>Length of a node's part of the IPv4 range of <see cref="ClusterCidr"/>.</summary>
    public int NodeCidrMaskSize { get; init; } = 24;

    /// <summary>The same for IPv6; null for 64, or as much more as leaves room for 256 nodes.</summary>
    public int? NodeCidrMaskSizeIPv6 { get; init; }

    public bool AllocateNodeCidrs { get; init; } = true;

    /// <summary>False withdraws the addresses that the built-in load balancer has assigned.</summary>
    public bool LoadBalancer { get; init; } = true;

    /// <summary>Whether Trireme's proxies enforce NetworkPolicies.</summary>
    public bool NetworkPolicy { get; init; } = true;

    /// <summary>Address that a healthy server has; Services of type LoadBalancer are reached there when there is no pool. Null without one.</summary>
    public System.Net.IPAddress? VirtualIP { get; init; }

    /// <summary>File with the CA bundle that pods need to trust the API; published in each namespace. Null publishes none.</summary>
    public string? RootCaFile { get; init; }

    /// <summary>CA that signs certificate requests of nodes; null leaves them to others.</summary>
    public string? ClusterSigningCertFile { get; init; }

    public string? ClusterSigningKeyFile { get; init; }

    /// <summary>Serving certificate of an API server: no node gets one of the names and addresses in it. Null when it is not known.</summary>
    public string? ApiServerCertFile { get; init; }

    /// <summary>Longest life of a signed certificate.</summary>
    public TimeSpan ClusterSigningDuration { get; init; } = TimeSpan.FromDays(365);

    /// <summary>How long a node may be silent before it counts as lost.</summary>
    public TimeSpan NodeMonitorGracePeriod { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>How often the nodes' signs of life are looked at.</summary>
    public TimeSpan NodeMonitorPeriod { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Ended pods beyond this number are removed, oldest first; 0 keeps all.</summary>
    public int TerminatedPodGcThreshold { get; init; } = 12500;

    /// <summary>How often each HorizontalPodAutoscaler measures and decides.</summary>
    public TimeSpan HorizontalPodAutoscalerSyncPeriod { get; init; } = TimeSpan.FromSeconds(15);

    /// <summary>How long pods are kept after they were last needed, where an autoscaler does not say.</summary>
    public TimeSpan HorizontalPodAutoscalerDownscaleStabilization { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>How far use may be from its target before an autoscaler acts, as a part of the target.</summary>
    public double HorizontalPodAutoscalerTolerance { get; init; } = 0.1;

    /// <summary>How long after its start a pod's processor use counts only while it is ready.</summary>
    public TimeSpan HorizontalPodAutoscalerCpuInitializationPeriod { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>A pod that is unready since this time after its start has never been ready, for an autoscaler.</summary>
    public TimeSpan HorizontalPodAutoscalerInitialReadinessDelay { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>Address of the health server.</summary>
    public System.Net.IPAddress BindAddress { get; init; } = System.Net.IPAddress.Loopback;

    /// <summary>Port of the health server; null for none.</summary>
    public int? HealthPort { get; init; } = Ports.ControllerManager;

    /// <summary>HTTPS (self-signed) on the health port, as upstream's secure port.</summary>
    public bool HealthTls { get; init; } = true;

    /// <summary>Workers per controller, by the middle of its flag: <c>deployment</c> for <c>--concurrent-deployment-syncs</c>.</summary>
    public IReadOnlyDictionary<string, int> ConcurrentSyncs { get; init; } = new Dictionary<string, int>();

    /// <summary>The version that the API servers emulate; controllers of kinds that came later do not run.</summary>
    public EmulatedVersion EmulatedVersion { get; init; }

    /// <summary>The gates that are on. The API servers must have them too.</summary>
    public FeatureGates FeatureGates { get; init; }

    /// <summary>Seed of names and pauses that are chosen by chance, for tests; null draws one.</summary>
    public int? Seed { get; init; }

    /// <summary>Makes what tells that this process stood still.</summary>
    public Func<TimeProvider, HaltWatch> WatchHalts { get; init; } = HaltWatch.CountingCollections;

    /// <summary>By name of each node that this process simulates: since when it has no power, as a timestamp, or null while it has. Other nodes are judged by their Leases.</summary>
    /// <remarks>Asked before each look at the nodes. Null in real clusters, where nobody knows that.</remarks>
    public Func<CancellationToken, Task<IReadOnlyDictionary<string, long?>>>? NodeOutages { get; init; }

    /// <summary>Whether the operator has run <c>trireme automation pause</c>.</summary>
    public Func<bool> IsAutomationPaused { get; init; } = static () => false;

    /// <summary>Whether the cluster is being turned off, or waits for its machines to start again.</summary>
    public Func<bool> IsClusterOff { get; init; } = static () => false;

    /// <summary>Whether outages are recorded in kube-system. Managers in tests and simulations leave it off.</summary>
    public bool RecordsOutages { get; init; }

    /// <summary>Workers of a controller.</summary>
    public int Workers(string controller, int fallback) => ConcurrentSyncs.TryGetValue(controller, out var workers) && workers > 0 ? workers : fallback;
}
