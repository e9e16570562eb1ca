using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Api.Volumes;

namespace Trireme.Audit.Model;

/// <summary>Trireme's replicated storage, and the workloads that depend on it.</summary>
internal sealed class StorageModel(ClusterModel cluster)
{
    /// <summary>The nominal time from a node's failure until its pod runs elsewhere with its volumes.</summary>
    public static TimeSpan FailoverTime { get; } = TimeSpan.FromSeconds(45);

    /// <summary>Null if storage is not enabled, or its ConfigMaps cannot be read.</summary>
    public StorageReport? Report { get; } = ReadReport(cluster);

    public IReadOnlyList<Workload> Users =>
        field ??= [.. cluster.Workloads.Where(w => w.Pods.SelectMany(cluster.VolumesOf).Any(IsReplicated))];

    /// <summary>Why the loss of a domain would block volumes; null if it would not, or if that is unknown.</summary>
    public string? ImpactOf(Domain domain) => Report is { Error: null } ? Report.ImpactOfLosing(domain.Machines) : null;

    /// <summary>Whether all its state is replicated, so that Ceph fences its pods and they fail over.</summary>
    public bool FailsOver(Workload workload) =>
        workload.Kind is not ("Pod" or "DaemonSet")
        && (workload.Pods.Count > 0 ? workload.Pods : workload.Leaving) is { Count: > 0 } pods
        && FailoverSwitch.VolumeFailover.IsOn(cluster.Failover.Settings?.Metadata)
        && pods.All(pod =>
            ClaimsOf(pod).AllReplicated && cluster.Failover.PolicyOf(workload, pod).StateBeyondClaims is null
        )
        && workload.Patience is not null;

    /// <remarks>CSIDrivers are not read, so each is assumed to attach its volumes, which is the default.</remarks>
    public ClaimTraits ClaimsOf(Pod pod) => ClaimTraits.Of(pod, [.. cluster.VolumesOf(pod)], attaches: _ => true);

    private static bool IsReplicated(PersistentVolume volume) => volume.Spec?.Csi?.Driver == ReplicatedStorage.Driver;

    private static StorageReport? ReadReport(ClusterModel cluster)
    {
        var status = cluster.Find<ConfigMap>(ClusterModel.System, ReplicatedStorage.StatusConfigMap);
        var settings = cluster.Find<ConfigMap>(ClusterModel.System, ReplicatedStorage.SettingsConfigMap);
        return status is null && settings is null ? null : StorageReport.Of(status, cluster.Inventory.Now);
    }
}
