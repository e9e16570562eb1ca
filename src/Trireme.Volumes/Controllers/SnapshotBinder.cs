using System.Text;
using System.Text.Json.Nodes;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Informers;

namespace Trireme.Volumes.Controllers;

/// <summary>Binds the VolumeSnapshots of replicated volumes to their contents.</summary>
/// <remarks>A user's own snapshot controller may run too: it writes the same, and serves the other drivers.</remarks>
internal sealed class SnapshotBinder : Reconciler<VolumeSnapshot>
{
    public const string Finalizer = $"{ReplicatedStorage.Driver}/snapshot";

    // Kubernetes' snapshot controller puts this on a claim while it is snapshotted, and the others on the snapshot.
    private const string UpstreamClaimFinalizer = "snapshot.storage.kubernetes.io/pvc-as-source-protection";

    private static readonly string[] s_upstreamFinalizers =
    [
        "snapshot.storage.kubernetes.io/volumesnapshot-as-source-protection",
        "snapshot.storage.kubernetes.io/volumesnapshot-bound-protection",
    ];

    private static readonly TimeSpan s_pollInterval = TimeSpan.FromSeconds(2);

    public SnapshotBinder(VolumeContext context, IInformerFactory informers)
        : base(context, informers)
    {
        Watch<VolumeSnapshotContent>(informers, content => Enqueue(content.SnapshotNamespace, content.SnapshotName));
    }

    protected override string FailureReason => "SnapshotFailed";

    public static JsonObject FailedStatus(string error) =>
        new()
        {
            ["readyToUse"] = false,
            ["error"] = new JsonObject { ["message"] = error },
        };

    internal override async Task<TimeSpan?> ReconcileAsync(VolumeSnapshot cached, CancellationToken cancellationToken)
    {
        var content = await Client.FindAsync<VolumeSnapshotContent>(null, cached.ContentName, cancellationToken);
        if (cached.Metadata.DeletionTimestamp is not null)
        {
            return cached.HasFinalizer(Finalizer) ? await DeleteAsync(cached, content, cancellationToken) : null;
        }

        if (content is { IsOurs: true })
        {
            await BindAsync(cached, content, cancellationToken);
        }
        else if (content is null && cached is { BoundContent: null, SourceClaim: { } claim })
        {
            await CreateContentAsync(cached, claim, cancellationToken);
        }
        else if (content is null)
        {
            var error = $"VolumeSnapshotContent {cached.ContentName} does not exist";
            Context.Events.Event(cached, "Warning", "SnapshotContentMissing", error);
            if (cached.IsReady && cached.HasFinalizer(Finalizer))
            {
                await Client.MergeAsync(cached, "status", FailedStatus(error), cancellationToken);
            }
        }

        return null;
    }

    private static VolumeSnapshotContent Describe(
        VolumeSnapshot snapshot,
        VolumeSnapshotClass snapshotClass,
        PersistentVolumeSpec volume
    )
    {
        var content = new JsonObject
        {
            ["apiVersion"] = VolumeSnapshotContent.Resource.ApiVersion,
            ["kind"] = VolumeSnapshotContent.Resource.Kind,
            ["metadata"] = new JsonObject { ["name"] = snapshot.ContentName },
            ["spec"] = new JsonObject
            {
                ["driver"] = ReplicatedStorage.Driver,
                ["deletionPolicy"] = snapshotClass.Text("deletionPolicy"),
                ["volumeSnapshotClassName"] = snapshotClass.Metadata.Name,
                ["source"] = new JsonObject { ["volumeHandle"] = volume.Csi!.VolumeHandle },
                ["sourceVolumeMode"] = volume.VolumeMode,
                ["volumeSnapshotRef"] = new JsonObject
                {
                    ["apiVersion"] = snapshot.ApiVersion,
                    ["kind"] = snapshot.Kind,
                    ["namespace"] = snapshot.Metadata.Namespace,
                    ["name"] = snapshot.Metadata.Name,
                    ["uid"] = snapshot.Metadata.Uid,
                },
            },
        };
        return ModelJson.Read<VolumeSnapshotContent>(Encoding.UTF8.GetBytes(content.ToJsonString()));
    }

    private async Task CreateContentAsync(
        VolumeSnapshot snapshot,
        string claimName,
        CancellationToken cancellationToken
    )
    {
        var claim = await Client.FindAsync<PersistentVolumeClaim>(
            snapshot.Metadata.Namespace,
            claimName,
            cancellationToken
        );
        var volume = await Context.BoundVolumeAsync(claim, cancellationToken)
            ?? throw new VolumeRequestException($"claim {claimName} does not exist or is not bound");
        if (VolumeContext.HandleOf(volume) is null)
        {
            var message = $"Claim {claimName} is not replicated: it needs its own CSI driver and snapshot controller";
            Context.Events.Event(snapshot, "Normal", "ExternalSnapshot", message);
            return;
        }

        var snapshotClass = await ClassOfAsync(snapshot, cancellationToken);
        snapshot = await Client.MergeAsync(
            snapshot,
            "spec",
            new JsonObject { ["volumeSnapshotClassName"] = snapshotClass.Metadata.Name },
            cancellationToken
        );
        await Client.SetFinalizerAsync(snapshot, Finalizer, true, cancellationToken);
        try
        {
            await Client.CreateAsync(Describe(snapshot, snapshotClass, volume.Spec!), cancellationToken);
        }
        catch (ApiException e) when (e.IsAlreadyExists)
        {
            // Another snapshot controller was first.
        }
    }

    private async Task<VolumeSnapshotClass> ClassOfAsync(VolumeSnapshot snapshot, CancellationToken cancellationToken)
    {
        var name = snapshot.Text("spec", "volumeSnapshotClassName");
        var classes = await Client.ListAsync<VolumeSnapshotClass>(null, null, cancellationToken);
        var found = classes
            .Items.Where(candidate => candidate.Text("driver") == ReplicatedStorage.Driver)
            .Where(candidate => name is null ? candidate.IsDefault : candidate.Metadata.Name == name)
            .MaxBy(candidate => candidate.Metadata.CreationTimestamp);
        var wanted = name is null ? "default VolumeSnapshotClass" : $"VolumeSnapshotClass {name}";
        return found ?? throw new VolumeRequestException($"driver {ReplicatedStorage.Driver} has no {wanted}");
    }

    private async Task BindAsync(
        VolumeSnapshot snapshot,
        VolumeSnapshotContent content,
        CancellationToken cancellationToken
    )
    {
        if (!content.IsFor(snapshot))
        {
            throw new VolumeRequestException($"{content.Metadata.Name} belongs to another VolumeSnapshot");
        }

        snapshot = await Client.SetFinalizerAsync(snapshot, Finalizer, true, cancellationToken);
        if (content.SnapshotUid is null)
        {
            var reference = new JsonObject { ["uid"] = snapshot.Metadata.Uid };
            await Client.MergeAsync(
                content,
                "spec",
                new JsonObject { ["volumeSnapshotRef"] = reference },
                cancellationToken
            );
        }

        // An error that another controller wrote stays, or the two would overwrite each other forever.
        var hasNewError = content.Error is not null && snapshot.Error is null;
        if (snapshot.BoundContent is not null && snapshot.IsReady == content.IsReady && !hasNewError)
        {
            return;
        }

        var status = content.Error is { } error ? FailedStatus(error) : new JsonObject { ["error"] = null };
        status["boundVolumeSnapshotContentName"] = content.Metadata.Name;
        status["readyToUse"] = content.IsReady;
        if (content.IsReady)
        {
            status["creationTime"] = DateTime.UnixEpoch.AddSeconds(
                content.Number("status", "creationTime") / 1_000_000_000
            );
            status["restoreSize"] = VolumeSizes.ToQuantity(content.RestoreSize).ToString();
        }

        await Client.MergeAsync(snapshot, "status", status, cancellationToken);
    }

    private async Task<TimeSpan?> DeleteAsync(
        VolumeSnapshot snapshot,
        VolumeSnapshotContent? content,
        CancellationToken cancellationToken
    )
    {
        var claims = await Client.ListAsync<PersistentVolumeClaim>(
            snapshot.Metadata.Namespace,
            null,
            cancellationToken
        );
        if (snapshot.IsReady && claims.Items.FirstOrDefault(IsRestoring) is { } restoring)
        {
            var message = $"Waiting until claim {restoring.Metadata.Name} is restored from the snapshot, or deleted";
            Context.Events.Event(snapshot, "Normal", "SnapshotDeletePending", message);
            return s_pollInterval;
        }

        if (content is { IsOurs: true, DeletesData: true } && content.SnapshotUid == snapshot.Metadata.Uid)
        {
            if (!content.IsReady)
            {
                content = await Client.AnnotateAsync(
                    content,
                    VolumeSnapshotContent.AbandonedAnnotation,
                    content.Metadata.Uid,
                    cancellationToken
                );
            }

            var unchanged = new DeleteRequest(PreconditionResourceVersion: content.Metadata.ResourceVersion);
            await Client.DeleteAsync<VolumeSnapshotContent>(null, snapshot.ContentName, unchanged, cancellationToken);
        }

        // That controller may have been uninstalled. Its finalizers protect what ours does, except that it needs
        // the snapshot in order to release the claim.
        if (snapshot.IsReady && !claims.Items.Any(IsHeldSource))
        {
            foreach (var finalizer in s_upstreamFinalizers)
            {
                snapshot = await Client.SetFinalizerAsync(snapshot, finalizer, false, cancellationToken);
            }
        }

        await Client.SetFinalizerAsync(snapshot, Finalizer, false, cancellationToken);
        return null;

        bool IsHeldSource(PersistentVolumeClaim claim) =>
            claim.Metadata.Name == snapshot.SourceClaim && claim.HasFinalizer(UpstreamClaimFinalizer);

        bool IsRestoring(PersistentVolumeClaim claim) =>
            DataSource.SnapshotOf(claim) == snapshot.Metadata.Name && !VolumeClaims.IsBound(claim);
    }
}
