using Microsoft.Extensions.Logging;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Ceph;
using Trireme.Client.Informers;

namespace Trireme.Volumes.Controllers;

/// <summary>Copies VolumeAttachments to the access records in Ceph, which fences every other node.</summary>
internal sealed class Attacher(VolumeContext context)
    : Reconciler<VolumeAttachment>(context, context.Informers, maxRetrySeconds: 2)
{
    private const string Finalizer = $"{ReplicatedStorage.Driver}/fencing";

    // Lets a node be fenced even if the PersistentVolume is gone.
    private const string HandleAnnotation = $"{ReplicatedStorage.Driver}/handle";

    private static readonly TimeSpan s_verifyInterval = TimeSpan.FromMinutes(1);

    private readonly IIndexer<PersistentVolume> _volumes = context.Informers.For<PersistentVolume>().Indexer;

    protected override string FailureReason => "AttachmentFailed";

    /// <summary>The attachments of a volume that this controller has accepted, from a consistent read.</summary>
    public static async Task<List<VolumeAttachment>> AttachmentsOfAsync(
        VolumeContext context,
        VolumeHandle volume,
        CancellationToken cancellationToken
    )
    {
        var all = await context.Client.ListAsync<VolumeAttachment>(null, null, cancellationToken);
        return [.. all.Items.Where(attachment => HandleOf(attachment) == volume)];
    }

    internal override async Task<TimeSpan?> ReconcileAsync(VolumeAttachment cached, CancellationToken cancellationToken)
    {
        if (cached.Spec?.Attacher != ReplicatedStorage.Driver)
        {
            return null;
        }

        if (cached.Metadata.DeletionTimestamp is not null)
        {
            if (HandleOf(cached) is { } volume)
            {
                await GrantAsync(volume, cancellationToken);
            }

            await Client.SetFinalizerAsync(cached, Finalizer, false, cancellationToken);
            return null;
        }

        try
        {
            await AttachAsync(cached, cancellationToken);
            return s_verifyInterval;
        }
        catch (Exception e) when (e is CephException or VolumeRequestException && cached.Status?.Attached != true)
        {
            await ReportAsync(cached, e.Message, cancellationToken);
            throw;
        }
    }

    private static VolumeHandle? HandleOf(VolumeAttachment attachment) =>
        VolumeHandle.Parse(attachment.Metadata.Annotations?.GetValueOrDefault(HandleAnnotation));

    private async Task AttachAsync(VolumeAttachment attachment, CancellationToken cancellationToken)
    {
        if (HandleOf(attachment) is not { } volume || !attachment.HasFinalizer(Finalizer))
        {
            await AcceptAsync(attachment, cancellationToken);
            return;
        }

        // After a restore of etcd, the status may say attached although Ceph has moved on.
        var node = attachment.Spec!.NodeName!;
        if (
            attachment.Status?.Attached == true
            && (await Context.Access.ReadAsync(volume, cancellationToken)).Nodes.Contains(node)
        )
        {
            return;
        }

        var nodes = await GrantAsync(volume, cancellationToken);
        if (!nodes.Contains(node))
        {
            throw new VolumeRequestException("the volume is attached to another node, and cannot be shared");
        }

        await ReportAsync(attachment, null, cancellationToken);
    }

    // The update queues the attachment again.
    private async Task AcceptAsync(VolumeAttachment attachment, CancellationToken cancellationToken)
    {
        var volume = VolumeContext.HandleOf(VolumeOf(attachment))
            ?? throw new VolumeRequestException(
                "the PersistentVolume must exist, with a volumeHandle of rbd/NAME or cephfs/NAME"
            );
        var accepted = attachment.Clone();
        (accepted.Metadata.Annotations ??= [])[HandleAnnotation] = volume.ToString();
        accepted.Metadata.Finalizers = [.. (accepted.Metadata.Finalizers ?? []).Union([Finalizer])];
        await Client.UpdateAsync(accepted, cancellationToken);
    }

    private async Task<IReadOnlyList<string>> GrantAsync(VolumeHandle volume, CancellationToken cancellationToken)
    {
        IReadOnlyList<string> granted = [];
        var fenced = await Context.Access.GrantAsync(
            volume,
            async current =>
                granted = Choose(volume, current, await AttachmentsOfAsync(Context, volume, cancellationToken)),
            cancellationToken
        );
        foreach (var client in fenced)
        {
            var message = $"Blocklisted Ceph client {client.Address} of node {client.Node}";
            Context.Logger.LogWarning("Volume {Volume}: {Message}", volume, message);
            if (_volumes.List().FirstOrDefault(other => VolumeContext.HandleOf(other) == volume) is { } subject)
            {
                Context.Events.Event(subject, "Warning", "VolumeFenced", message);
            }
        }

        return granted;
    }

    private List<string> Choose(VolumeHandle volume, IReadOnlyList<string> current, List<VolumeAttachment> attachments)
    {
        // The current holders come first, so that a conflicting attachment cannot take the volume from them.
        var wanted = attachments
            .Where(attachment => attachment.Metadata.DeletionTimestamp is null)
            .OrderByDescending(attachment => current.Contains(attachment.Spec!.NodeName!))
            .ThenBy(attachment => attachment.Metadata.CreationTimestamp)
            .ToList();
        var chosen = wanted.Where(
            (attachment, index) => index == 0 || (IsShareable(wanted[0]) && IsShareable(attachment))
        );
        return [.. chosen.Select(attachment => attachment.Spec!.NodeName!).Distinct()];

        bool IsShareable(VolumeAttachment attachment) =>
            volume.Kind == VolumeKind.CephFs
            || VolumeOf(attachment)?.Spec switch
            {
                { AccessModes: [PersistentVolumeAccessMode.ReadOnlyMany] } => true,
                { VolumeMode: PersistentVolumeMode.Block, AccessModes: { } modes } => modes.Contains(
                    PersistentVolumeAccessMode.ReadWriteMany
                ),
                _ => false,
            };
    }

    private PersistentVolume? VolumeOf(VolumeAttachment attachment) =>
        _volumes.Get(null, attachment.Spec?.Source?.PersistentVolumeName ?? "");

    private async Task ReportAsync(VolumeAttachment attachment, string? error, CancellationToken cancellationToken)
    {
        var isReported = error is null
            ? attachment.Status?.Attached == true
            : attachment.Status?.AttachError?.Message == error;
        if (isReported)
        {
            return;
        }

        var changed = attachment.Clone();
        changed.Status = new VolumeAttachmentStatus
        {
            Attached = error is null,
            AttachError = error is null ? null : new VolumeError { Message = error, Time = Context.Time.GetUtcNow() },
        };
        await Client.UpdateStatusAsync(changed, cancellationToken);
    }
}
