using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;
using Trireme.Client;

namespace Trireme.Volumes.Controllers;

/// <summary>Moves a volume to the trash if its PersistentVolume is released and has the Delete policy.</summary>
internal sealed class Reclaimer(VolumeContext context, ReplicatedTrash trash)
    : Reconciler<PersistentVolume>(context, context.Informers)
{
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromSeconds(2);

    protected override string FailureReason => "VolumeFailedDelete";

    internal override async Task<TimeSpan?> ReconcileAsync(PersistentVolume cached, CancellationToken cancellationToken)
    {
        if (VolumeContext.HandleOf(cached) is not { } handle)
        {
            return null;
        }

        var isDeletable =
            cached.Spec is
            { PersistentVolumeReclaimPolicy: PersistentVolumeReclaimPolicy.Delete, ClaimRef.Uid.Length: > 0 };
        if (!isDeletable || cached.Status?.Phase != PersistentVolumePhase.Released)
        {
            trash.OnVolume(cached.Metadata.Name!);

            // A finalizer cannot be added during deletion.
            if (!isDeletable || cached.Metadata.DeletionTimestamp is null)
            {
                await Client.SetFinalizerAsync(cached, VolumeReclaim.Finalizer, isDeletable, cancellationToken);
            }

            return null;
        }

        if (await IsInUseAsync(cached, handle, cancellationToken) || !await IsCurrentAsync(cached, cancellationToken))
        {
            return s_pollInterval;
        }

        var volumes = await Client.ListAsync<PersistentVolume>(null, null, cancellationToken);
        if (volumes.Items.Count(volume => VolumeContext.HandleOf(volume) == handle) == 1)
        {
            await DeleteDataAsync(cached, handle, cancellationToken);
        }

        // 'trireme undelete' may give it to a claim again at any moment.
        var left = (await Client.SetFinalizerAsync(cached, VolumeReclaim.Finalizer, false, cancellationToken)).Metadata;
        var unchanged = new DeleteRequest(PreconditionUid: left.Uid, PreconditionResourceVersion: left.ResourceVersion);
        await Client.DeleteAsync<PersistentVolume>(null, left.Name!, unchanged, cancellationToken);
        return null;
    }

    private async Task<bool> IsInUseAsync(
        PersistentVolume volume,
        VolumeHandle handle,
        CancellationToken cancellationToken
    )
    {
        var reference = volume.Spec!.ClaimRef!;
        var claim = await Client.FindAsync<PersistentVolumeClaim>(
            reference.Namespace,
            reference.Name!,
            cancellationToken
        );
        var isClaimed =
            claim is not null
            && (
                claim.Spec?.VolumeName == volume.Metadata.Name
                || (VolumeClaims.IsFor(volume, claim) && !VolumeClaims.IsBound(claim))
            );
        return isClaimed
            || (await Attacher.AttachmentsOfAsync(Context, handle, cancellationToken)).Count > 0
            || await HasPendingSnapshotAsync(handle, cancellationToken);
    }

    private async Task<bool> HasPendingSnapshotAsync(VolumeHandle handle, CancellationToken cancellationToken)
    {
        try
        {
            var contents = await Client.ListAsync<VolumeSnapshotContent>(null, null, cancellationToken);
            return contents.Items.Any(content =>
                content is { IsOurs: true, IsReady: false, IsRestored: false } && content.SourceVolume == handle
            );
        }
        catch (ApiException e) when (e.IsNotFound)
        {
            return false;
        }
    }

    private async Task DeleteDataAsync(
        PersistentVolume volume,
        VolumeHandle handle,
        CancellationToken cancellationToken
    )
    {
        if (volume.Metadata.Annotations?.GetValueOrDefault(VolumeReclaim.DeleteOrphanAnnotation) == "true")
        {
            await Context.Access.GrantAsync(handle, _ => Task.FromResult<IReadOnlyList<string>>([]), cancellationToken);
        }

        // Detaching empties this list, so the API has missed something: it was restored, or a finalizer was removed.
        if ((await Context.Access.ReadAsync(handle, cancellationToken)).Nodes is [var node, ..])
        {
            throw new VolumeRequestException(
                $"the volume is kept because node {node} was never detached from it: "
                    + $"to delete it, annotate the PersistentVolume with {VolumeReclaim.DeleteOrphanAnnotation}=true"
            );
        }

        await trash.AddAsync(volume.Metadata.Name!, handle, cancellationToken);
        await Context.Access.RemoveAsync(handle, cancellationToken);
        Context.Logger.LogInformation("Deleted volume {Volume}, whose claim was deleted", handle);
    }
}
