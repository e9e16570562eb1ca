using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Storage.V1;
using Trireme.Api.Selectors;
using Trireme.Api.Volumes;
using Trireme.Client.Informers;
using Trireme.Controllers.Rebalancing;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.NodeLifecycle;

/// <summary>A pod that a node's problem affects, and why it stays; null if it moves.</summary>
internal sealed record EvacuationChoice(Pod Pod, string? WhyStays);

/// <summary>Chooses the pods that leave an unhealthy node.</summary>
internal sealed class EvacuationPlanner(ControllerContext context, NodeDisruption disruption)
{
    private readonly FastEviction _fastEviction = new(context);
    private readonly VolumeFailover _volumeFailover = new(context, disruption);
    private readonly IIndexer<Pod> _pods = context.Informers.For<Pod>().Indexer;
    private readonly IIndexer<Node> _nodes = context.Informers.For<Node>().Indexer;
    private readonly IIndexer<Namespace> _namespaces = context.Informers.For<Namespace>().Indexer;
    private readonly IIndexer<PersistentVolumeClaim> _claims = context.Informers.For<PersistentVolumeClaim>().Indexer;
    private readonly IIndexer<PersistentVolume> _volumes = context.Informers.For<PersistentVolume>().Indexer;
    private readonly IIndexer<CSIDriver> _drivers = context.Informers.For<CSIDriver>().Indexer;

    public bool HasWorkloads(Node node) =>
        PodsOn(node).Any(pod => !BelongsToNode(pod) && pod.Status?.StartTime is not null);

    public async Task<List<EvacuationChoice>> PlanAsync(NodeResponse response, CancellationToken cancellationToken)
    {
        var targets = _nodes
            .List()
            .Where(node => node.IsReady() && node.Spec?.Unschedulable != true && NodeProblems.TaintOf(node) is null)
            .Select(node => new Target(node, () => PodsOn(node)))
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

    private static bool Repels(PodAffinityTerm term, Pod pod, Target target, List<Target> targets)
    {
        var selector = LabelRequirements.Of(term.LabelSelector);
        var namespaces = term.Namespaces is { Count: > 0 } named ? named : [pod.Metadata.Namespace!];
        return DomainOf(target) is { } domain
            && targets
                .Where(other => DomainOf(other) == domain)
                .SelectMany(other => other.Pods)
                .Any(other =>
                    namespaces.Contains(other.Metadata.Namespace!) && selector.Matches(other.Metadata.Labels)
                );

        string? DomainOf(Target member) => member.Node.Metadata.Labels?.GetValueOrDefault(term.TopologyKey ?? "");
    }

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
        var template = _fastEviction.TemplateOf(pod);
        if (KindOf(pod) is null || !string.IsNullOrEmpty(template.NodeName))
        {
            return "no controller would recreate it on another node";
        }

        var wouldReturn = new Tolerations(pod.Spec!.Tolerations).Tolerate(NodeProblems.TaintOf(response.Node)!);
        if (wouldReturn || response.IllFor < PodFailover.OwnGrace(template, pod.Spec))
        {
            return "it has its own toleration";
        }

        if (VolumesOf(pod).Any(volume => volume.Spec is { Local: not null } or { HostPath: not null }))
        {
            return "its volume is on this node";
        }

        if (!fitsElsewhere)
        {
            return "it fits on no healthy node";
        }

        var replacementWaits = KindOf(pod) == "StatefulSet" || VolumesOf(pod).Any(AttachesToOneNode);
        if (!replacementWaits && !_fastEviction.AllowsOverlap(pod))
        {
            return "its replacement would start before it has stopped";
        }

        var isSafe =
            await _fastEviction.IsStatelessAsync(pod, cancellationToken)
            || await _volumeFailover.HasOnlyReplicatedStateAsync(pod, cancellationToken)
            || (ProblemResponse.CanStopPods(response.Node) && await CanDrainAsync(pod, cancellationToken));
        return isSafe ? null : "it may have state that cannot be fenced";
    }

    // A ready kubelet stops the pod, as in a drain. Only a StatefulSet waits for that, which a fenced pod needs.
    private async Task<bool> CanDrainAsync(Pod pod, CancellationToken cancellationToken)
    {
        var isFenced = PodFailover.IsFenced(pod.Metadata, _namespaces.Get(null, pod.Metadata.Namespace!)?.Metadata);
        if (KindOf(pod) != "StatefulSet" && (KindOf(pod) != "ReplicaSet" || isFenced))
        {
            return false;
        }

        var stored = await context.Client.FindAsync<Pod>(pod.Metadata.Namespace, pod.Metadata.Name!, cancellationToken);
        return stored?.Spec is { } spec && !PodFailover.WritesToHost(spec);
    }

    // Access modes are enforced only when a volume is attached, and NFS, for one, never is.
    private bool AttachesToOneNode(PersistentVolume volume) =>
        volume.Spec is { Csi.Driver: { } driver, AccessModes: { } modes }
        && _drivers.Get(null, driver)?.Spec?.AttachRequired != false
        && !modes.Contains(PersistentVolumeAccessMode.ReadWriteMany)
        && !modes.Contains(PersistentVolumeAccessMode.ReadOnlyMany);

    private Target? FindTarget(Pod pod, List<Target> targets)
    {
        var selection = new NodeSelection(pod.Spec);
        var tolerations = new Tolerations(pod.Spec!.Tolerations);
        var antiAffinity = pod.Spec.Affinity?.PodAntiAffinity?.RequiredDuringSchedulingIgnoredDuringExecution ?? [];
        var ports = HostPort.Of(pod);
        var volumeTerms = VolumesOf(pod)
            .Select(volume => volume.Spec?.NodeAffinity?.Required)
            .OfType<NodeSelector>()
            .Select(selector => new NodeTerms(selector))
            .ToList();
        return targets.Find(target =>
            selection.Matches(target.Node.Metadata.Name!, target.Node.Metadata.Labels)
            && volumeTerms.TrueForAll(terms => terms.Match(target.Node.Metadata.Name!, target.Node.Metadata.Labels))
            && tolerations.FirstUntolerated([.. target.Node.Spec?.Taints ?? []]) is null
            && target.HasRoomFor(pod)
            && target.HasDevicesFor(pod)
            && !ports.Any(port => target.Pods.SelectMany(HostPort.Of).Any(port.ConflictsWith))
            && !antiAffinity.Exists(term => Repels(term, pod, target, targets))
        );
    }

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
