using System.Globalization;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Kubelet.Volumes.Csi.V1;

namespace Trireme.Kubelet.Volumes.Csi;

/// <summary>What a pod wants of a driver, whether by a claim or by a volume that is written into it.</summary>
/// <param name="Pod">The pod.</param>
/// <param name="Name">As <see cref="Publication.Name"/>.</param>
/// <param name="Source">Driver, handle, attributes and secrets.</param>
/// <param name="Persistent">Null for one that is written into the pod.</param>
/// <param name="IsReadOnly">Whether no container of the pod may write to it.</param>
internal sealed record PodVolume(Pod Pod, string Name, CSIPersistentVolumeSource Source, PersistentVolumeSpec? Persistent, bool IsReadOnly)
{
    public CsiVolumeId Id => new(Source.Driver!, Source.VolumeHandle!);

    public bool IsBlock => Persistent?.VolumeMode == PersistentVolumeMode.Block;

    /// <summary>Whose it is; null for one that is written into the pod.</summary>
    public NamespacedName? Claim => Persistent?.ClaimRef is { } claim ? new NamespacedName(claim.Namespace ?? "", claim.Name ?? "") : null;

    /// <summary>A pod that names one claim twice gets the volume once.</summary>
    public static PodVolume Claimed(Pod pod, string claim, PersistentVolume volume) => new(
        pod, volume.Metadata.Name!, volume.Spec!.Csi!, volume.Spec,
        volume.Spec.Csi!.ReadOnly || pod.Spec!.Volumes!.TrueForAll(v => VolumeClaims.NameOf(pod, v) != claim || v.PersistentVolumeClaim?.ReadOnly == true));

    public static PodVolume Inline(Pod pod, string name, CSIVolumeSource inline)
    {
        var source = new CSIPersistentVolumeSource
        {
            Driver = inline.Driver,
            VolumeHandle = "csi-" + CsiVolumeId.Digest(pod.Uid() + name),
            FsType = inline.FsType,
            VolumeAttributes = inline.VolumeAttributes,
            NodePublishSecretRef = inline.NodePublishSecretRef is { } secret ? new SecretReference { Namespace = pod.Namespace(), Name = secret.Name } : null,
        };
        return new PodVolume(pod, name, source, null, inline.ReadOnly == true);
    }

    public bool Allows(string accessMode) => Persistent?.AccessModes?.Contains(accessMode) == true;

    /// <summary>How it is going to be used, in the words of this driver.</summary>
    public VolumeCapability CapabilityFor(Driver driver)
    {
        var countsWriters = driver.Abilities.Contains(Ability.CountsWriters);
        var mode = Persistent?.AccessModes?.FirstOrDefault() switch
        {
            PersistentVolumeAccessMode.ReadOnlyMany => Access.MultiNodeReaderOnly,
            PersistentVolumeAccessMode.ReadWriteMany => Access.MultiNodeMultiWriter,
            PersistentVolumeAccessMode.ReadWriteOncePod when countsWriters => Access.SingleNodeSingleWriter,
            _ => countsWriters ? Access.SingleNodeMultiWriter : Access.SingleNodeWriter,
        };
        var capability = new VolumeCapability { AccessMode = new AccessMode { Mode = mode } };
        if (IsBlock)
        {
            capability.Block = new Nothing();
        }
        else
        {
            var group = driver.Abilities.Contains(Ability.VolumeMountGroup) ? Pod.Spec?.SecurityContext?.FsGroup?.ToString(CultureInfo.InvariantCulture) : null;
            capability.Mount = new MountVolume { FsType = Source.FsType ?? "", MountFlags = { Persistent?.MountOptions ?? [] }, VolumeMountGroup = group ?? "" };
        }

        return capability;
    }

    /// <summary>Whether it is for the kubelet to give its files to the pod's fsGroup.</summary>
    public bool NeedsGroup(Driver driver, CSIDriverSpec settings) =>
        !IsBlock && !IsReadOnly && !driver.Abilities.Contains(Ability.VolumeMountGroup) && settings.FsGroupPolicy switch
        {
            FSGroupPolicy.None => false,
            FSGroupPolicy.File => true,
            _ => Source.FsType is { Length: > 0 } && (Persistent is null || Allows(PersistentVolumeAccessMode.ReadWriteOnce) || Allows(PersistentVolumeAccessMode.ReadWriteOncePod)),
        };
}
