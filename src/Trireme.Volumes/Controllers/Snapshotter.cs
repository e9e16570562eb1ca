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
            var isRestored =
                content.OriginUid is { } origin
                && (await SnapshotOfAsync(content, cancellationToken))?.Metadata.Uid != origin;
            if (isRestored)
            {
                content = await Client.AnnotateAsync(
                    content,
                    VolumeSnapshotContent.RestoredAnnotation,
                    content.OriginUid,
                    cancellationToken
                );
            }

            try
            {
                await TakeAsync(content, isRestored, cancellationToken);
            }
            catch (Exception e) when (e is CephException or VolumeRequestException && content.Error is null)
            {
                await Client.MergeAsync(content, "status", SnapshotBinder.FailedStatus(e.Message), cancellationToken);
                throw;
            }
        }
        else if (cached is { IsOurs: true, IsReady: true, IsRestored: true })
        {
            Context.Events.Event(cached, "Warning", "SnapshotDataKept", Advice(cached));
        }

        return null;
    }

    // Under a new name, because a saved VolumeSnapshot names its claim and so takes a new snapshot.
    private static string Advice(VolumeSnapshotContent content)
    {
        const string Suffix = "-restored";
        var isRenamed = content.SnapshotName?.EndsWith(Suffix, StringComparison.Ordinal) == true;
        var name = isRenamed ? content.SnapshotName : content.SnapshotName + Suffix;
        var patch = $$$$"""{"spec":{"volumeSnapshotRef":{"name":"{{{{name}}}}","uid":null}}}""";
        return "The data is kept because the content's VolumeSnapshot is unknown, as after a restore. "
            + $"To use the data, create the VolumeSnapshot {content.SnapshotNamespace}/{name} "
            + $"with source.volumeSnapshotContentName {content.Metadata.Name} "
            + $"and run: kubectl patch vsc {content.Metadata.Name} --type=merge -p '{patch}'";
    }

    private async Task TakeAsync(VolumeSnapshotContent content, bool isRestored, CancellationToken cancellationToken)
    {
        var handle = content.Handle ?? throw new VolumeRequestException("spec.source has no valid handle");
        var store = Context.StoreOf(handle.Volume.Kind);

        // If a restored content's snapshot is gone, today's data must not take its place.
        if (content.SourceVolume is not null && !isRestored)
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
        if (await IsNeededAsync(content, cancellationToken) || !await IsCurrentAsync(content, cancellationToken))
        {
            return;
        }

        if (
            content is { DeletesData: true, MayBeRestored: false, Handle: { } handle }
            && !await IsSharedAsync(content, cancellationToken)
        )
        {
            await Context.StoreOf(handle.Volume.Kind).DeleteSnapshotAsync(handle, cancellationToken);
        }

        await Client.SetFinalizerAsync(content, Finalizer, false, cancellationToken);
    }

    private async Task<VolumeSnapshot?> SnapshotOfAsync(
        VolumeSnapshotContent content,
        CancellationToken cancellationToken
    ) =>
        content is { SnapshotUid: not null, SnapshotName: { } name }
            ? await Client.FindAsync<VolumeSnapshot>(content.SnapshotNamespace, name, cancellationToken)
            : null;

    private async Task<bool> IsNeededAsync(VolumeSnapshotContent content, CancellationToken cancellationToken) =>
        await SnapshotOfAsync(content, cancellationToken) is { } snapshot
        && content.IsFor(snapshot)
        && (snapshot.Metadata.DeletionTimestamp is null || snapshot.HasFinalizer(SnapshotBinder.Finalizer));

    private async Task<bool> IsSharedAsync(VolumeSnapshotContent content, CancellationToken cancellationToken)
    {
        var contents = await Client.ListAsync<VolumeSnapshotContent>(null, null, cancellationToken);
        foreach (var other in contents.Items.Where(other => other.IsOurs && other.Handle == content.Handle))
        {
            if (other.Metadata.DeletionTimestamp is null || await IsNeededAsync(other, cancellationToken))
            {
                return true;
            }
        }

        return false;
    }
}
