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
    private static readonly TimeSpan s_unmountTime = TimeSpan.FromSeconds(5);

    private readonly IIndexer<Node> _nodes = context.Informers.For<Node>().Indexer;
    private readonly IIndexer<Namespace> _namespaces = context.Informers.For<Namespace>().Indexer;
    private readonly IIndexer<PersistentVolumeClaim> _claims = context.Informers.For<PersistentVolumeClaim>().Indexer;
    private readonly IIndexer<PersistentVolume> _volumes = context.Informers.For<PersistentVolume>().Indexer;

    public static TimeSpan RecheckInterval { get; } = TimeSpan.FromSeconds(1);

    public bool IsEnabled =>
        FailoverSwitch.VolumeFailover.IsOn(_namespaces.Get(null, FailoverSwitches.NamespaceName)?.Metadata);

    /// <summary>Whether a verdict may yet allow the node's volumes to be fenced.</summary>
    public static bool IsSuspect(Node? node) =>
        node is not null && (node.Readiness() == "Unknown" || NodeProblems.TaintOf(node) is not null);

    /// <summary>Whether the node's kubelet cannot be relied on to release any volume.</summary>
    public bool CannotRelease(Node? node) =>
        IsLost(node) || (node is not null && IsBroken(node) && !MayStillStopPods(node));

    /// <summary>Whether a terminating pod's volumes may be fenced. A working kubelet gets its time first.</summary>
    public bool IsAbandoned(Pod pod) =>
        pod.Metadata.DeletionTimestamp is { } deadline
        && NodeOf(pod) is { } node
        && (
            CannotRelease(node)
            || (IsBroken(node) && context.TimeProvider.GetUtcNow() - deadline >= s_unmountTime + DrainTimeOf(pod))
        );

    /// <summary>Whether the node is silent while others reach the API, and automation may act on that.</summary>
    public bool IsLost(Node? node) =>
        node is { Spec.Taints: { } taints }
        && node.Readiness() == "Unknown"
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

    /// <summary>Whether the state of the pod's node allows its eviction before its toleration ends.</summary>
    /// <remarks>
    /// A pod that may not overlap with its replacement leaves only if its node will stop it. The kubelet does that when
    /// it is cut off from its peers, and the supervisor when the kubelet is down. Missing heartbeats prove neither.
    /// </remarks>
    public bool CanLeave(Pod pod, bool mayOverlap) =>
        IsEnabled
        && NodeOf(pod) is { } node
        && IsLost(node)
        && (mayOverlap || IsCutOff(node) || NodeProblems.Of(node).Any(NodeProblems.IsComponentDown));

    /// <summary>Whether two pods have a volume in common that only one node can use.</summary>
    public bool ShareExclusiveVolume(Pod pod, Pod other) =>
        pod.Metadata.Namespace == other.Metadata.Namespace
        && VolumeClaims
            .NamesOf(pod)
            .Intersect(VolumeClaims.NamesOf(other))
            .Any(claim =>
                _claims.Get(pod.Metadata.Namespace, claim)?.Spec?.AccessModes
                    is [PersistentVolumeAccessMode.ReadWriteOnce]
            );

    /// <summary>Whether fencing its volumes is enough to replace the pod safely.</summary>
    /// <remarks>A pod that opted in to self-fencing must also have stopped, so that mechanism moves it.</remarks>
    private async Task<bool> HasOnlyReplicatedStateAsync(Pod pod, CancellationToken cancellationToken)
    {
        var podNamespace = _namespaces.Get(null, pod.Metadata.Namespace!)?.Metadata;
        if (!IsEnabled || podNamespace is null || VolumesOf(pod).Count == 0)
        {
            return false;
        }

        // The cache does not keep the other kinds of volume.
        var stored = await context
            .Client.Confirmed()
            .FindAsync<Pod>(pod.Metadata.Namespace, pod.Metadata.Name!, cancellationToken);
        return stored is not null
            && stored.Metadata.Uid == pod.Metadata.Uid
            && WorkloadPolicy.Of(stored, podNamespace).StateBeyondClaims is null;
    }

    /// <summary>Whether the pod can move, and its volumes have been detached from its node.</summary>
    public async Task<bool> IsFencedAsync(Pod pod, CancellationToken cancellationToken)
    {
        if (!IsAbandoned(pod))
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

        return await HasOnlyReplicatedStateAsync(pod, cancellationToken) && IsAbandoned(pod);
    }

    // Connection draining delays the grace period, except for the pods that a fault has evicted.
    private static TimeSpan DrainTimeOf(Pod pod) =>
        pod.Condition(PodConditionType.DisruptionTarget)?.Reason is "NodeUnhealthy" or "DeletionByTaintManager"
            ? TimeSpan.Zero
            : TimeSpan.FromSeconds(10);

    // A node can be not ready for a cause, such as its CNI plugin, that does not keep pods from stopping.
    private static bool MayStillStopPods(Node node) =>
        ProblemResponse.CanStopPods(node) || ProblemResponse.ProblemOf(node)?.Type == ProblemResponse.NotReady;

    private bool IsCutOff(Node node)
    {
        var reporters = _nodes
            .List()
            .Where(peer => peer.Readiness() != "Unknown" && PeerReports.Of(peer.Metadata).Contains(node.Metadata.Name))
            .ToList();
        var side = PeerReports.SideOf(node.Metadata);
        return PeerReports.AreEnough(reporters.Count, reporters.Exists(IsServer), _nodes.Count)
            || reporters.Exists(peer =>
                PeerReports.IsDecisive(IsServer(peer), PeerReports.SideOf(peer.Metadata), side)
            );

        static bool IsServer(Node peer) => peer.Metadata.Labels?.ContainsKey(WellKnownLabels.ControlPlane) == true;
    }

    private bool IsBroken(Node node) => disruption.IsBroken(node) && !context.Options.IsAutomationPaused();

    private Node? NodeOf(Pod pod) => _nodes.Get(null, pod.Spec?.NodeName ?? "");
}
