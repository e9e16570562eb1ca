using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;

namespace Trireme.Api.Volumes;

/// <summary>Volumes on a node's own disk, which the node's kubelet makes for claims and removes after them.</summary>
/// <remarks>
/// A volume's name follows from its claim alone. So one claim gets one volume, whoever tries how often and on however many nodes: the first one that is created counts.
/// </remarks>
public static class LocalVolumes
{
    /// <summary>What a StorageClass names as its provisioner.</summary>
    public const string Provisioner = "trireme.dev/local";

    /// <summary>Annotation of a volume: who made it, and removes it.</summary>
    public const string ProvisionedBy = "pv.kubernetes.io/provisioned-by";

    /// <summary>Annotation of a claim: who is to make a volume for it.</summary>
    public const string WantedOf = "volume.kubernetes.io/storage-provisioner";

    /// <summary>Annotation of a volume: "true" or "false", whether a project quota limits it to its capacity.</summary>
    public const string EnforceSize = "trireme.dev/enforce-size";

    /// <summary>Selectable field of claims and volumes: the node that makes or holds the volume.</summary>
    public const string NodeField = $"metadata.annotations[{VolumeClaims.SelectedNode}]";

    /// <summary>Name of the volume for a claim.</summary>
    public static string NameFor(string claimUid) => "pvc-" + claimUid;

    /// <summary>Whether a node is to make a volume for the claim.</summary>
    public static bool IsWantedOn(PersistentVolumeClaim claim, string node) =>
        claim.Metadata.DeletionTimestamp is null && string.IsNullOrEmpty(claim.Spec?.VolumeName)
        && claim.Metadata.Annotations is { } annotations
        && annotations.GetValueOrDefault(VolumeClaims.SelectedNode) == node && annotations.GetValueOrDefault(WantedOf) == Provisioner;

    /// <summary>The node that made the volume; null for a volume from elsewhere.</summary>
    public static string? NodeOf(PersistentVolume volume) =>
        volume.Metadata.Annotations is { } annotations && annotations.GetValueOrDefault(ProvisionedBy) == Provisioner
            ? annotations.GetValueOrDefault(VolumeClaims.SelectedNode)
            : null;

    /// <summary>The volume that a node makes for a claim.</summary>
    /// <param name="claim">The claim.</param>
    /// <param name="node">Name of the node.</param>
    /// <param name="path">Where it lies there.</param>
    /// <param name="reclaimPolicy">That of the claim's class.</param>
    public static PersistentVolume Make(PersistentVolumeClaim claim, string node, string path, string reclaimPolicy) => new()
    {
        Metadata = new ObjectMeta
        {
            Name = NameFor(claim.Metadata.Uid!),
            Annotations = new() { [ProvisionedBy] = Provisioner, [VolumeClaims.SelectedNode] = node },
        },
        Spec = new PersistentVolumeSpec
        {
            Capacity = new() { ["storage"] = claim.Spec?.Resources?.Requests?.GetValueOrDefault("storage") ?? default },
            AccessModes = claim.Spec?.AccessModes,
            VolumeMode = PersistentVolumeMode.Filesystem,
            StorageClassName = claim.Spec?.StorageClassName,
            PersistentVolumeReclaimPolicy = reclaimPolicy,
            Local = new LocalVolumeSource { Path = path },
            ClaimRef = VolumeClaims.ReferenceTo(claim),
            NodeAffinity = new VolumeNodeAffinity
            {
                Required = new NodeSelector
                {
                    NodeSelectorTerms = [new NodeSelectorTerm { MatchExpressions = [new NodeSelectorRequirement { Key = WellKnownLabels.Hostname, Operator = "In", Values = [node] }] }],
                },
            },
        },
    };

    /// <summary>Whether a volume is the one that this node makes for the claim, apart from its place and mount options there and from what becomes of it.</summary>
    public static bool IsMadeFor(PersistentVolume volume, PersistentVolumeClaim claim, string node)
    {
        var expected = Make(claim, node, volume.Spec?.Local?.Path ?? "", volume.Spec?.PersistentVolumeReclaimPolicy ?? "");
        expected.Spec!.MountOptions = volume.Spec?.MountOptions;
        return volume.Metadata is { Labels: null or { Count: 0 }, OwnerReferences: null or { Count: 0 } }
            && volume.Metadata.Name == expected.Metadata.Name
            && NodeOf(volume) == node
            && ModelJson.JsonEquals(volume.Spec!, expected.Spec!);
    }
}
