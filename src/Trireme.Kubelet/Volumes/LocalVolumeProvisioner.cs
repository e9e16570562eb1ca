using System.Collections.Concurrent;
using System.Text;
using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Kubelet.Disk;
using Trireme.Primitives;

namespace Trireme.Kubelet.Volumes;

/// <summary>Makes volumes on this node's disk for the claims that the scheduler has given it, and removes those that were released.</summary>
/// <remarks>
/// <code>
/// claim names this node ──► directory ──► PersistentVolume ──► bound by the volume controller
/// volume Released, policy Delete ──► noted as deleted ──► PersistentVolume deleted ──► it leaves the trash ──► directory removed
/// </code>
/// Each step can be done again: who is killed in between finds the claim, or the volume, as it was. See <see cref="LocalVolumes"/> for why none is made twice.
/// </remarks>
internal sealed class LocalVolumeProvisioner
{
    private const int Workers = 4;

    // No volume has this name.
    private static readonly NamespacedName s_sweep = new("", ".trash");
    private static readonly TimeSpan s_spaceInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_sweepInterval = TimeSpan.FromSeconds(30);

    private readonly string _node;
    private readonly LocalVolumeDirectories _directories;
    private readonly IPersistentVolumes _mounted;
    private readonly IApiClient _client;
    private readonly IEventRecorder _events;
    private readonly ILogger<LocalVolumeProvisioner> _logger;
    private readonly ISharedInformer<PersistentVolumeClaim> _claims;
    private readonly ISharedInformer<PersistentVolume> _volumes;
    private readonly WorkQueue<NamespacedName> _queue;
    private readonly DeletedLocalVolumes _deleted;
    private readonly TimeProvider _time;

    // Kept beside the informer, in which a volume that somebody else deletes is gone before its directory is.
    private readonly ConcurrentDictionary<string, PersistentVolume> _released = new(StringComparer.Ordinal);

    private long _sweptAt;
    private volatile bool _isSweepDue = true;

    public LocalVolumeProvisioner(
        string node, LocalVolumeDirectories directories, IPersistentVolumes mounted, IApiClient client, IInformerFactory informers,
        IEventRecorder events, TimeProvider time, ILogger<LocalVolumeProvisioner> logger, Func<string, long>? sizeOf = null)
    {
        (_time, _deleted) = (time, new DeletedLocalVolumes(node, directories, client, time, logger) { SizeOf = sizeOf ?? (_ => 0) });
        (_node, _directories, _mounted, _client, _events, _logger) = (node, directories, mounted, client, events, logger);
        _queue = new WorkQueue<NamespacedName>(time, TimeSpan.FromMilliseconds(50));
        var own = new ListOptions { FieldSelector = $"{LocalVolumes.NodeField}={node}" };
        _claims = informers.Filtered<PersistentVolumeClaim>(null, own);
        _volumes = informers.Filtered<PersistentVolume>(null, own);
        _claims.AddEventHandler(new ResourceEventHandler<PersistentVolumeClaim>(OnClaim, (_, now) => OnClaim(now)));
        _volumes.AddEventHandler(new ResourceEventHandler<PersistentVolume>(OnVolume, (_, now) => OnVolume(now), SweepIfDeleted));
    }

    public IReclaimable Trash => _deleted;

    /// <summary>One of this node's volumes; null for any other.</summary>
    public PersistentVolume? Find(string volume) => _volumes.Indexer.Get(null, volume);

    /// <summary>The capacity of one of this node's volumes; null for any other.</summary>
    public Api.Quantity? CapacityOf(string volume) => Find(volume)?.Spec?.Capacity?.GetValueOrDefault("storage");

    /// <summary>Works until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using (_queue)
        {
            await Task.WhenAll(_claims.WaitForSyncAsync(cancellationToken), _volumes.WaitForSyncAsync(cancellationToken));
            _queue.Add(s_sweep);
            await Task.WhenAll(Enumerable.Range(0, Workers).Select(_ => Task.Run(() => _queue.WorkAsync(ProcessAsync, cancellationToken, LoopWatch.Unbounded), CancellationToken.None)));
        }
    }

    private void OnClaim(PersistentVolumeClaim claim)
    {
        if (LocalVolumes.IsWantedOn(claim, _node))
        {
            _queue.Add(NamespacedName.Of(claim));
        }
    }

    private void OnVolume(PersistentVolume volume)
    {
        if (IsToBeRemoved(volume))
        {
            _released[volume.Metadata.Name!] = volume;
            _queue.Add(NamespacedName.Of(volume));
        }
        else
        {
            _released.TryRemove(volume.Metadata.Name!, out _);
            SweepIfDeleted(volume);
        }
    }

    private void SweepIfDeleted(PersistentVolume volume)
    {
        if (_deleted.Contains(volume.Metadata.Name!))
        {
            _isSweepDue = true;
            _queue.Add(s_sweep);
        }
    }

    // Between sweeps only the disk is looked at, and nothing while the trash is empty.
    private async Task SweepAsync(CancellationToken cancellationToken)
    {
        if (_deleted.IsEmpty)
        {
            return;
        }

        _queue.AddAfter(s_sweep, s_spaceInterval);
        if (_isSweepDue || _time.GetElapsedTime(_sweptAt) >= s_sweepInterval || _directories.SpareBytes(DiskUse.Trash) <= 0)
        {
            (_isSweepDue, _sweptAt) = (false, _time.GetTimestamp());
            await _deleted.SweepAsync(cancellationToken);
        }
    }

    private bool IsToBeRemoved(PersistentVolume volume) =>
        LocalVolumes.NodeOf(volume) == _node
        && volume is { Status.Phase: PersistentVolumePhase.Released, Spec: { PersistentVolumeReclaimPolicy: PersistentVolumeReclaimPolicy.Delete, ClaimRef.Uid: { Length: > 0 } claim } }
        && (volume.Metadata.Name == LocalVolumes.NameFor(claim) || volume.Status.Reason == VolumeReclaim.LaterClaimDeleted)
        && volume.Spec.Local?.Path == _directories.PathOf(volume.Metadata.Name!);

    private async Task ProcessAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        try
        {
            await (key switch
            {
                _ when key == s_sweep => SweepAsync(cancellationToken),
                { Namespace: "" } => RemoveAsync(key.Name, cancellationToken),
                _ => ProvisionAsync(key, cancellationToken),
            });
            _queue.Forget(key);
        }
        catch (Exception e) when (e is not OperationCanceledException || !cancellationToken.IsCancellationRequested)
        {
            // Whatever it was, the other volumes must not suffer. A server may also not have heard yet that this node was chosen.
            _logger.LogInformation("Failed to sync local volume {Key}, will retry: {Error}", key, e.Message);
            _queue.AddRateLimited(key);
        }
    }

    private async Task ProvisionAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (_claims.Indexer.Get(key.Namespace, key.Name) is not { } claim || !LocalVolumes.IsWantedOn(claim, _node))
        {
            return;
        }

        var name = LocalVolumes.NameFor(claim.Metadata.Uid!);
        if (_volumes.Indexer.Get(null, name) is not null)
        {
            return;
        }

        var className = claim.Spec?.StorageClassName ?? "";
        var storageClass = className.Length == 0 ? null : await _client.FindAsync<StorageClass>(null, className, cancellationToken);
        if ((Obstacle(claim, storageClass) ?? await LackOfRoomAsync(claim, cancellationToken)) is { } obstacle)
        {
            _events.Event(claim, "Warning", "ProvisioningFailed", $"failed to provision volume with StorageClass \"{className}\": node {_node}: {obstacle}");
            await GiveBackAsync(claim, cancellationToken);
            return;
        }

        var path = _directories.Create(name);
        try
        {
            var volume = LocalVolumes.Make(claim, _node, path, storageClass!.ReclaimPolicy ?? PersistentVolumeReclaimPolicy.Delete);
            volume.Spec!.MountOptions = storageClass.MountOptions;
            _directories.Quotas?.Adopt(volume);
            await _client.CreateAsync(volume, cancellationToken);
            _events.Event(claim, "Normal", "ProvisioningSucceeded", $"Successfully provisioned volume {name}");
        }
        catch (ApiException e) when (e.IsAlreadyExists)
        {
            // By an earlier try whose answer was lost; or another node was chosen before this one, and was faster.
        }
    }

    /// <summary>Why this node cannot make the volume; null when it can.</summary>
    private static string? Obstacle(PersistentVolumeClaim claim, StorageClass? storageClass)
    {
        return storageClass?.Provisioner != LocalVolumes.Provisioner ? "the StorageClass does not exist or uses another provisioner"
            : claim.Spec?.VolumeMode == PersistentVolumeMode.Block ? "only volumeMode Filesystem is supported"
            : claim.Spec?.Selector is not null ? "claim Selector is not supported"
            : claim.Spec is { DataSource: not null } or { DataSourceRef: not null } ? "data sources are not supported: clones and snapshots require a CSI driver"
            : claim.Spec?.AccessModes?.Exists(m => m is not (PersistentVolumeAccessMode.ReadWriteOnce or PersistentVolumeAccessMode.ReadWriteOncePod)) == true
                ? "a local volume can only be ReadWriteOnce or ReadWriteOncePod"
            : null;
    }

    private async Task<string?> LackOfRoomAsync(PersistentVolumeClaim claim, CancellationToken cancellationToken)
    {
        var size = claim.Spec?.Resources?.Requests?.GetValueOrDefault("storage") ?? default;
        var free = await _directories.ConfirmRoomAsync(DiskUse.Workloads, size.LongValue, cancellationToken);
        return size.LongValue > free ? $"requested {size}, but only {free >> 20}Mi of disk space is free" : null;
    }

    /// <summary>The scheduler sees it and chooses another node.</summary>
    private Task GiveBackAsync(PersistentVolumeClaim claim, CancellationToken cancellationToken)
    {
        var change = $$$"""{"metadata":{"resourceVersion":"{{{claim.Metadata.ResourceVersion}}}","annotations":{"{{{VolumeClaims.SelectedNode}}}":null} } }""";
        return _client.PatchAsync<PersistentVolumeClaim>(
            claim.Metadata.Namespace, claim.Metadata.Name!, Patch.Merge(Encoding.UTF8.GetBytes(change)), null, cancellationToken);
    }

    private async Task RemoveAsync(string name, CancellationToken cancellationToken)
    {
        if (!_released.TryGetValue(name, out var volume))
        {
            return;
        }

        // What is removed does not come back, and the copy may be old: somebody may have decided to keep it.
        var selector = $"metadata.name={name},{LocalVolumes.NodeField}={_node}";
        var newest = (await _client.Confirmed().ListAsync<PersistentVolume>(null, new ListOptions { FieldSelector = selector }, cancellationToken)).Items.FirstOrDefault();
        if (newest is null || IsToBeRemoved(newest))
        {
            if (_mounted.Found().Any(v => v.Path == _directories.PathOf(name)))
            {
                // Its claim went before its time. A pod that still ends must not lose its files, and one that writes on and on would keep this busy for ever.
                throw new VolumeException("the volume is still in use by a pod");
            }

            if (_claims.Indexer.List().Any(c => c.Spec?.VolumeName == name))
            {
                // A saved manifest can set Delete on a volume that is already Released, before the controller can object.
                throw new VolumeException("a claim still names the volume");
            }

            await BlockingCall.RunAsync(() => _deleted.Add(name));
            if (newest is { Metadata.DeletionTimestamp: null })
            {
                // 'trireme undelete' may have just given it to a claim again.
                var unchanged = new DeleteRequest(PreconditionUid: newest.Metadata.Uid, PreconditionResourceVersion: newest.Metadata.ResourceVersion);
                await _client.DeleteAsync<PersistentVolume>(null, name, unchanged, cancellationToken);
            }

            SweepIfDeleted(volume);
            _logger.LogInformation("Deleted volume {Volume}", name);
        }

        _released.TryRemove(name, out _);
    }
}
