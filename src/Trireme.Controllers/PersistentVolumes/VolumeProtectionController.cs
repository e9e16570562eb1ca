using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.PersistentVolumes;

/// <summary>A volume that is deleted stays until its claim is gone.</summary>
internal sealed class VolumeProtectionController(ControllerContext context)
    : ProtectionController<PersistentVolume>("persistentvolume-protection-controller", VolumeClaims.VolumeProtection, context)
{
    /// <inheritdoc/>
    /// <remarks>The phase is the volume controller's word, and the update fails when it is no longer the newest.</remarks>
    protected override Task<bool> IsUsedAsync(PersistentVolume obj, CancellationToken cancellationToken) => Task.FromResult(obj.Status?.Phase == PersistentVolumePhase.Bound);
}
