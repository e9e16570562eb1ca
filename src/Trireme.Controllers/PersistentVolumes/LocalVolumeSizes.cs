using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;

namespace Trireme.Controllers.PersistentVolumes;

/// <summary>Begins the expansion of a provisioned local volume. Its node checks the disk and completes it.</summary>
/// <remarks>A node may not change volumes, and cannot watch the claims that were bound to existing ones.</remarks>
internal static class LocalVolumeSizes
{
    private const string Storage = "storage";

    /// <summary>The volume with the size that its claim requests; null if no expansion is needed.</summary>
    public static PersistentVolume? Adjust(PersistentVolume volume, PersistentVolumeClaim claim)
    {
        var requested = claim.Spec?.Resources?.Requests?.GetValueOrDefault(Storage);
        var isExpanding =
            claim.Status?.Phase == PersistentVolumeClaimPhase.Bound
            && requested > claim.Status.Capacity?.GetValueOrDefault(Storage);

        // It also shrinks, because a user may lower a request that the node has refused.
        if (
            !isExpanding
            || LocalVolumes.NodeOf(volume) is null
            || !VolumeClaims.IsFor(volume, claim)
            || volume.Spec?.Capacity?.GetValueOrDefault(Storage) == requested
        )
        {
            return null;
        }

        var resized = volume.Clone();
        (resized.Spec!.Capacity ??= [])[Storage] = requested!.Value;
        return resized;
    }
}
