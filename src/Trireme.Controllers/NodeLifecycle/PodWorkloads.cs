using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Batch.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.NodeLifecycle;

/// <summary>Finds the workload of a cached pod, and its <see cref="WorkloadPolicy"/>.</summary>
internal sealed class PodWorkloads(ControllerContext context)
{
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
        var mayReturnToFailedNode =
            !string.IsNullOrEmpty(template.NodeName) || WorkloadPolicy.Of(pod).TieToFailedNode is not null;

        // Free capacity is left to the scheduler, which can preempt other pods.
        return !PodFailover.HasOwnToleration(template, pod.Spec)
            && !mayReturnToFailedNode
            && _nodes.List().Any(new PodFit(pod).Suits);
    }

    /// <summary>The template of the pod's controller; empty if that is of an unknown kind.</summary>
    public PodSpec TemplateOf(Pod pod) =>
        OwnerReferences.OwnerOf(pod, _statefulSets)?.Spec?.Template?.Spec
        ?? OwnerReferences.OwnerOf(pod, _replicaSets)?.Spec?.Template?.Spec
        ?? OwnerReferences.OwnerOf(pod, _replicationControllers)?.Spec?.Template?.Spec
        ?? OwnerReferences.OwnerOf(pod, _jobs)?.Spec?.Template?.Spec
        ?? new PodSpec();

    /// <summary>The policy as far as the caches show it. Good for ruling a move out without a request.</summary>
    public WorkloadPolicy CachedPolicyOf(Pod pod) =>
        new(pod.Metadata, TemplateOf(pod), OwnerOf(pod), _namespaces.Get(null, pod.Metadata.Namespace!)?.Metadata);

    /// <summary>Null if the pod is gone or terminates, or its namespace is unknown.</summary>
    public async Task<WorkloadPolicy?> ReadPolicyAsync(Pod pod, CancellationToken cancellationToken)
    {
        // A webhook or user may have added volumes or annotations, which the cache does not keep.
        var stored = await context
            .Client.Confirmed()
            .FindAsync<Pod>(pod.Metadata.Namespace, pod.Metadata.Name!, cancellationToken);
        return
            stored is { Spec: { } spec, Metadata.DeletionTimestamp: null }
            && stored.Metadata.Uid == pod.Metadata.Uid
            && _namespaces.Get(null, pod.Metadata.Namespace!) is { } podNamespace
            ? new WorkloadPolicy(stored.Metadata, spec, OwnerOf(pod), podNamespace.Metadata)
            : null;
    }

    /// <summary>Whether the pod need not wait for its default toleration on a failed node.</summary>
    public async Task<bool> MayLeaveAtOnceAsync(Pod pod, bool claimsCanMove, CancellationToken cancellationToken) =>
        IsReplaceable(pod)
        // The cached template of a StatefulSet lacks its claims, so its emptyDirs would count as data.
        && (claimsCanMove || CachedPolicyOf(pod).WhyWaitsForNode(claimsCanMove: false) is null)
        && await ReadPolicyAsync(pod, cancellationToken) is { } policy
        && policy.WhyWaitsForNode(claimsCanMove) is null;

    private FailoverOwner OwnerOf(Pod pod)
    {
        var direct = FailoverOwner.Of(pod);
        if (direct.Kind is not ("ReplicaSet" or "ReplicationController"))
        {
            return direct;
        }

        // Without an API version it counts as a custom controller, of which nothing is known.
        var unknown = new FailoverOwner(null, direct.Kind);
        var metadata = OwnerReferences.OwnerOf(pod, _replicaSets)?.Metadata
            ?? OwnerReferences.OwnerOf(pod, _replicationControllers)?.Metadata;
        if (metadata is not { DeletionTimestamp: null })
        {
            return unknown;
        }

        if (metadata.OwnerReferences?.Find(reference => reference.Controller == true) is not { } controller)
        {
            return direct;
        }

        var deployment = _deployments.Get(pod.Metadata.Namespace, controller.Name ?? "");
        return deployment is not null && deployment.Metadata.Uid == controller.Uid
            ? FailoverOwner.Of(deployment)
            : unknown;
    }
}
