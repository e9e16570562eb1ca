using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Volumes;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.NodeLifecycle;

/// <summary>A pod that a node's problem affects, and why it stays; null if it moves.</summary>
internal sealed record EvacuationChoice(Pod Pod, string? WhyStays);

/// <summary>Chooses the pods that leave an unhealthy node.</summary>
internal sealed class EvacuationPlanner(ControllerContext context, NodeDisruption disruption)
{
    private readonly PodWorkloads _workloads = new(context);
    private readonly VolumeFailover _volumeFailover = new(context, disruption);
    private readonly IIndexer<Pod> _pods = context.Informers.For<Pod>().Indexer;
    private readonly IIndexer<Node> _nodes = context.Informers.For<Node>().Indexer;
    private readonly IIndexer<PersistentVolumeClaim> _claims = context.Informers.For<PersistentVolumeClaim>().Indexer;
    private readonly IIndexer<PersistentVolume> _volumes = context.Informers.For<PersistentVolume>().Indexer;
    private readonly IIndexer<CSIDriver> _drivers = context.Informers.For<CSIDriver>().Indexer;

    public bool HasWorkloads(Node node) =>
        PodsOn(node).Any(pod => !BelongsToNode(pod) && pod.Status?.StartTime is not null);

    public async Task<List<EvacuationChoice>> PlanAsync(NodeResponse response, CancellationToken cancellationToken)
    {
        var targets = _nodes
            .List()
            .Where(node => node.IsReady() && NodeProblems.TaintOf(node) is null)
            .Select(node => new NodeRoom(node, () => PodsOn(node)))
            .ToList();
        var pods = PodsOn(response.Node).OrderBy(pod => pod.Metadata.Name, StringComparer.Ordinal).ToList();

        // Their replacements do not exist yet, and will need room.
        foreach (var leaving in pods.Where(pod => !pod.IsActive() && KindOf(pod) == "StatefulSet"))
        {
            FindTarget(leaving, targets)?.Reserve(leaving);
        }

        List<EvacuationChoice> choices = [];
        foreach (var pod in pods.Where(pod => pod.IsActive() && IsAffected(pod, response)))
        {
            var target = FindTarget(pod, targets);
            var whyStays = await WhyStaysAsync(pod, response, target is not null, cancellationToken);
            if (whyStays is null)
            {
                target!.Reserve(pod);
            }

            choices.Add(new EvacuationChoice(pod, whyStays));
        }

        var held = pods.Where(pod => pod.IsActive())
            .Except(choices.Where(choice => choice.WhyStays is null).Select(choice => choice.Pod))
            .SelectMany(SingleNodeVolumesOf)
            .ToHashSet();
        return choices.ConvertAll(choice =>
            choice.WhyStays is null && held.Overlaps(SingleNodeVolumesOf(choice.Pod))
                ? new EvacuationChoice(choice.Pod, "a pod that stays uses its volume")
                : choice
        );
    }

    private static string? KindOf(Pod pod) => OwnerReferences.ControllerOf(pod)?.Kind;

    private static bool BelongsToNode(Pod pod) => KindOf(pod) is "DaemonSet" or "Node";

    private bool IsAffected(Pod pod, NodeResponse response) =>
        response.Problem!.Type switch
        {
            _ when BelongsToNode(pod) => false,
            NodeProblems.Storage when response.Problem.Reason == NodeProblems.ClientsFailing && pod.IsReady() => false,
            NodeProblems.Storage => VolumesOf(pod).Any(volume => volume.Spec?.Csi?.Driver == ReplicatedStorage.Driver),

            // The runtime answers, and only fails to start containers.
            NodeProblems.Runtime when response.Node.IsReady() => !pod.IsReady(),
            var type => ProblemResponse.For(type)!.Affects(pod),
        };

    private async Task<string?> WhyStaysAsync(
        Pod pod,
        NodeResponse response,
        bool fitsElsewhere,
        CancellationToken cancellationToken
    )
    {
        var template = _workloads.TemplateOf(pod);
        if (KindOf(pod) is null || !string.IsNullOrEmpty(template.NodeName))
        {
            return "no controller would recreate it on another node";
        }

        var wouldReturn = new Tolerations(pod.Spec!.Tolerations).Tolerate(NodeProblems.TaintOf(response.Node)!);
        if (wouldReturn || response.IllFor < PodFailover.OwnGrace(template, pod.Spec))
        {
            return "it has its own toleration";
        }

        if (await _workloads.ReadPolicyAsync(pod, cancellationToken) is not { } policy)
        {
            return "it is already being deleted";
        }

        var claims = ClaimTraits.Of(pod, [.. VolumesOf(pod)], driver =>
            _drivers.Get(null, driver)?.Spec?.AttachRequired != false
        );
        claims = claims with { AllReplicated = claims.AllReplicated && _volumeFailover.IsEnabled };
        if (policy.WhyNotEvacuated(claims, ProblemResponse.CanStopPods(response.Node)) is { } restriction)
        {
            return restriction.Reason;
        }

        // A pod that has not started has nothing to lose, and one with its own toleration has had the time it asked for.
        var awaitsRecovery =
            response.IllFor.TotalSeconds < PodFailover.DefaultTolerationSeconds
            && pod.HasStarted()
            && !PodFailover.HasOwnToleration(template, pod.Spec);
        var loss = response.Problem!.Type == NodeProblems.Disk ? policy.Interruption : policy.Loss;
        if (awaitsRecovery && loss is not null)
        {
            return $"{loss.Reason}, so it waits five minutes";
        }

        return fitsElsewhere ? null : "it fits on no healthy node";
    }

    private NodeRoom? FindTarget(Pod pod, List<NodeRoom> targets) =>
        targets.Find(new PodFit(pod, VolumesOf(pod), NodeRoom.Occupants(targets)).Fits);

    private IEnumerable<Pod> PodsOn(Node node) =>
        _pods.ByIndex(NodeLifecycleController.ByNode, node.Metadata.Name!).Where(pod => !pod.IsTerminal());

    private IEnumerable<PersistentVolume> VolumesOf(Pod pod) =>
        VolumeClaims
            .NamesOf(pod)
            .Select(claim => _volumes.Get(null, _claims.Get(pod.Metadata.Namespace, claim)?.Spec?.VolumeName ?? ""))
            .OfType<PersistentVolume>();

    private IEnumerable<string> SingleNodeVolumesOf(Pod pod) =>
        VolumesOf(pod)
            .Where(volume => volume.Spec?.AccessModes is [PersistentVolumeAccessMode.ReadWriteOnce])
            .Select(volume => volume.Metadata.Name!);
}
