using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Ceph;

namespace Trireme.Volumes.Controllers;

/// <summary>The volume that a claim gets.</summary>
internal sealed record VolumePlan(VolumeHandle Handle, long Bytes, string Mode, string? FsType)
{
    private const string FsTypeParameter = "csi.storage.k8s.io/fstype";

    public static string NameOf(PersistentVolumeClaim claim) => $"pvc-{claim.Metadata.Uid}";

    /// <exception cref="VolumeRequestException">The claim or its class asks for something unsupported.</exception>
    public static VolumePlan For(PersistentVolumeClaim claim, StorageClass storageClass, DataSource? source)
    {
        var spec = claim.Spec!;
        var bytes = VolumeSizes.RoundUp(VolumeSizes.Of(spec.Resources?.Requests));
        var mode = spec.VolumeMode ?? PersistentVolumeMode.Filesystem;
        var isFileSystem = mode == PersistentVolumeMode.Filesystem;
        var isShared = isFileSystem && spec.AccessModes?.Contains(PersistentVolumeAccessMode.ReadWriteMany) == true;
        var kind = source?.Origin.Volume.Kind ?? (isShared ? VolumeKind.CephFs : VolumeKind.Rbd);
        var fsType = storageClass.Parameters?.GetValueOrDefault(FsTypeParameter);
        var unknown = storageClass.Parameters?.Keys.FirstOrDefault(key => key != FsTypeParameter);

        Require(unknown is null, $"unknown StorageClass parameter \"{unknown}\": only {FsTypeParameter} is supported");
        Require(fsType is null or "" or "ext4" or "xfs", $"{FsTypeParameter} must be ext4 or xfs");
        Require(spec.Selector is null, "a claim with a selector cannot be provisioned");
        Require(string.IsNullOrEmpty(spec.VolumeAttributesClassName), "volumeAttributesClassName is not supported");
        if (source is not null)
        {
            Require(bytes >= source.Bytes, $"the data source needs at least {VolumeSizes.ToQuantity(source.Bytes)}");
            Require((source.Mode ?? mode) == mode, $"the data source has volumeMode {source.Mode}");
            Require(!isShared || kind == VolumeKind.CephFs, "a ReadWriteMany claim needs a ReadWriteMany data source");
            Require(isFileSystem || kind == VolumeKind.Rbd, "a block volume cannot be copied from a CephFS volume");
        }

        var isFormatted = isFileSystem && kind == VolumeKind.Rbd;
        return new VolumePlan(new VolumeHandle(kind, NameOf(claim)), bytes, mode, isFormatted ? fsType : null);
    }

    private static void Require(bool condition, string error)
    {
        if (!condition)
        {
            throw new VolumeRequestException(error);
        }
    }
}
