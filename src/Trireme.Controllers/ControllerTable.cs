using Trireme.Api;
using Trireme.Controllers.AdmissionPolicies;
using Trireme.Controllers.BootstrapTokens;
using Trireme.Controllers.CertificateSigning;
using Trireme.Controllers.ClusterDns;
using Trireme.Controllers.ClusterRoles;
using Trireme.Controllers.CronJobs;
using Trireme.Controllers.DaemonSets;
using Trireme.Controllers.Deployments;
using Trireme.Controllers.Disruption;
using Trireme.Controllers.Endpoints;
using Trireme.Controllers.EndpointSlices;
using Trireme.Controllers.GarbageCollection;
using Trireme.Controllers.Jobs;
using Trireme.Controllers.LoadBalancing;
using Trireme.Controllers.Namespaces;
using Trireme.Controllers.NodeIpam;
using Trireme.Controllers.NodeLifecycle;
using Trireme.Controllers.Outages;
using Trireme.Controllers.PersistentVolumes;
using Trireme.Controllers.PodAutoscalers;
using Trireme.Controllers.PodGc;
using Trireme.Controllers.Rebalancing;
using Trireme.Controllers.ReplicaSets;
using Trireme.Controllers.ResourceClaims;
using Trireme.Controllers.RootCa;
using Trireme.Controllers.Runtime;
using Trireme.Controllers.ServiceAccounts;
using Trireme.Controllers.ServiceCidrs;
using Trireme.Controllers.StatefulSets;
using Trireme.Controllers.Timeline;
using Trireme.Controllers.Unattended;

namespace Trireme.Controllers;

/// <summary>The controllers there are, by upstream's names.</summary>
public static class ControllerTable
{
    // Two names in --controllers for the halves of one controller.
    private const string Rebalancing = "rebalancing-controller";
    private const string DnsSpread = "cluster-dns-spread-controller";

    // In order of start. A controller that its options make pointless is made as null.
    private static readonly (string Name, Func<ControllerContext, IController?> Create)[] s_all =
    [
        ("namespace-controller", c => new NamespaceController(c)),
        ("serviceaccount-controller", c => new ServiceAccountController(c)),
        ("serviceaccount-token-controller", c => new ServiceAccountTokenController(c)),
        ("root-ca-certificate-publisher-controller", c => c.Options.RootCaFile is null ? null : new RootCaPublisher(c)),
        ("replicaset-controller", c => new ReplicaSetController(c)),
        ("replicationcontroller-controller", c => new ReplicationControllerController(c)),
        ("deployment-controller", c => new DeploymentController(c)),
        ("daemonset-controller", c => new DaemonSetController(c)),
        ("statefulset-controller", c => new StatefulSetController(c)),
        ("job-controller", c => new JobController(c)),
        ("cronjob-controller", c => new CronJobController(c)),
        ("ttl-after-finished-controller", c => new TtlAfterFinishedController(c)),
        ("horizontal-pod-autoscaler-controller", c => new HorizontalPodAutoscalerController(c)),
        ("disruption-controller", c => new DisruptionController(c)),
        ("endpointslice-controller", c => new EndpointSliceController(c)),
        ("endpointslice-mirroring-controller", c => new EndpointSliceMirroringController(c)),
        ("endpoints-controller", c => new EndpointsController(c)),
        ("service-cidr-controller", c => new ServiceCidrController(c)),
        ("ipaddress-controller", c => new IPAddressController(c)),
        ("service-lb-controller", c => new LoadBalancerController(c)),
        ("garbage-collector-controller", c => new GarbageCollector(c)),
        ("node-ipam-controller", c => c.Options.AllocateNodeCidrs ? new NodeIpamController(c) : null),
        ("node-lifecycle-controller", c => new NodeLifecycleController(c, c.Shared<NodeDisruption>())),
        ("taint-eviction-controller", c => new TaintEvictionController(c, c.Shared<NodeDisruption>())),
        ("persistentvolume-binder-controller", c => new PersistentVolumeController(c)),
        ("persistentvolume-attach-detach-controller", c => new AttachDetachController(c)),
        ("persistentvolumeclaim-protection-controller", c => new ClaimProtectionController(c)),
        ("persistentvolume-protection-controller", c => new VolumeProtectionController(c)),
        ("volumeattributesclass-protection-controller", c => c.Options.EmulatedVersion.Lacks("VolumeAttributesClass") ? null : new AttributesClassProtectionController(c)),
        ("ephemeral-volume-controller", c => new EphemeralVolumeController(c)),
        ("resourceclaim-controller", c => c.Options.EmulatedVersion.Lacks("DynamicResourceAllocation") ? null : new ResourceClaimController(c)),
        ("resourceclaim-release-controller", c => c.Options.EmulatedVersion.Lacks("DynamicResourceAllocation") ? null : new ClaimReleaseController(c)),
        ("device-taint-eviction-controller", c => c.Options.EmulatedVersion.Lacks("DRADeviceTaints") ? null : new DeviceTaintEvictionController(c)),
        ("pod-garbage-collector-controller", c => new PodGcController(c)),
        ("certificatesigningrequest-signing-controller", c => c.Options is { ClusterSigningCertFile: not null, ClusterSigningKeyFile: not null } ? new CertificateSigningController(c) : null),
        ("podcertificaterequest-cleaner-controller", c => c.Options.FeatureGates.HasFlag(FeatureGates.PodCertificates) ? new PodCertificateRequestCleaner(c) : null),
        ("kube-apiserver-serving-clustertrustbundle-publisher-controller",
            c => c.Options.FeatureGates.HasFlag(FeatureGates.TrustBundles) && c.Options.RootCaFile is { } file ? new TrustBundlePublisher(c, file) : null),
        ("token-cleaner-controller", c => new TokenCleaner(c)),
        ("clusterrole-aggregation-controller", c => new ClusterRoleAggregationController(c)),
        ("validatingadmissionpolicy-status-controller", c => new PolicyStatusController(c)),
        ("cluster-dns-autoscaler-controller", c => new ClusterDnsController(c)),
        (DnsSpread, c => IsEnabled(c.Options.Controllers, Rebalancing) ? null : new RebalancingController(c) { MovesOtherWorkloads = false }),
        (Rebalancing, c => new RebalancingController(c) { MovesClusterDns = IsEnabled(c.Options.Controllers, DnsSpread) }),
        ("surge-drain-controller", c => new SurgeDrainController(c)),
        ("image-prefetch-controller", c => new ImagePrefetchController(c)),
        ("outage-controller", c => c.Options is { RecordsOutages: true, LeaderElect: true } ? new OutageController(c) : null),
        ("timeline-controller", c => c.Options.RecordsOutages ? new TimelineController(c) : null),
        ("unattended-objects-controller", c => new UnattendedController(c)),
    ];

    /// <summary>The middles of upstream's flags <c>--concurrent-…-syncs</c>.</summary>
    public static IReadOnlyList<string> ConcurrentSyncs { get; } =
    [
        "deployment", "replicaset", "rc", "endpoint", "service-endpoint", "namespace", "gc", "daemonset", "statefulset", "job", "cron-job", "ttl-after-finished",
        "horizontal-pod-autoscaler",
    ];

    /// <summary>Whether a word of <c>--controllers</c> means any.</summary>
    public static bool IsKnown(string word) => s_all.Any(a => IsEnabled([word.StartsWith('-') ? word[1..] : word], a.Name));

    /// <summary>Makes the controllers that the options choose.</summary>
    internal static List<IController> Create(ControllerContext context) =>
        [.. s_all.Where(a => IsEnabled(context.Options.Controllers, a.Name)).Select(a => a.Create(context)).OfType<IController>()];

    /// <summary>As <c>--controllers</c>: a name or its denial decides; otherwise <c>*</c> does. Names go with or without <c>-controller</c>.</summary>
    public static bool IsEnabled(IReadOnlyList<string> chosen, string name)
    {
        const string suffix = "-controller";
        var shortName = name.EndsWith(suffix, StringComparison.Ordinal) ? name[..^suffix.Length] : name;
        if (chosen.Contains(name) || chosen.Contains(shortName))
        {
            return true;
        }

        return !chosen.Contains("-" + name) && !chosen.Contains("-" + shortName) && chosen.Contains("*");
    }
}
