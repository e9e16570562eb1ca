using Trireme.Api;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Batch.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.NodeLifecycle;

/// <summary>Chooses the pods of a failed node that need not wait for their default toleration.</summary>
internal sealed class FastEviction(ControllerContext context)
{
    private static readonly Taint s_noSchedule = new()
    {
        Key = WellKnownTaints.Unreachable,
        Effect = TaintEffect.NoSchedule,
    };

    private readonly IIndexer<Node> _nodes = context.Informers.For<Node>().Indexer;
    private readonly IIndexer<Namespace> _namespaces = context.Informers.For<Namespace>().Indexer;
    private readonly IIndexer<ReplicaSet> _replicaSets = context.Informers.For<ReplicaSet>().Indexer;
    private readonly IIndexer<Deployment> _deployments = context.Informers.For<Deployment>().Indexer;
    private readonly IIndexer<ReplicationController> _replicationControllers = context
        .Informers.For<ReplicationController>()
        .Indexer;
    private readonly IIndexer<StatefulSet> _statefulSets = context.Informers.For<StatefulSet>().Indexer;
    private readonly IIndexer<Job> _jobs = context.Informers.For<Job>().Indexer;

    /// <summary>Whether a controller would replace the pod elsewhere, and it has no toleration of its own.</summary>
    public bool IsReplaceable(Pod pod)
    {
        if (OwnerReferences.ControllerOf(pod) is null or { Kind: "DaemonSet" or "Node" })
        {
            return false;
        }

        var template = TemplateOf(pod);
        return !PodFailover.HasOwnToleration(template, pod.Spec) && CanRunElsewhere(pod.Spec!, template);
    }

    /// <summary>The template of the pod's controller; empty if that is of an unknown kind.</summary>
    public PodSpec TemplateOf(Pod pod) =>
        OwnerReferences.OwnerOf(pod, _statefulSets)?.Spec?.Template?.Spec
        ?? OwnerReferences.OwnerOf(pod, _replicaSets)?.Spec?.Template?.Spec
        ?? OwnerReferences.OwnerOf(pod, _replicationControllers)?.Spec?.Template?.Spec
        ?? OwnerReferences.OwnerOf(pod, _jobs)?.Spec?.Template?.Spec
        ?? new PodSpec();

    /// <summary>Whether the pod is stateless, has no toleration of its own, and could run on another node.</summary>
    public async Task<bool> AppliesToAsync(Pod pod, CancellationToken cancellationToken) =>
        IsReplaceable(pod) && await IsStatelessAsync(pod, cancellationToken);

    /// <summary>Whether the pod's replacement may run beside it.</summary>
    public async Task<bool> IsStatelessAsync(Pod pod, CancellationToken cancellationToken)
    {
        var (owner, template) = WorkloadOf(pod);
        if (
            template?.Spec is not { } spec
            || _namespaces.Get(null, pod.Metadata.Namespace!)?.Metadata is not { } podNamespace
            || PodFailover.Classify(template.Metadata, spec, owner, podNamespace) != FailoverClass.Stateless
        )
        {
            return false;
        }

        // A webhook or user may have added volumes or annotations, which the cache does not keep.
        var stored = await context
            .Client.Confirmed()
            .FindAsync<Pod>(pod.Metadata.Namespace, pod.Metadata.Name!, cancellationToken);
        return stored is { Spec: not null, Metadata.DeletionTimestamp: null }
            && stored.Metadata.Uid == pod.Metadata.Uid
            && PodFailover.Classify(stored.Metadata, stored.Spec, owner, podNamespace) == FailoverClass.Stateless;
    }

    /// <summary>Whether the pod's workload runs old and new pods together anyway, as in a rolling update.</summary>
    public bool AllowsOverlap(Pod pod) =>
        PodFailover.Classify(null, new PodSpec(), WorkloadOf(pod).Owner, null) == FailoverClass.Stateless;

    // The template is null unless a known controller will create a replacement.
    private (FailoverOwner Owner, PodTemplateSpec? Template) WorkloadOf(Pod pod)
    {
        if (
            OwnerReferences.OwnerOf(pod, _replicationControllers) is { Metadata.DeletionTimestamp: null } controller
            && OwnerReferences.ControllerOf(controller) is null
        )
        {
            return (new FailoverOwner("v1", "ReplicationController"), controller.Spec?.Template);
        }

        if (OwnerReferences.OwnerOf(pod, _replicaSets) is not { Metadata.DeletionTimestamp: null } replicaSet)
        {
            return default;
        }

        if (OwnerReferences.ControllerOf(replicaSet) is not { } reference)
        {
            return (new FailoverOwner("apps/v1", "ReplicaSet"), replicaSet.Spec?.Template);
        }

        var deployment = _deployments.Get(pod.Metadata.Namespace, reference.Name ?? "");
        if (deployment is null || deployment.Metadata.Uid != reference.Uid)
        {
            return default;
        }

        return (new FailoverOwner("apps/v1", "Deployment", deployment.Spec?.Strategy?.Type), replicaSet.Spec?.Template);
    }

    // Free capacity is left to the scheduler, which can preempt other pods.
    private bool CanRunElsewhere(PodSpec pod, PodSpec template)
    {
        var tolerations = new Tolerations(pod.Tolerations);
        var mayReturnToFailedNode = !string.IsNullOrEmpty(template.NodeName) || tolerations.Tolerate(s_noSchedule);
        var selection = new NodeSelection(pod);
        return !mayReturnToFailedNode && _nodes.List().Any(Accepts);

        bool Accepts(Node node) =>
            node.IsReady()
            && node.Spec?.Unschedulable != true
            && selection.Matches(node.Metadata.Name!, node.Metadata.Labels)
            && tolerations.FirstUntolerated([.. node.Spec?.Taints ?? []]) is null;
    }
}
