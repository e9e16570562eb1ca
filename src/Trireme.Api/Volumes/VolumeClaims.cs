using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Selectors;

namespace Trireme.Api.Volumes;

/// <summary>Which volume would do for which claim; see https://kubernetes.io/docs/concepts/storage/persistent-volumes/#binding.</summary>
public static class VolumeClaims
{
    /// <summary>Annotation of a claim: its binding is complete, in both directions.</summary>
    public const string BindCompleted = "pv.kubernetes.io/bind-completed";

    /// <summary>Annotation of a volume or claim: not its author but a controller chose the other side, and may take that back.</summary>
    public const string BoundByController = "pv.kubernetes.io/bound-by-controller";

    /// <summary>Annotation of a claim: the node for which a volume is to be made.</summary>
    public const string SelectedNode = "volume.kubernetes.io/selected-node";

    /// <summary>Annotation of a StorageClass that claims get which name none.</summary>
    public const string IsDefaultClass = "storageclass.kubernetes.io/is-default-class";

    /// <summary>Finalizer of a claim that pods may use.</summary>
    public const string ClaimProtection = "kubernetes.io/pvc-protection";

    /// <summary>Finalizer of a volume that a claim may be bound to.</summary>
    public const string VolumeProtection = "kubernetes.io/pv-protection";

    /// <summary>Finalizer that keeps a VolumeAttributesClass while claims or volumes name it.</summary>
    public const string AttributesClassProtection = "kubernetes.io/vac-protection";

    private const string NoProvisioner = "kubernetes.io/no-provisioner";

    /// <summary>Whether the claim has its volume for good.</summary>
    public static bool IsBound(PersistentVolumeClaim claim)
    {
        return !string.IsNullOrEmpty(claim.Spec?.VolumeName) && claim.Metadata.Annotations?.ContainsKey(BindCompleted) == true;
    }

    /// <summary>Name of the claim behind a pod's volume, which is made for an ephemeral one; null for a volume without a claim.</summary>
    public static string? NameOf(Pod pod, Volume volume) => volume.Ephemeral is not null ? $"{pod.Metadata.Name}-{volume.Name}" : volume.PersistentVolumeClaim?.ClaimName;

    /// <summary>Names of all claims that a pod uses.</summary>
    public static IEnumerable<string> NamesOf(Pod pod) => (pod.Spec?.Volumes ?? []).Select(v => NameOf(pod, v)).OfType<string>().Where(n => n.Length > 0);

    /// <summary>Whether the claim was made for this pod; one that only has the name is somebody else's, with data in it.</summary>
    public static bool IsMadeFor(PersistentVolumeClaim claim, Pod pod) => claim.Metadata.OwnerReferences?.Exists(o => o.Controller == true && o.Uid == pod.Metadata.Uid) == true;

    /// <summary>Whether the volume is kept for this claim: by its uid, or, set by hand, by its name alone.</summary>
    public static bool IsFor(PersistentVolume volume, PersistentVolumeClaim claim)
    {
        return volume.Spec?.ClaimRef is { } reference
            && reference.Namespace == claim.Metadata.Namespace && reference.Name == claim.Metadata.Name
            && (string.IsNullOrEmpty(reference.Uid) || reference.Uid == claim.Metadata.Uid);
    }

    /// <summary>The volume as it is kept for the claim from now on. By this, the first step of a binding, nobody else can choose it.</summary>
    public static PersistentVolume Keep(PersistentVolume volume, PersistentVolumeClaim claim)
    {
        var kept = volume.Clone();
        if (kept.Spec!.ClaimRef is null)
        {
            (kept.Metadata.Annotations ??= [])[BoundByController] = "yes";
        }

        kept.Spec.ClaimRef = ReferenceTo(claim);
        kept.Spec.ClaimRef.ResourceVersion = claim.Metadata.ResourceVersion;
        return kept;
    }

    /// <summary>How a volume names its claim.</summary>
    public static ObjectReference ReferenceTo(PersistentVolumeClaim claim) => new()
    {
        Kind = PersistentVolumeClaim.Resource.Kind,
        ApiVersion = PersistentVolumeClaim.Resource.ApiVersion,
        Namespace = claim.Metadata.Namespace,
        Name = claim.Metadata.Name,
        Uid = claim.Metadata.Uid,
    };

    /// <summary>Whether claims of a class get their volume only when a pod needs it, and so near it.</summary>
    public static bool BindsLate(StorageClass? storageClass) => storageClass?.VolumeBindingMode == VolumeBindingMode.WaitForFirstConsumer;

    /// <summary>Whether claims that name no class get this one; of several the newest counts.</summary>
    public static bool IsDefault(StorageClass storageClass) => storageClass.Metadata.Annotations?.GetValueOrDefault(IsDefaultClass) == "true";

    /// <summary>Whether somebody makes volumes of a class.</summary>
    public static bool IsProvisioned(StorageClass? storageClass) => storageClass?.Provisioner is { Length: > 0 } and not NoProvisioner;

    /// <summary>Whether the volume is large enough and of the kind, classes and labels that the claim asks for.</summary>
    public static bool Satisfies(PersistentVolume volume, PersistentVolumeClaim claim)
    {
        return IsLargeEnough(volume, claim)
            && (volume.Spec?.StorageClassName ?? "") == (claim.Spec?.StorageClassName ?? "")
            && (volume.Spec?.VolumeAttributesClassName ?? "") == (claim.Spec?.VolumeAttributesClassName ?? "")
            && (claim.Spec?.AccessModes ?? []).TrueForAll(m => volume.Spec?.AccessModes?.Contains(m) == true)
            && (claim.Spec?.Selector is not { } selector || LabelRequirements.Of(selector).Matches(volume.Metadata.Labels));
    }

    /// <summary>The volume that is kept for the claim, else the smallest one that is free and satisfies it; null for none.</summary>
    /// <param name="volumes">All volumes.</param>
    /// <param name="claim">The claim.</param>
    /// <param name="isEligible">A further condition on either; null for none.</param>
    public static PersistentVolume? Choose(IEnumerable<PersistentVolume> volumes, PersistentVolumeClaim claim, Func<PersistentVolume, bool>? isEligible = null)
    {
        return volumes
            .Where(v => v.Metadata.DeletionTimestamp is null
                && (IsFor(v, claim) ? IsLargeEnough(v, claim) : v.Spec is { ClaimRef: null } && Satisfies(v, claim))
                && isEligible?.Invoke(v) != false)
            .OrderBy(v => v.Spec!.ClaimRef is null).ThenBy(v => Size(v.Spec!.Capacity)).ThenBy(v => v.Metadata.Name, StringComparer.Ordinal)
            .FirstOrDefault();
    }

    private static bool IsLargeEnough(PersistentVolume volume, PersistentVolumeClaim claim) =>
        (volume.Spec?.VolumeMode ?? PersistentVolumeMode.Filesystem) == (claim.Spec?.VolumeMode ?? PersistentVolumeMode.Filesystem)
        && Size(volume.Spec?.Capacity) >= Size(claim.Spec?.Resources?.Requests);

    private static Quantity Size(Dictionary<string, Quantity>? quantities) => quantities?.TryGetValue("storage", out var size) == true ? size : default;
}
