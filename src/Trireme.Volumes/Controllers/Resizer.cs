using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Ceph;

namespace Trireme.Volumes.Controllers;

/// <summary>Enlarges the volume of a claim that asks for more. The kubelet then grows the file system.</summary>
internal sealed class Resizer(VolumeContext context) : Reconciler<PersistentVolumeClaim>(context, context.Informers)
{
    protected override string FailureReason => "VolumeResizeFailed";

    internal override async Task<TimeSpan?> ReconcileAsync(
        PersistentVolumeClaim cached,
        CancellationToken cancellationToken
    )
    {
        var requested = VolumeSizes.Of(cached.Spec?.Resources?.Requests);
        if (
            cached.Status is not { Phase: PersistentVolumeClaimPhase.Bound } status
            || requested <= VolumeSizes.Of(status.Capacity)
        )
        {
            return null;
        }

        var awaitsNode =
            status.AllocatedResourceStatuses?.ContainsKey(VolumeSizes.Storage) == true
            && requested <= VolumeSizes.Of(status.AllocatedResources);
        if (
            awaitsNode
            || await Context.BoundVolumeAsync(cached, cancellationToken) is not { } volume
            || VolumeContext.HandleOf(volume) is not { } handle
        )
        {
            return null;
        }

        var bytes = VolumeSizes.RoundUp(Math.Max(requested, VolumeSizes.Of(volume.Spec!.Capacity)));
        await Context.StoreOf(handle.Kind).GrowAsync(handle.Name, bytes, cancellationToken);
        var size = VolumeSizes.ToQuantity(bytes);
        volume.Spec.Capacity = new() { [VolumeSizes.Storage] = size };
        await Client.UpdateAsync(volume, cancellationToken);

        var claim = cached.Clone();
        claim.Status!.AllocatedResources = new() { [VolumeSizes.Storage] = size };
        if (handle.Kind == VolumeKind.CephFs)
        {
            claim.Status.Capacity = volume.Spec.Capacity;
        }
        else
        {
            HandOverToNode(claim.Status);
        }

        await Client.UpdateStatusAsync(claim, cancellationToken);
        Context.Events.Event(claim, "Normal", "VolumeResizeSuccessful", $"Resized the volume to {size}");
        return null;
    }

    private void HandOverToNode(PersistentVolumeClaimStatus status)
    {
        status.AllocatedResourceStatuses = new() { [VolumeSizes.Storage] = ClaimResourceStatus.NodeResizePending };
        var pending = new PersistentVolumeClaimCondition
        {
            Type = PersistentVolumeClaimConditionType.FileSystemResizePending,
            Status = "True",
            LastTransitionTime = Context.Time.GetUtcNow(),
            Message = "The resize finishes on the node, while a pod uses the volume",
        };
        status.Conditions = [.. (status.Conditions ?? []).Where(condition => condition.Type != pending.Type), pending];
    }
}
