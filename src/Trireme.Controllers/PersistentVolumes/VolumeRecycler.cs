using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.PersistentVolumes;

/// <summary>The reclaim policy Recycle: empties a released volume and makes it available again.</summary>
/// <remarks>
/// Only a volume that is Released is emptied. Failed is final: earlier versions failed every such volume and kept its
/// data, and an upgrade must not delete it.
/// </remarks>
internal sealed class VolumeRecycler
{
    private static readonly TimeSpan s_inUsePeriod = TimeSpan.FromSeconds(15);

    private readonly ControllerContext _context;
    private readonly IEventRecorder _events;
    private readonly IIndexer<Pod> _pods;
    private readonly VolumeLocations _locations;
    private readonly IIndexer<PersistentVolume> _volumes;
    private readonly IIndexer<PersistentVolumeClaim> _claims;

    public VolumeRecycler(ControllerContext context, IEventRecorder events, Action<PersistentVolume> enqueue)
    {
        _context = context;
        _events = events;
        _locations = new VolumeLocations(context.Informers.For<Node>().Indexer);
        _volumes = context.Informers.For<PersistentVolume>().Indexer;
        _claims = context.Informers.For<PersistentVolumeClaim>().Indexer;
        var pods = context.Informers.For<Pod>();
        _pods = pods.Indexer;
        pods.AddEventHandler(new ResourceEventHandler<Pod>(OnPod, (_, now) => OnPod(now), OnPod));

        void OnPod(Pod pod)
        {
            if (RecyclerPod.VolumeOf(pod) is { } name && _volumes.Get(null, name) is { } volume)
            {
                enqueue(volume);
            }
        }
    }

    /// <summary>Whether files may still be deleted, so that the volume must not be bound.</summary>
    public bool IsBusy(PersistentVolume volume) => PodOf(volume) is { } pod && !pod.IsTerminal();

    /// <summary>Stops or removes a recycler pod that the volume no longer needs.</summary>
    public async Task CleanUpAsync(PersistentVolume volume, CancellationToken cancellationToken)
    {
        if (
            PodOf(volume) is { Metadata.DeletionTimestamp: null } pod
            && !(IsDue(volume) && RecyclerPod.IsCurrent(pod, volume))
        )
        {
            await _context.Client.DeleteAsync<Pod>(
                RecyclerPod.Namespace,
                pod.Metadata.Name!,
                new DeleteRequest(PreconditionUid: pod.Metadata.Uid),
                cancellationToken
            );
        }
    }

    /// <summary>Takes the next step for a volume whose claim is gone and that is no longer Bound.</summary>
    public async Task RecycleAsync(
        PersistentVolume volume,
        Action<TimeSpan> retryAfter,
        CancellationToken cancellationToken
    )
    {
        if (volume.Status?.Phase is not (PersistentVolumePhase.Released or PersistentVolumePhase.Failed))
        {
            // A volume that was restored from a backup names a claim of another cluster.
            await FailAsync(volume, "its claim was never bound in this cluster", cancellationToken);
        }

        if (!IsDue(volume))
        {
            return;
        }

        if (PodOf(volume) is { } pod)
        {
            await FollowAsync(volume, pod, cancellationToken);
        }
        else if (UserOf(volume.Spec!.ClaimRef!) is { } user)
        {
            _events.Event(
                volume,
                "Normal",
                "VolumeFailedRecycle",
                $"Waiting for pod {NamespacedName.Of(user)}, which still uses the volume"
            );
            retryAfter(s_inUsePeriod);
        }
        else
        {
            await StartAsync(volume, cancellationToken);
        }
    }

    private static bool IsDue(PersistentVolume volume) =>
        volume
            is {
                Metadata.DeletionTimestamp: null,
                Status.Phase: PersistentVolumePhase.Released,
                Spec:
                { PersistentVolumeReclaimPolicy: PersistentVolumeReclaimPolicy.Recycle, ClaimRef.Uid.Length: > 0 },
            };

    private Pod? PodOf(PersistentVolume volume) => _pods.Get(RecyclerPod.Namespace, RecyclerPod.NameFor(volume));

    /// <summary>A pod outlives its claim if someone removed the claim's finalizer.</summary>
    private Pod? UserOf(ObjectReference claim)
    {
        // Pods that started after a new claim took the name use that one.
        var replaced = _claims.Get(claim.Namespace, claim.Name ?? "")?.Metadata.CreationTimestamp
            ?? DateTimeOffset.MaxValue;
        return _pods
            .List()
            .FirstOrDefault(pod =>
                pod.Metadata.Namespace == claim.Namespace
                && pod.Status?.StartTime < replaced
                && !pod.IsTerminal()
                && VolumeClaims.NamesOf(pod).Contains(claim.Name)
            );
    }

    private async Task StartAsync(PersistentVolume volume, CancellationToken cancellationToken)
    {
        var nodes = _locations.NodesOf(volume);
        var obstacle = volume.Spec switch
        {
            { Nfs: null, HostPath: null } or { VolumeMode: PersistentVolumeMode.Block } =>
                "only nfs and hostPath directories can be recycled",
            { HostPath: not null } when VolumeLocations.DirectoryOf(volume.Spec) == "/" =>
                "its path is the node's root directory",
            { HostPath: not null } when nodes.Count != 1 =>
                "a hostPath volume needs a nodeAffinity that selects exactly one node",
            _ when _volumes.List().FirstOrDefault(other => _locations.Overlaps(volume, other)) is { } other =>
                $"it shares files with volume {other.Metadata.Name}",
            _ => null,
        };
        if (obstacle is not null)
        {
            await FailAsync(volume, obstacle, cancellationToken);
            return;
        }

        // The cache may be behind: the policy may be Retain by now, or the volume may have a new claim.
        var latest = await _context
            .Client.Confirmed()
            .FindAsync<PersistentVolume>(null, volume.Metadata.Name!, cancellationToken);
        if (latest?.Metadata.ResourceVersion == volume.Metadata.ResourceVersion)
        {
            var pod = RecyclerPod.For(volume, volume.Spec!.HostPath is null ? null : nodes[0]);
            try
            {
                await _context.Client.CreateAsync(pod, cancellationToken);
                _events.Event(
                    volume,
                    "Normal",
                    "RecyclerPod",
                    $"Pod {NamespacedName.Of(pod)} is deleting the volume's files"
                );
            }
            catch (ApiException e) when (!e.IsAlreadyExists)
            {
                _events.Event(volume, "Warning", "VolumeFailedRecycle", $"Cannot create the recycler pod: {e.Message}");
                throw;
            }
        }
    }

    private async Task FollowAsync(PersistentVolume volume, Pod pod, CancellationToken cancellationToken)
    {
        if (!pod.IsTerminal() || pod.Metadata.DeletionTimestamp is not null || !RecyclerPod.IsCurrent(pod, volume))
        {
            return;
        }

        if (pod.Status!.Phase == PodPhase.Failed)
        {
            var whole = await _context.Client.GetAsync<Pod>(
                RecyclerPod.Namespace,
                pod.Metadata.Name!,
                cancellationToken
            );
            await FailAsync(volume, RecyclerPod.FailureOf(whole), cancellationToken);
            return;
        }

        // A volume that an administrator reserved for a claim's name stays reserved.
        var free = volume.Clone();
        var wasReserved = free.Metadata.Annotations?.Remove(VolumeClaims.BoundByController) != true;
        free.Spec!.ClaimRef!.Uid = null;
        free.Spec.ClaimRef = wasReserved ? free.Spec.ClaimRef : null;
        await _context.Client.UpdateAsync(free, cancellationToken);
        _events.Event(volume, "Normal", "VolumeRecycled", "Volume recycled");
    }

    private async Task FailAsync(PersistentVolume volume, string cause, CancellationToken cancellationToken)
    {
        var failed = volume.Clone();
        failed.Status = new()
        {
            Phase = PersistentVolumePhase.Failed,
            Message = $"Recycle failed: {cause}",
            LastPhaseTransitionTime = _context.TimeProvider.GetUtcNow(),
        };
        await _context.Client.UpdateStatusAsync(failed, cancellationToken);
        _events.Event(volume, "Warning", "VolumeFailedRecycle", failed.Status.Message);
    }
}
