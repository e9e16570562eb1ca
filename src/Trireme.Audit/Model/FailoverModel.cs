using Trireme.Api;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Pods;

namespace Trireme.Audit.Model;

/// <summary>How long this cluster takes to recover a workload from the failure of one node.</summary>
internal sealed class FailoverModel(ClusterModel cluster)
{
    public const string EnableCommand = "trireme failover enable";

    /// <summary>Whether every machine has the failure detector and self-fencing.</summary>
    /// <remarks>The switches prove nothing, because they outlive a rollback.</remarks>
    public bool IsSupported { get; } =
        cluster.ControlPlane.IsTrireme
        && cluster.Machines.Count > 0
        && cluster.Machines.All(machine => machine.Facts.SupportsFailover == true);

    /// <summary>The Namespace with the switches, or null if it cannot be read.</summary>
    public Namespace? Settings { get; } = cluster.Find<Namespace>(null, FailoverSwitches.NamespaceName);

    /// <summary>Until Services stop using the pods of a failed node.</summary>
    public TimeSpan Traffic => IsSupported ? FailoverTimings.Traffic : NodeGracePeriod;

    // A replacement may start on any node of the architecture, so all of those need the mirror.
    private HashSet<string?> MirroredNodes =>
        field ??= [
            .. cluster
                .Machines.GroupBy(machine => machine.Node.Label(WellKnownLabels.Architecture))
                .Where(peers => peers.Count() > 1 && peers.All(machine => machine.Facts.MirrorsImages == true))
                .SelectMany(peers => peers.Select(machine => machine.Node.Name)),
        ];

    private bool IsFast => IsSupported && FailoverSwitches.Of(Settings?.Metadata).FastFailover;

    private TimeSpan NodeGracePeriod => TimeSpan.FromSeconds(cluster.ControlPlane.IsTrireme ? 20 : 50);

    public static string Format(TimeSpan time) =>
        time < TimeSpan.FromMinutes(1)
            ? $"{Math.Ceiling(time.TotalSeconds)} s"
            : $"{Math.Ceiling(time.TotalMinutes)} min";

    /// <summary>Until a pod is rescheduled, or null if that takes an operator.</summary>
    public TimeSpan? RecoveryOf(Workload workload)
    {
        if (IsSelfFenced(workload))
        {
            return FailoverTimings.Fenced;
        }

        if (cluster.Storage.FailsOver(workload))
        {
            // The template of an unknown controller is a pod, which has the default tolerations.
            var waits = workload.IsScaled
                ? HasOwnToleration(workload)
                : workload.Pods.Any(pod => PodFailover.HasOwnToleration(null, pod.Spec));
            return StorageModel.FailoverTime
                + (waits || WhyWaits(workload) is not null ? workload.Patience : TimeSpan.Zero);
        }

        if (workload.Kind is "Pod" or "DaemonSet" || (workload.Kind == "StatefulSet" && !cluster.ControlPlane.IsFenced))
        {
            return null;
        }

        if (!IsFast)
        {
            return workload.Patience + NodeGracePeriod;
        }

        return QualifiesForFastFailover(workload)
            ? FailoverTimings.Stateless
            : workload.Patience + FailoverTimings.Confirmation;
    }

    /// <summary>Whether other nodes serve its images while their registry is down.</summary>
    public bool HasMirroredImages(Workload workload) =>
        workload.Serving.Count > 0 && workload.Serving.All(pod => MirroredNodes.Contains(pod.Spec?.NodeName));

    /// <summary>Whether a drain adds a pod before it evicts one.</summary>
    public bool SurgesInDrains(Workload workload) =>
        IsSupported
        && FailoverSwitch.SurgeDrains.IsOn(Settings?.Metadata)
        && workload.Object is Deployment deployment
        && SurgePolicy.WhyNoSurge(deployment, NamespaceOf(workload)) is null
        && Is(workload, FailoverClass.Stateless);

    public bool IsSelfFenced(Workload workload) => IsSupported && Is(workload, FailoverClass.Fenced);

    /// <summary>Whether only the cluster's switch keeps a workload from failing over at once.</summary>
    public bool AwaitsSwitch(Workload workload) =>
        IsSupported && Settings is not null && !IsFast && QualifiesForFastFailover(workload);

    /// <summary>Whether only its own toleration does.</summary>
    public bool AwaitsToleration(Workload workload) =>
        IsFast && Is(workload, FailoverClass.Stateless) && HasOwnToleration(workload) && WhyWaits(workload) is null;

    /// <summary>Whether the annotation would let a single writer continue on another node with its data.</summary>
    public bool CouldSelfFence(Workload workload) =>
        IsSupported
        && cluster.Knows<Namespace>()
        && cluster.Knows<PersistentVolume>()
        && cluster.Knows<PersistentVolumeClaim>()
        && workload is { IsScaled: true, Least: 1, HostData: null, Serving: [var pod] }
        && Is(workload, FailoverClass.SingleWriter)
        && !cluster.Storage.FailsOver(workload)
        && cluster.Placement.Eligible(workload, pod).Skip(1).Any();

    /// <summary>What alone in its manifest makes it wait for a failed node; null if nothing does.</summary>
    public Restriction? AwaitsPermission(Workload workload) =>
        (IsFast && Is(workload, FailoverClass.Stateless)) || cluster.Storage.FailsOver(workload)
            ? WhyWaits(workload)
            : null;

    public static FailoverOwner OwnerOf(Workload workload) =>
        workload.Object switch
        {
            Deployment deployment when workload.Kind == "Deployment" => FailoverOwner.Of(deployment),

            // The ReplicaSet may belong to a controller that is not read, so it counts as a custom one.
            Pod => new(null, workload.Kind is "Pod" or "DaemonSet" ? null : workload.Kind),
            _ => new("apps/v1", workload.Kind),
        };

    public WorkloadPolicy PolicyOf(Workload workload, Pod pod) =>
        new(pod.Metadata, pod.Spec ?? new(), OwnerOf(workload), NamespaceOf(workload));

    private static bool HasOwnToleration(Workload workload) =>
        PodFailover.HasOwnToleration(workload.Spec, null)
        || workload.Pods.Any(pod => PodFailover.HasOwnToleration(null, pod.Spec));

    private bool QualifiesForFastFailover(Workload workload) =>
        workload.Object is Deployment
        && Is(workload, FailoverClass.Stateless)
        && !HasOwnToleration(workload)
        && WhyWaits(workload) is null;

    private bool Is(Workload workload, FailoverClass expected) =>
        PoliciesOf(workload).All(policy => policy.Class == expected);

    private Restriction? WhyWaits(Workload workload) =>
        PoliciesOf(workload)
            .Select(policy => policy.Loss ?? policy.TieToFailedNode)
            .FirstOrDefault(restriction => restriction is not null);

    // Pods decide where there are any, since a webhook or a user may have changed them.
    private IEnumerable<WorkloadPolicy> PoliciesOf(Workload workload) =>
        workload.Pods.Count == 0
            ? [new WorkloadPolicy(workload.PodMetadata, workload.Spec, OwnerOf(workload), NamespaceOf(workload))]
            : workload.Pods.Select(pod => PolicyOf(workload, pod));

    private ObjectMeta? NamespaceOf(Workload workload) => cluster.Find<Namespace>(null, workload.Namespace)?.Metadata;
}
