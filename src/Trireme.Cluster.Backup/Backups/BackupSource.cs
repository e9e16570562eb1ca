using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;

namespace Trireme.Cluster.Backups;

/// <summary>A volume, with what is needed to create its PersistentVolume and claim in another cluster.</summary>
public sealed record BackupSource(string Namespace, string Claim, string Volume, string Handle, long Capacity)
{
    /// <summary>The node of a local volume, whose handle is <c>local/VOLUME</c>. Null for a replicated one.</summary>
    public string? Node { get; init; }

    public string? StorageClass { get; init; }

    public string? VolumeMode { get; init; }

    public string? FsType { get; init; }

    public string? ReclaimPolicy { get; init; }

    public List<string>? AccessModes { get; init; }

    public List<string>? MountOptions { get; init; }

    public Dictionary<string, string>? Labels { get; init; }

    public Dictionary<string, string>? Annotations { get; init; }

    public Dictionary<string, string>? VolumeLabels { get; init; }

    internal bool IsShared => Handle.StartsWith("cephfs/", StringComparison.Ordinal);

    /// <summary>Whether its backups hold blocks instead of files.</summary>
    internal bool IsImage => Handle.StartsWith("rbd/", StringComparison.Ordinal);

    internal static string? HandleOf(PersistentVolume? volume) =>
        volume?.Spec?.Csi is { Driver: ReplicatedStorage.Driver } csi ? csi.VolumeHandle : null;

    /// <summary>Null unless the two are bound and the volume is local or replicated.</summary>
    internal static BackupSource? Of(PersistentVolumeClaim claim, PersistentVolume? volume)
    {
        if (volume?.Spec is not { } spec || spec.ClaimRef?.Uid != claim.Metadata.Uid)
        {
            return null;
        }

        var node = LocalVolumes.NodeOf(volume);
        if ((node is null ? HandleOf(volume) : $"local/{volume.Metadata.Name}") is not { } handle)
        {
            return null;
        }

        var capacity = spec.Capacity?.GetValueOrDefault("storage").LongValue ?? 0;
        return new(claim.Metadata.Namespace!, claim.Metadata.Name!, volume.Metadata.Name!, handle, capacity)
        {
            Node = node,
            StorageClass = spec.StorageClassName,
            VolumeMode = spec.VolumeMode,
            FsType = spec.Csi?.FsType,
            ReclaimPolicy = spec.PersistentVolumeReclaimPolicy,
            AccessModes = spec.AccessModes,
            MountOptions = spec.MountOptions,
            Labels = claim.Metadata.Labels,
            VolumeLabels = volume.Metadata.Labels,

            // Kubernetes' own annotations describe the old binding.
            Annotations = claim
                .Metadata.Annotations?.Where(a => !a.Key.Contains("kubernetes.io/", StringComparison.Ordinal))
                .ToDictionary(),
        };
    }

    /// <summary>The handle of another volume of the same kind.</summary>
    internal string HandleFor(string name) => $"{Handle.Split('/')[0]}/{name}";
}
