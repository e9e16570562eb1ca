using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.InterPodAffinity;

internal sealed partial class InterPodAffinityPlugin
{
    /// <summary>What a required affinity of an existing pod counts for, when a new pod would satisfy it: pods attract each other both ways.</summary>
    private const int HardPodAffinityWeight = 1;

    private static readonly CycleStateKey<TopologyCounts> s_scoreKey = new();

    public SchedulingStatus PreScore(CycleState state, PodInfo pod, ReadOnlySpan<NodeInfo> nodes, Snapshot snapshot)
    {
        var scores = new TopologyCounts(snapshot.Layout);
        foreach (var (term, weight) in pod.PreferredAffinity)
        {
            foreach (var pods in snapshot.Pods.Matching(term, lister))
            {
                scores.Add(term.TopologyKey, pods, weight);
            }
        }

        foreach (var existing in snapshot.RequiredAffinity.Meaning(pod.Group, lister))
        {
            scores.Add(existing.Term.TopologyKey, existing, HardPodAffinityWeight);
        }

        foreach (var existing in snapshot.PreferredAffinity.Meaning(pod.Group, lister))
        {
            scores.Add(existing.Term.TopologyKey, existing);
        }

        if (scores.IsEmpty)
        {
            return SchedulingStatus.Skip;
        }

        state.Write(s_scoreKey, scores);
        return SchedulingStatus.Success;
    }

    public long Score(CycleState state, PodInfo pod, NodeInfo node) => state.Read(s_scoreKey)!.SumAt(node);

    public void NormalizeScores(CycleState state, PodInfo pod, ReadOnlySpan<NodeInfo> nodes, Span<long> scores)
    {
        var (min, max) = (long.MaxValue, long.MinValue);
        foreach (var score in scores)
        {
            min = Math.Min(min, score);
            max = Math.Max(max, score);
        }

        for (var i = 0; i < scores.Length; i++)
        {
            scores[i] = max == min ? 0 : (long)(NodeScore.Max * ((double)(scores[i] - min) / (max - min)));
        }
    }
}
