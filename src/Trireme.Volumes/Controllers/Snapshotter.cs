using System.Text.Json.Nodes;
using Trireme.Ceph;
using Trireme.Client.Informers;

namespace Trireme.Volumes.Controllers;

/// <summary>Takes and deletes the Ceph snapshot behind each VolumeSnapshotContent of this driver.</summary>
internal sealed class Snapshotter : Reconciler<VolumeSnapshotContent>
{
    // Kubernetes' snapshot controller also adds this one, and leaves its removal to the driver.
    private const string Finalizer = "snapshot.storage.kubernetes.io/volumesnapshotcontent-bound-protection";

    public Snapshotter(VolumeContext context, IInformerFactory informers)
        : base(context, informers)
    {
        Watch<VolumeSnapshot>(informers, snapshot => Enqueue(null, snapshot.ContentName));
    }

    protected override string FailureReason => "SnapshotFailed";

    internal override async Task<TimeSpan?> ReconcileAsync(
        VolumeSnapshotContent cached,
        CancellationToken cancellationToken
    )
    {
        if (cached is { IsOurs: true, Metadata.DeletionTimestamp: not null })
        {
            await DeleteAsync(cached, cancellationToken);
        }
        else if (cached is { IsOurs: true, IsReady: false } && await IsCurrentAsync(cached, cancellationToken))
        {
            var content = await Client.SetFinalizerAsync(cached, Finalizer, true, cancellationToken);
            try
            {
                await TakeAsync(content, cancellationToken);
            }
            catch (Exception e) when (e is CephException or VolumeRequestException && content.Error is null)
            {
                await Client.MergeAsync(content, "status", SnapshotBinder.FailedStatus(e.Message), cancellationToken);
                throw;
            }
        }

        return null;
    }

    private async Task TakeAsync(VolumeSnapshotContent content, CancellationToken cancellationToken)
    {
        var handle = content.Handle ?? throw new VolumeRequestException("spec.source has no valid handle");
        var store = Context.StoreOf(handle.Volume.Kind);
        if (content.SourceVolume is not null)
        {
            await store.CreateSnapshotAsync(handle, cancellationToken);
        }

        var status = new JsonObject
        {
            ["snapshotHandle"] = handle.ToString(),
            ["creationTime"] =
                (Context.Time.GetUtcNow() - DateTimeOffset.UnixEpoch).Ticks * TimeSpan.NanosecondsPerTick,
            ["restoreSize"] = await store.GetSnapshotSizeAsync(handle, cancellationToken),
            ["readyToUse"] = true,
            ["error"] = null,
        };
        await Client.MergeAsync(content, "status", status, cancellationToken);
    }

    private async Task DeleteAsync(VolumeSnapshotContent content, CancellationToken cancellationToken)
    {
        var snapshot = content is { SnapshotUid: not null, SnapshotName: { } name }
            ? await Client.FindAsync<VolumeSnapshot>(content.SnapshotNamespace, name, cancellationToken)
            : null;
        var isNeeded =
            snapshot is not null
            && content.IsFor(snapshot)
            && (snapshot.Metadata.DeletionTimestamp is null || snapshot.HasFinalizer(SnapshotBinder.Finalizer));
        if (isNeeded || !await IsCurrentAsync(content, cancellationToken))
        {
            return;
        }

        if (content is { DeletesData: true, Handle: { } handle })
        {
            await Context.StoreOf(handle.Volume.Kind).DeleteSnapshotAsync(handle, cancellationToken);
        }

        await Client.SetFinalizerAsync(content, Finalizer, false, cancellationToken);
    }
}
