using Trireme.Api.Models.Core.V1;
using Trireme.Controllers.ReplicaSets;

namespace Trireme.Controllers.Rebalancing;

/// <summary>A replica to replace, and the nodes on which its replacement improves the spread.</summary>
internal sealed record Move(Workload Workload, Replica Replica, IReadOnlyList<string> Targets)
{
    /// <summary>The share of the workload that fails with the replica's node.</summary>
    public double Exposure => (double)Workload.Spread.OnNode(Replica.Node) / Workload.Replicas.Count;
}

/// <summary>Chooses a workload's next move. It has no state and does no I/O.</summary>
internal static class MovePlanner
{
    private const int MaxTargets = 50;

    /// <summary>The best move, or null if none is worth a restart.</summary>
    /// <param name="workload">The replicas and their nodes.</param>
    /// <param name="targets">The stable nodes.</param>
    /// <param name="isRetry">Offers every node with a gain, since the best ones may have been refused.</param>
    public static Move? Plan(Workload workload, IReadOnlyList<NodeRoom> targets, bool isRetry)
    {
        var spread = workload.Spread;
        var sources = workload
            .Replicas.Where(replica =>
                replica.MayMove && (spread.OnNode(replica.Node) > 1 || spread.InZone(replica.Node) > 1)
            )
            .OrderByDescending(replica => spread.OnNode(replica.Node))
            .ThenByDescending(replica => spread.InZone(replica.Node))
            .ThenBy(replica => PodRanking.Cost(replica.Pod))
            .ThenByDescending(replica => replica.Pod.Metadata.CreationTimestamp)
            .ThenBy(replica => replica.Pod.Metadata.Name, StringComparer.Ordinal)
            .DistinctBy(replica => replica.Node.Metadata.Name)
            .ToList();
        if (sources.Count == 0 || targets.Count == 0)
        {
            return null;
        }

        var pod = sources[0].Pod;
        var selection = new NodeSelection(pod.Spec);
        var tolerations = new Tolerations(pod.Spec!.Tolerations);

        // A balanced workload is spared the look at every other pod.
        var emptiest = Emptiest([.. targets.Select(target => target.Node)]);
        var nodes = sources.Exists(replica => IsCrowded(replica.Node)) ? NodesFor(pod, workload, targets) : [];
        if (nodes.Count == 0)
        {
            return null;
        }

        emptiest = Emptiest(nodes);
        foreach (var source in sources.Where(replica => IsCrowded(replica.Node)))
        {
            var tiers = nodes
                .Where(node => Preference(node) >= Preference(source.Node) && Dislike(node) <= Dislike(source.Node))
                .GroupBy(node => (Gain: spread.Gain(source.Node, node), Replicas: spread.OnNode(node)))
                .Where(tier => tier.Key.Gain != SpreadGain.None)
                .OrderByDescending(tier => tier.Key.Gain)
                .ThenBy(tier => tier.Key.Replicas)
                .Take(isRetry ? MaxTargets : 1);
            var names = tiers
                .SelectMany(tier => tier.Select(node => node.Metadata.Name!).Order(StringComparer.Ordinal))
                .Take(MaxTargets)
                .ToList();
            if (names.Count > 0)
            {
                return new Move(workload, source, names);
            }
        }

        return null;

        (int Node, int? Zone) Emptiest(List<Node> among) =>
            (among.Min(spread.OnNode), among.Min(node => spread.InZone(node)));

        // Spares a large, balanced workload the comparison of every pair of nodes.
        bool IsCrowded(Node node) =>
            Spread.IsCrowded(spread.OnNode(node), emptiest.Node)
            || (emptiest.Zone is { } fewest && Spread.IsCrowded(spread.InZone(node) ?? 0, fewest));

        long Preference(Node node) => selection.Preference(node.Metadata.Name!, node.Metadata.Labels);

        int Dislike(Node node) => tolerations.CountDisliked(Taints(node));
    }

    private static List<Node> NodesFor(Pod pod, Workload workload, IReadOnlyList<NodeRoom> targets)
    {
        var neighbors = NodeRoom.Occupants(targets);

        // The spread already accounts for anti-affinity among the workload's own replicas.
        var replicas = workload.Replicas.Select(replica => replica.Pod.Metadata.Uid).ToHashSet();
        var strangers = neighbors.Where(neighbor => !replicas.Contains(neighbor.Pod.Metadata.Uid));
        var avoided = PodAffinities.DomainsOf(pod, strangers, PodAffinities.Avoiding);
        return
        [
            .. targets
                .Where(new PodFit(pod, neighbors: neighbors).Fits)
                .Select(target => target.Node)
                .Where(node => !avoided.Overlaps(node.Metadata.Labels ?? [])),
        ];
    }

    private static Taint[] Taints(Node node) => [.. node.Spec?.Taints ?? []];
}
