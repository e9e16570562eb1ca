using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.NodeLifecycle;

/// <summary>Decides when a pod on replicated volumes leaves its node: it is evicted, detached, then removed.</summary>
/// <remarks>Detaching fences the node's Ceph client, so a wrong verdict costs a restart and no data.</remarks>
internal sealed class VolumeFailover(ControllerContext context, NodeDisruption disruption)
{
    private readonly IIndexer<Node> _nodes = context.Informers.For<Node>().Indexer;
    private readonly IIndexer<Namespace> _namespaces = context.Informers.For<Namespace>().Indexer;
    private readonly IIndexer<PersistentVolumeClaim> _claims = context.Informers.For<PersistentVolumeClaim>().Indexer;
    private readonly IIndexer<PersistentVolume> _volumes = context.Informers.For<PersistentVolume>().Indexer;

    public static TimeSpan RecheckInterval { get; } = TimeSpan.FromSeconds(1);

    public static bool IsSilent(Node? node) => node?.Readiness() == "Unknown";

    /// <summary>Whether the node is silent while others reach the API, and automation may act on that.</summary>
    public bool IsLost(Node? node) =>
        node is { Spec.Taints: { } taints }
        && IsSilent(node)
        && taints.Exists(taint => taint is { Key: WellKnownTaints.Unreachable, Effect: TaintEffect.NoExecute })
        && disruption.MeasuresFor(node) >= PodMeasures.EvictSlowly
        && !context.Options.IsAutomationPaused();

    /// <summary>The volumes of the pod's claims; empty unless all of them are replicated.</summary>
    public List<CsiVolumeId> VolumesOf(Pod pod)
    {
        List<CsiVolumeId> volumes = [];
        foreach (var claim in VolumeClaims.NamesOf(pod))
        {
            var name = _claims.Get(pod.Metadata.Namespace, claim)?.Spec?.VolumeName ?? "";
            if (CsiVolumeId.Of(_volumes.Get(null, name)) is not { Driver: ReplicatedStorage.Driver } volume)
            {
                return [];
            }

            volumes.Add(volume);
        }

        return volumes;
    }

    /// <summary>Whether the pod's node is lost, and all of its state is on replicated volumes.</summary>
    /// <remarks>A pod that opted in to self-fencing must also have stopped, so that mechanism moves it.</remarks>
    public async Task<bool> CanMoveAsync(Pod pod, CancellationToken cancellationToken)
    {
        var podNamespace = _namespaces.Get(null, pod.Metadata.Namespace!)?.Metadata;
        if (podNamespace is null || !IsOnLostNode(pod) || VolumesOf(pod).Count == 0)
        {
            return false;
        }

        // The cache does not keep the other kinds of volume.
        var stored = await context
            .Client.Confirmed()
            .FindAsync<Pod>(pod.Metadata.Namespace, pod.Metadata.Name!, cancellationToken);
        if (stored?.Spec is not { } spec || stored.Metadata.Uid != pod.Metadata.Uid)
        {
            return false;
        }

        var withoutClaims = new PodSpec
        {
            Containers = spec.Containers,
            InitContainers = spec.InitContainers,
            Volumes = spec.Volumes?.FindAll(volume => VolumeClaims.NameOf(stored, volume) is null),
        };
        var anyOwner = new FailoverOwner("apps/v1", "ReplicaSet");
        return PodFailover.Classify(stored.Metadata, withoutClaims, anyOwner, podNamespace) == FailoverClass.Stateless
            && IsOnLostNode(pod);
    }

    /// <summary>Whether the pod can move, and its volumes have been detached from its node.</summary>
    public async Task<bool> IsFencedAsync(Pod pod, CancellationToken cancellationToken)
    {
        if (!IsOnLostNode(pod))
        {
            return false;
        }

        foreach (var volume in VolumesOf(pod))
        {
            var name = volume.AttachmentName(pod.Spec!.NodeName!);
            if (await context.Client.Confirmed().FindAsync<VolumeAttachment>(null, name, cancellationToken) is not null)
            {
                return false;
            }
        }

        return await CanMoveAsync(pod, cancellationToken);
    }

    private bool IsOnLostNode(Pod pod) => IsLost(_nodes.Get(null, pod.Spec?.NodeName ?? ""));
}
