namespace Trireme.Cluster.Drains;

/// <summary>What a node ran when it was cordoned.</summary>
/// <param name="Pods">The UIDs to evict. Later pods tolerate the cordon, and evicting them would never end.</param>
/// <param name="Workloads">The controllers that had a ready pod there.</param>
/// <param name="StorageCopies">Complete copies of replicated volumes; null if the node has no Ceph daemons.</param>
public sealed record DrainPlan(
    IReadOnlyList<string> Pods,
    IReadOnlyList<Workload> Workloads,
    int? StorageCopies = null
);

/// <summary>A controller of pods, and how many of them were ready in the whole cluster.</summary>
public sealed record Workload(string Namespace, string Kind, string Name, int Ready);
