using Trireme.Api.Models;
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
        && pods.All(CanMove)
        && workload.Patience is not null;

    private bool CanMove(Pod pod)
    {
        var claims = VolumeClaims.NamesOf(pod).Count();
        if (claims == 0 || cluster.VolumesOf(pod).Count(IsReplicated) != claims)
        {
            return false;
        }

        var withoutClaims = pod.Spec!.Clone();
        withoutClaims.Volumes!.RemoveAll(volume => VolumeClaims.NameOf(pod, volume) is not null);
        var podNamespace = cluster.Find<Namespace>(null, pod.Namespace)?.Metadata;
        var anyOwner = new FailoverOwner("apps/v1", "ReplicaSet");
        return PodFailover.Classify(pod.Metadata, withoutClaims, anyOwner, podNamespace) == FailoverClass.Stateless;
    }

    private static bool IsReplicated(PersistentVolume volume) => volume.Spec?.Csi?.Driver == ReplicatedStorage.Driver;

    private static StorageReport? ReadReport(ClusterModel cluster)
    {
        var status = cluster.Find<ConfigMap>(ClusterModel.System, ReplicatedStorage.StatusConfigMap);
        var settings = cluster.Find<ConfigMap>(ClusterModel.System, ReplicatedStorage.SettingsConfigMap);
        return status is null && settings is null ? null : StorageReport.Of(status, cluster.Inventory.Now);
    }
}
