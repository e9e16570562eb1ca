using Trireme.Api.Disruption;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Deployments;
using Trireme.Controllers.ReplicaSets;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Rebalancing;

/// <summary>Reads the planner's input from the informers.</summary>
internal sealed class ClusterView
{
    // The node controller's index, which is shared when both run.
    private const string ByNode = "node";

    private readonly IIndexer<Pod> _pods;
    private readonly IIndexer<ReplicaSet> _replicaSets;
    private readonly IIndexer<Namespace> _namespaces;
    private readonly IIndexer<Service> _services;
    private readonly IIndexer<PodDisruptionBudget> _budgets;
    private readonly Func<IReadOnlyCollection<Pod>> _surges;
    private readonly Func<IReadOnlyCollection<Pod>> _withAffinity;

    public ClusterView(InformerFactory informers)
    {
        _pods = informers.For<Pod>().Indexer;
        _replicaSets = informers.For<ReplicaSet>().Indexer;
        _namespaces = informers.For<Namespace>().Indexer;
        _services = informers.For<Service>().Indexer;
        _budgets = informers.For<PodDisruptionBudget>().Indexer;
        Nodes = informers.For<Node>().Indexer;
        Deployments = informers.For<Deployment>().Indexer;
        ControllerRefManager.AddIndex(informers.For<Pod>());
        ControllerRefManager.AddIndex(informers.For<ReplicaSet>());
        _pods.AddIndex(ByNode, static pod => string.IsNullOrEmpty(pod.Spec?.NodeName) ? [] : [pod.Spec.NodeName]);
        _surges = Indices.Subset(_pods, "surge", IsSurge);
        _withAffinity = Indices.Subset(_pods, "pod-affinity", static pod =>
            pod.Spec?.Affinity?.PodAffinity is not null && pod.IsActive()
        );
    }

    public IIndexer<Node> Nodes { get; }

    public IIndexer<Deployment> Deployments { get; }

    public bool IsEnabled =>
        FailoverSwitches.Of(_namespaces.Get(null, FailoverSwitches.NamespaceName)?.Metadata).Rebalancing;

    public static bool IsSurge(Pod pod) =>
        SurgePod.ReplacedUid(pod) is not null && pod.Metadata.DeletionTimestamp is null;

    /// <summary>The pods of unfinished moves, except those of drains. An annotation that was copied into a template starts none.</summary>
    public List<Pod> Surges() =>
        [
            .. _surges()
                .Where(pod =>
                    DrainMark.Of(pod)?.State != DrainState.Replacement
                    && OwnerReferences.OwnerOf(pod, _replicaSets) is { } owner
                    && owner.Spec?.Template?.Metadata?.Annotations?.ContainsKey(SurgePod.ReplacesAnnotation) != true
                ),
        ];

    public bool Contains(Pod pod) => _pods.Get(pod.Metadata.Namespace, pod.Metadata.Name!) is not null;

    /// <summary>The replica that a surge pod replaces, while it is active.</summary>
    public Pod? OriginalOf(Pod surge) =>
        ActivePods(OwnerReferences.ControllerOf(surge)!.Uid!).Find(pod => SurgeReplicas.Replaces(surge, pod));

    public Deployment? DeploymentOf(Pod pod) =>
        OwnerReferences.OwnerOf(pod, _replicaSets) is { } replicaSet
        && Deployments.Get(pod.Metadata.Namespace, OwnerReferences.ControllerOf(replicaSet)?.Name ?? "")
            is { } deployment
        && OwnerReferences.IsControlledBy(replicaSet, deployment)
            ? deployment
            : null;

    public ReplicaSet? ReplicaSetOf(NamespacedName name) => _replicaSets.Get(name.Namespace, name.Name);

    public ObjectMeta? NamespaceOf(string name) => _namespaces.Get(null, name)?.Metadata;

    public List<PodDisruptionBudget> BudgetsOf(Pod pod) =>
        [
            .. _budgets
                .List(pod.Metadata.Namespace!)
                .Where(budget => DisruptionBudgets.Selects(budget, pod.Metadata.Labels)),
        ];

    /// <summary>Including those that have ended or terminate.</summary>
    public List<Pod> PodsOf(ReplicaSet owner) =>
        [.. _pods.ByIndex(ControllerRefManager.ControllerIndex, owner.Metadata.Uid!)];

    public Node? NodeOf(Pod pod) => Nodes.Get(null, pod.Spec?.NodeName ?? "");

    public NodeRoom TargetOf(Node node) => new(node, () => _pods.ByIndex(ByNode, node.Metadata.Name!));

    /// <summary>Null unless the Deployment allows moves, is rolled out and has all its replicas ready.</summary>
    public Workload? WorkloadOf(Deployment deployment)
    {
        var isComplete =
            deployment is { Metadata.DeletionTimestamp: null, Spec.Replicas: > 1, Status: { } status }
            && DeploymentConditions.IsComplete(deployment, status);
        var podNamespace = _namespaces.Get(null, deployment.Metadata.Namespace!)?.Metadata;
        if (
            !isComplete
            || podNamespace is not { DeletionTimestamp: null }
            || SurgePolicy.WhyNoSurge(deployment, podNamespace) is not null
        )
        {
            return null;
        }

        var owned = _replicaSets.ByIndex(ControllerRefManager.ControllerIndex, deployment.Metadata.Uid!);
        if (owned.Where(candidate => candidate.Replicas() > 0).ToList() is not [var replicaSet])
        {
            return null;
        }

        var pods = SurgeReplicas.Counted(ActivePods(replicaSet.Metadata.Uid!));
        var podsByNode = pods.ToLookup(pod => pod.Spec?.NodeName);
        var services = _services.List(deployment.Metadata.Namespace!);
        var replicas = new List<Replica>();
        foreach (var pod in pods)
        {
            if (!pod.IsReady() || DrainMark.Of(pod) is not null || NodeOf(pod) is not { } node || !node.IsReady())
            {
                return null;
            }

            var isLastOnNode = podsByNode[node.Metadata.Name].Count() == 1;
            var mayMove =
                SurgePolicy.WhyNotRebalanced(pod, deployment, podNamespace, services) is null
                && PodPolicy.BudgetsAllow(BudgetsOf(pod))
                && !(isLastOnNode && IsWantedOnItsNode(pod));
            replicas.Add(new Replica(pod, node, mayMove));
        }

        return replicas.Count == deployment.Replicas() ? new Workload(deployment, replicaSet, replicas) : null;
    }

    private bool IsWantedOnItsNode(Pod pod) =>
        _withAffinity().Any(other => other.Spec!.NodeName == pod.Spec!.NodeName && PodPolicy.IsWantedBy(pod, other));

    private List<Pod> ActivePods(string ownerUid) =>
        [.. _pods.ByIndex(ControllerRefManager.ControllerIndex, ownerUid).Where(pod => pod.IsActive())];
}
