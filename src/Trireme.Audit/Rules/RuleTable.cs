using Trireme.Audit.Findings;

namespace Trireme.Audit.Rules;

/// <summary>The rules there are. Each has examples under its name in <c>tests/Trireme.Audit.Tests/Examples</c>.</summary>
public static class RuleTable
{
    /// <summary>In the order in which their findings of one level are shown.</summary>
    public static IReadOnlyList<Rule> All { get; } =
    [
        // The store
        new StoreVotersRule(), new StoreDownRule(), new StorePlacementRule(), new StoreVersionRule(), new StoreLearnerRule(), new StoreQuotaRule(), new StoreFragmentationRule(),
        new StoreStrainRule(), new StoreCorruptionChecksRule(), new StoreOneAddressRule(), new SnapshotsMissingRule(), new SnapshotsUnprovedRule(), new SnapshotsSameDiskRule(),

        // The control plane, and the ways to it
        new ApiServersRule(), new ElectedComponentsRule(), new ApiErrorsRule(), new EntranceOneMachineRule(), new EntranceOneBalancerRule(), new VirtualAddressHealthRule(),
        new DnsReplicasRule(), new DnsUpstreamRule(), new DnsNodeCacheRule(), new CertificatesExpiryRule(), new CertificatesSameDayRule(),
        new DangerousFlagsRule(), new StaticPodsDownRule(), new SystemMissingRule(),

        // What the API depends on
        new BackendDownRule(), new BackendSingleRule(), new WebhookCircleRule(), new WebhookTimeoutRule(), new KeyServiceCircleRule(), new AddonSingleRule(), new VitalPriorityRule(),
        new RegistryCircleRule(), new RegistryAlwaysRule(), new WebhookColdStartRule(), new WebhookLeasesRule(),

        // Machines
        new LossCascadeRule(), new CapacityRule(), new NodeDownRule(), new OneZoneRule(), new VersionSkewRule(), new ClockSkewRule(), new ClockSourceRule(), new NoFencingRule(),
        new AgentsDownRule(), new NodeAddressRule(), new NodeSupplyRule(), new NodePressureRule(), new NodeProblemRule(),

        // Storage
        new VolumeTiedRule(), new VolumeOneServerRule(), new VolumeUnboundRule(),
        new StorageDegradedRule(), new StorageFillingRule(), new StoragePlacementRule(), new StorageOrphansRule(), new BackupCoverageRule(),

        // Workloads
        new SingleReplicaRule(), new BarePodRule(), new ReplicasTogetherRule(), new OnePlaceRule(), new NoSpreadRule(), new HostPortRule(), new SlowEvictionRule(), new CannotRestartRule(),
        new QuotaFullRule(), new ServiceEndpointsRule(), new RolloutDowntimeRule(), new ProbeMissingRule(), new ProbeIdenticalRule(), new ProbePortRule(), new AutoscalerMinimumRule(),
        new AutoscalerIdleRule(), new BudgetMissingRule(), new BudgetBlocksRule(), new BudgetIdleRule(), new BudgetOverlapRule(), new BudgetUnhealthyPodsRule(),
        new MajorityTogetherRule(), new RolloutStuckRule(), new ReplicasDownRule(), new SpreadBlocksRule(), new IngressBackendRule(), new RouteRestrictionRule(),
        new RouteAnnotationRule(), new ZonePinnedRule(), new VolumeSharedRule(), new VolumeEphemeralRule(), new RolloutTwoWritersRule(),

        // Trireme's failover
        new FailoverDisabledRule(), new SingleWriterUnfencedRule(), new FailoverAnnotationRule(),

        // Manifests
        new ManifestInvalidRule(), new ManifestConflictRule(),
    ];
}
