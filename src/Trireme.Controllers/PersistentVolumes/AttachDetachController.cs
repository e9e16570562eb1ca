using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.NodeLifecycle;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.PersistentVolumes;

/// <summary>Asks CSI drivers, by VolumeAttachments, to attach volumes to the nodes of their pods, and to detach them when that is safe.</summary>
/// <remarks>
/// <code>
/// a pod is bound ─► VolumeAttachment ─► (the driver attaches) ─► in the node's volumesAttached ─► (the kubelet lists it in volumesInUse, and mounts)
/// no pod, not in volumesInUse ─► out of volumesAttached ─► VolumeAttachment deleted ─► (the driver detaches, and lets it go)
/// </code>
/// A key is a volume as its driver knows it, with all its nodes: one worker at a time decides where it is. All that is known stands in the API, so a new leader
/// goes on where the last one was. Silence detaches nothing, however long: the machine may be writing. Only a node that is out of service, or deleted, loses a
/// volume that it has in use. Replicated volumes are the exception: detaching them fences the node's client.
/// </remarks>
internal sealed class AttachDetachController : Controller
{
    // Lets the store be asked for the attachments of one volume.
    private const string VolumeLabel = "trireme.dev/volume";
    private const string Index = "attach-detach";

    private readonly IIndexer<Pod> _pods;
    private readonly IIndexer<Node> _nodes;
    private readonly IIndexer<PersistentVolumeClaim> _claims;
    private readonly IIndexer<PersistentVolume> _volumes;
    private readonly IIndexer<VolumeAttachment> _attachments;
    private readonly IIndexer<CSIDriver> _drivers;
    private readonly IEventRecorder _events;
    private readonly VolumeFailover _failover;

    public AttachDetachController(ControllerContext context)
        : base("persistentvolume-attach-detach-controller", context, 4)
    {
        var informers = context.Informers;
        _failover = new VolumeFailover(context, context.Shared<NodeDisruption>());
        _events = context.EventRecorder("attachdetach-controller");
        (_pods, _nodes, _claims) = (informers.For<Pod>().Indexer, informers.For<Node>().Indexer, informers.For<PersistentVolumeClaim>().Indexer);
        (_volumes, _attachments, _drivers) = (informers.For<PersistentVolume>().Indexer, informers.For<VolumeAttachment>().Indexer, informers.For<CSIDriver>().Indexer);
        _pods.AddIndex(Index, static p => p.Spec is { NodeName.Length: > 0, Volumes: not null } ? VolumeClaims.NamesOf(p).Distinct().Select(c => $"{p.Metadata.Namespace}/{c}") : []);
        _nodes.AddIndex(Index, static n => Attached(n).Distinct());
        _volumes.AddIndex(Index, static v => CsiVolumeId.Of(v) is { } id ? [id.UniqueName] : []);
        _attachments.AddIndex(Index, static a => a.Spec?.Source?.PersistentVolumeName is { } volume ? [volume] : []);
        informers.For<Pod>().AddEventHandler(new ResourceEventHandler<Pod>(OnPod, OnPod, OnPod));
        informers.For<Node>().AddEventHandler(new ResourceEventHandler<Node>(now => OnNode(new Node(), now), OnNode, _ => OnLostNode()));
        informers.For<PersistentVolumeClaim>().AddEventHandler(new ResourceEventHandler<PersistentVolumeClaim>(OnClaim, (_, now) => OnClaim(now), OnClaim));
        informers.For<PersistentVolume>().AddEventHandler(new ResourceEventHandler<PersistentVolume>(OnVolume, (_, now) => OnVolume(now), OnVolume));
        informers.For<VolumeAttachment>().AddEventHandler(new ResourceEventHandler<VolumeAttachment>(OnAttachment, (_, now) => OnAttachment(now), OnAttachment));
        informers.For<CSIDriver>().AddEventHandler(new ResourceEventHandler<CSIDriver>(OnDriver, null, OnDriver));
    }

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (CsiVolumeId.Parse(key.Name) is not { } id)
        {
            return ReconcileResult.Done;
        }

        var volumes = _volumes.ByIndex(Index, key.Name);
        var users = _drivers.Get(null, id.Driver)?.Spec?.AttachRequired == false ? [] : volumes.SelectMany(UsersOf).OrderBy(u => u.Pod.Metadata.CreationTimestamp).ToList();
        var nodes = volumes.SelectMany(v => _attachments.ByIndex(Index, v.Metadata.Name!)).Select(a => a.Spec!.NodeName!)
            .Concat(_nodes.ByIndex(Index, key.Name).Select(n => n.Metadata.Name!)).Concat(users.Select(u => u.Node)).Distinct().ToList();
        foreach (var node in nodes)
        {
            var here = users.FindAll(u => u.Node == node);
            var attachment = _attachments.Get(null, id.AttachmentName(node));
            if (attachment is not { Metadata.DeletionTimestamp: null })
            {
                await ListAsync(_nodes.Get(null, node), id, isAttached: false, cancellationToken);
                if (attachment is null && _nodes.Get(null, node) is not null && here.Find(u => u.Pod.Metadata.DeletionTimestamp is null) is { } user)
                {
                    await AttachAsync(id, user, users, nodes, cancellationToken);
                }
            }
            else if (here.Count > 0)
            {
                await ReportAsync(id, attachment, here, cancellationToken);
            }
            else
            {
                await DetachAsync(id, attachment, cancellationToken);
            }
        }

        // No event announces the verdict on a silent or unhealthy node, or the end of a pause.
        if (id.Driver == ReplicatedStorage.Driver && nodes.Exists(n => VolumeFailover.IsSuspect(_nodes.Get(null, n))))
        {
            return ReconcileResult.After(VolumeFailover.RecheckInterval);
        }

        // A node may be heard of after its pods.
        return users.Exists(u => _nodes.Get(null, u.Node) is null) ? ReconcileResult.After(TimeSpan.FromSeconds(5)) : ReconcileResult.Done;
    }

    private static IEnumerable<string> Attached(Node node) => (node.Status?.VolumesAttached ?? []).Select(v => v.Name ?? "");

    /// <summary>Whether somebody vouches that the machine is off, and it does not say otherwise.</summary>
    private static bool IsFenced(Node? node) => node?.Spec?.Taints?.Exists(t => t.Key == WellKnownTaints.OutOfService) == true && !node.IsReady();

    private bool MayForceDetach(Node? node, string? driver) =>
        IsFenced(node) || (driver == ReplicatedStorage.Driver && _failover.CannotRelease(node));

    private bool Holds(Node? node, CsiVolumeId id) =>
        node?.Status?.VolumesInUse?.Contains(id.UniqueName) == true
        && !MayForceDetach(node, id.Driver)
        && !_volumes.ByIndex(Index, id.UniqueName).SelectMany(PodsOf).Any(u => u.Node == node.Metadata.Name && IsAbandoned(u));

    private bool IsAbandoned(User user) =>
        user.Pod.Metadata.DeletionTimestamp is not null
        && (IsFenced(_nodes.Get(null, user.Node)) || (user.Volume.Spec!.Csi?.Driver == ReplicatedStorage.Driver && _failover.IsAbandoned(user.Pod)));

    private static string LabelOf(CsiVolumeId id) => CsiVolumeId.Digest(id.UniqueName)[..32];

    /// <summary>The pods that have, or are going to have, a volume on their node.</summary>
    private IEnumerable<User> UsersOf(PersistentVolume volume) => PodsOf(volume).Where(u => !u.Pod.IsTerminal() && !IsAbandoned(u));

    private IEnumerable<User> PodsOf(PersistentVolume volume)
    {
        if (volume.Spec?.ClaimRef is not { Name: { } name } reference || _claims.Get(reference.Namespace, name) is not { } claim
            || claim.Metadata.Uid != reference.Uid || claim.Spec?.VolumeName != volume.Metadata.Name)
        {
            return [];
        }

        return _pods.ByIndex(Index, $"{reference.Namespace}/{name}")
            .Where(p => p.Spec!.Volumes!.Exists(v => VolumeClaims.NameOf(p, v) == name && (v.Ephemeral is null || VolumeClaims.IsMadeFor(claim, p))))
            .Select(p => new User(p, p.Spec!.NodeName!, volume));
    }

    private async Task AttachAsync(CsiVolumeId id, User user, List<User> users, List<string> nodes, CancellationToken cancellationToken)
    {
        var name = user.Volume.Metadata.Name;
        if (user.Volume.Spec!.AccessModes?.Exists(m => m is PersistentVolumeAccessMode.ReadWriteMany or PersistentVolumeAccessMode.ReadOnlyMany) != true
            && await ElsewhereAsync(id, user.Node, nodes, cancellationToken) is { } other)
        {
            // Pods of other namespaces are not named.
            var pods = users.Where(u => u.Node == other && u.Pod.Metadata.Namespace == user.Pod.Metadata.Namespace).Select(u => u.Pod.Metadata.Name).Take(5).ToList();
            var why = pods.Count > 0 ? $"Volume is already used by pod(s) {string.Join(", ", pods)}" : "Volume is already exclusively attached to one node and can't be attached to another";
            Tell(users.Where(u => u.Node == user.Node), "Warning", "FailedAttachVolume", $"Multi-Attach error for volume \"{name}\" {why}");
            return;
        }

        var attachment = new VolumeAttachment
        {
            Metadata = new ObjectMeta { Name = id.AttachmentName(user.Node), Labels = new() { [VolumeLabel] = LabelOf(id) } },
            Spec = new VolumeAttachmentSpec { Attacher = id.Driver, NodeName = user.Node, Source = new VolumeAttachmentSource { PersistentVolumeName = name } },
        };
        try
        {
            await Client.CreateAsync(attachment, cancellationToken);
        }
        catch (ApiException e) when (e.IsAlreadyExists)
        {
            // The informer will bring it.
        }
    }

    /// <summary>Another node that has the volume, or may have it still; null for none. A no comes from the store: the cache may not know the last attachment yet.</summary>
    private async Task<string?> ElsewhereAsync(CsiVolumeId id, string node, List<string> nodes, CancellationToken cancellationToken) =>
        nodes.Find(n => n != node && _attachments.Get(null, id.AttachmentName(n)) is not null)
        ?? (await Client.Confirmed().ListAsync<VolumeAttachment>(null, new ListOptions { LabelSelector = $"{VolumeLabel}={LabelOf(id)}" }, cancellationToken))
            .Items.Select(a => a.Spec?.NodeName).FirstOrDefault(n => n != node);

    private async Task ReportAsync(CsiVolumeId id, VolumeAttachment attachment, List<User> users, CancellationToken cancellationToken)
    {
        var (name, isAttached) = (users[0].Volume.Metadata.Name, attachment.Status?.Attached == true);
        if (await ListAsync(_nodes.Get(null, users[0].Node), id, isAttached, cancellationToken) && isAttached)
        {
            Tell(users, "Normal", "SuccessfulAttachVolume", $"AttachVolume.Attach succeeded for volume \"{name}\" ");
        }
        else if (!isAttached && attachment.Status?.AttachError is { } error)
        {
            Tell(users, "Warning", "FailedAttachVolume", $"AttachVolume.Attach failed for volume \"{name}\" : {error.Message}");
        }
    }

    private async Task DetachAsync(CsiVolumeId id, VolumeAttachment attachment, CancellationToken cancellationToken)
    {
        var name = attachment.Spec!.NodeName!;
        if (Holds(_nodes.Get(null, name), id))
        {
            return;
        }

        // The kubelet mounts only what one version of its Node has both in use and attached: after this write there is none.
        var node = await Client.Confirmed().FindAsync<Node>(null, name, cancellationToken);
        if (Holds(node, id))
        {
            // The cache may never show this version, and so not its end either.
            Queue.AddAfter(new NamespacedName("", id.UniqueName), TimeSpan.FromSeconds(1));
            return;
        }

        await ListAsync(node, id, isAttached: false, cancellationToken);
        await Client.DeleteAsync<VolumeAttachment>(null, attachment.Metadata.Name!, new DeleteRequest(PreconditionUid: attachment.Metadata.Uid), cancellationToken);
        if (node?.Status?.VolumesInUse?.Contains(id.UniqueName) == true)
        {
            Logger.LogWarning("Force detaching volume {Volume} from {State} node {Node}", attachment.Spec.Source?.PersistentVolumeName, IsFenced(node) ? "out-of-service" : "failed", name);
        }
    }

    /// <summary>Puts a volume into the <c>volumesAttached</c> of this very version of a node, or takes it out; false when nothing was to do.</summary>
    private async Task<bool> ListAsync(Node? node, CsiVolumeId id, bool isAttached, CancellationToken cancellationToken)
    {
        if (node is null || Attached(node).Contains(id.UniqueName) == isAttached)
        {
            return false;
        }

        var others = (node.Status?.VolumesAttached ?? []).Where(v => v.Name != id.UniqueName);
        var entries = (isAttached ? others.Append(new AttachedVolume { Name = id.UniqueName }) : others)
            .Select(JsonNode? (v) => new JsonObject { ["name"] = v.Name, ["devicePath"] = v.DevicePath ?? "" }).ToArray();
        var patch = new JsonObject
        {
            ["metadata"] = new JsonObject { ["resourceVersion"] = node.Metadata.ResourceVersion },
            ["status"] = new JsonObject { ["volumesAttached"] = entries.Length == 0 ? null : new JsonArray(entries) },
        };
        await Client.PatchAsync<Node>(null, node.Metadata.Name!, Patch.Merge(Encoding.UTF8.GetBytes(patch.ToJsonString())), "status", cancellationToken);
        return true;
    }

    private void Tell(IEnumerable<User> users, string type, string reason, string message)
    {
        foreach (var user in users)
        {
            _events.Event(user.Pod, type, reason, message);
        }
    }

    private void OnPod(Pod old, Pod now)
    {
        if (StateOf(old) != StateOf(now))
        {
            OnPod(old);
            OnPod(now);
        }

        static (string?, string?, bool, bool) StateOf(Pod pod) => (pod.Metadata.Uid, pod.Spec?.NodeName, pod.IsTerminal(), pod.Metadata.DeletionTimestamp is null);
    }

    private void OnPod(Pod pod)
    {
        foreach (var name in pod.Spec is { NodeName.Length: > 0, Volumes: not null } ? VolumeClaims.NamesOf(pod) : [])
        {
            OnClaim(_claims.Get(pod.Metadata.Namespace, name));
        }
    }

    private void OnNode(Node old, Node now)
    {
        if (IsFenced(old) != IsFenced(now))
        {
            OnLostNode();
        }

        if (VolumeFailover.IsSuspect(now) && !VolumeFailover.IsSuspect(old))
        {
            EnqueueChanged([], Attached(now).Concat(now.Status?.VolumesInUse ?? []));
        }

        EnqueueChanged(Attached(old), Attached(now));
        EnqueueChanged(old.Status?.VolumesInUse ?? [], now.Status?.VolumesInUse ?? []);

        void EnqueueChanged(IEnumerable<string> before, IEnumerable<string> after)
        {
            foreach (var name in before.Except(after).Concat(after.Except(before)))
            {
                Queue.Add(new NamespacedName("", name));
            }
        }
    }

    /// <summary>A node has gone or been fenced: rare enough to look at all volumes.</summary>
    private void OnLostNode()
    {
        foreach (var volume in _volumes.List())
        {
            OnVolume(volume);
        }
    }

    private void OnClaim(PersistentVolumeClaim? claim) => OnVolume(_volumes.Get(null, claim?.Spec?.VolumeName ?? ""));

    private void OnAttachment(VolumeAttachment attachment) => OnVolume(_volumes.Get(null, attachment.Spec?.Source?.PersistentVolumeName ?? ""));

    private void OnDriver(CSIDriver driver)
    {
        foreach (var volume in _volumes.List().Where(v => v.Spec?.Csi?.Driver == driver.Metadata.Name))
        {
            OnVolume(volume);
        }
    }

    private void OnVolume(PersistentVolume? volume)
    {
        if (CsiVolumeId.Of(volume) is { } id)
        {
            Queue.Add(new NamespacedName("", id.UniqueName));
        }
    }

    private sealed record User(Pod Pod, string Node, PersistentVolume Volume);
}
