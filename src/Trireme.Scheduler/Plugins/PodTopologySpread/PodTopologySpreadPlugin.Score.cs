using Trireme.Api;
using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.PodTopologySpread;

internal sealed partial class PodTopologySpreadPlugin
{
    /// <summary>Score of a node that lacks a topology label and so is never spread to.</summary>
    private const long Ignored = -1;

    private static readonly CycleStateKey<ScoreState> s_scoreKey = new();

    public SchedulingStatus PreScore(CycleState state, PodInfo pod, ReadOnlySpan<NodeInfo> nodes, Snapshot snapshot)
    {
        var own = pod.SpreadConstraints.Length > 0;
        var constraints = own ? Array.FindAll(pod.SpreadConstraints, c => !c.Required) : SystemDefaults(pod);
        if (constraints.Length == 0)
        {
            return SchedulingStatus.Skip;
        }

        // The system defaults are best effort: a node without a zone is still spread over by host name.
        var needed = own ? TopologiesOf(constraints, snapshot) : [];
        var spreads = new Spread[constraints.Length];
        for (var i = 0; i < spreads.Length; i++)
        {
            var constraint = constraints[i];
            var byHost = constraint.TopologyKey == WellKnownLabels.Hostname;
            var topology = byHost ? snapshot.Layout.Hosts : snapshot.Layout.TopologyOf(constraint.TopologyKey);

            // Few large domains must not be drowned by many small ones.
            var weight = Math.Log(CountDomains(nodes, needed, byHost ? null : snapshot.Layout.NewCounts(topology)) + 2);
            spreads[i] = new Spread(new CountedNodes(constraint, pod, needed, snapshot).CountPods(topology), weight, constraint.MaxSkew);
        }

        state.Write(s_scoreKey, new ScoreState(spreads, needed));
        return SchedulingStatus.Success;
    }

    public long Score(CycleState state, PodInfo pod, NodeInfo node)
    {
        var (spreads, needed) = state.Read(s_scoreKey)!;
        if (!CountedNodes.IsInAll(node, needed))
        {
            return Ignored;
        }

        double score = 0;
        foreach (var (pods, weight, maxSkew) in spreads)
        {
            score += pods.Topology.Has(node) ? (pods.At(node) * weight) + (maxSkew - 1) : 0;
        }

        return (long)Math.Round(score, MidpointRounding.AwayFromZero);
    }

    public void NormalizeScores(CycleState state, PodInfo pod, ReadOnlySpan<NodeInfo> nodes, Span<long> scores)
    {
        var (min, max) = (long.MaxValue, 0L);
        foreach (var score in scores)
        {
            if (score != Ignored)
            {
                min = Math.Min(min, score);
                max = Math.Max(max, score);
            }
        }

        for (var i = 0; i < scores.Length; i++)
        {
            scores[i] = scores[i] == Ignored ? 0 : max == 0 ? NodeScore.Max : NodeScore.Max * (max + min - scores[i]) / max;
        }
    }

    /// <summary>In how many domains the nodes are that get a score; those without the label count as one more. Without marks each node is a domain.</summary>
    private static int CountDomains(ReadOnlySpan<NodeInfo> nodes, Topology[] needed, DomainCounts? marks)
    {
        var (domains, unlabeled) = (0, false);
        foreach (var node in nodes)
        {
            if (CountedNodes.IsInAll(node, needed))
            {
                domains += marks?.Mark(node) != false ? 1 : 0;
                unlabeled |= marks?.Topology.Has(node) == false;
            }
        }

        return unlabeled ? domains + 1 : domains;
    }

    /// <summary>What upstream applies to pods of services and workloads that say nothing themselves: hosts and zones, both soft.</summary>
    private SpreadConstraint[] SystemDefaults(PodInfo pod)
    {
        var selector = lister.DefaultSelector(pod);
        return selector.MatchesNothing || selector.MatchesEverything
            ? []
            :
            [
                new SpreadConstraint(3, WellKnownLabels.Hostname, false, selector, 1, HonorAffinity: true, HonorTaints: false),
                new SpreadConstraint(5, WellKnownLabels.Zone, false, selector, 1, HonorAffinity: true, HonorTaints: false),
            ];
    }

    /// <summary>The pods of one constraint by domain, and what each counts for.</summary>
    private readonly record struct Spread(DomainCounts Pods, double Weight, int MaxSkew);

    /// <param name="Spreads">One for each constraint.</param>
    /// <param name="Needed">A node that is not in all of these gets no score.</param>
    private sealed record ScoreState(Spread[] Spreads, Topology[] Needed) : ICycleStateData
    {
        // Scoring happens once per cycle; nobody tries changes on it.
        ICycleStateData ICycleStateData.Clone() => this;
    }
}
