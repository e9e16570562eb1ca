using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.InterPodAffinity;

/// <summary>
/// Pods that want to be near or far from each other. Required terms filter: the new pod's affinity and anti-affinity, and the anti-affinity of pods that are there
/// already. Preferred terms rank nodes, in the Score half.
/// </summary>
internal sealed partial class InterPodAffinityPlugin(IClusterLister lister)
    : IPreFilterPlugin, IPreFilterExtensions, IFilterPlugin, IPreScorePlugin, IScorePlugin, IEnqueueExtensions
{
    private const string PluginName = "InterPodAffinity";

    private static readonly CycleStateKey<FilterState> s_filterKey = new();

    private static readonly SchedulingStatus s_noAffinity =
        SchedulingStatus.Unresolvable(PluginName, "node(s) didn't match pod affinity rules");

    private static readonly SchedulingStatus s_antiAffinity =
        SchedulingStatus.Unschedulable(PluginName, "node(s) didn't match pod anti-affinity rules");

    private static readonly SchedulingStatus s_existingAntiAffinity =
        SchedulingStatus.Unschedulable(PluginName, "node(s) didn't satisfy existing pods anti-affinity rules");

    public string Name => PluginName;

    public IReadOnlyList<ClusterEventWithHint> EventsToRegister =>
    [
        new(new ClusterEvent(EventResource.AssignedPod, EventAction.Add | EventAction.Delete | EventAction.UpdatePodLabel), AfterPodChanged),
        new(new ClusterEvent(EventResource.PendingPod, EventAction.UpdatePodLabel)),
        new(new ClusterEvent(EventResource.Node, EventAction.Add | EventAction.UpdateNodeLabel), AfterNodeChanged),
        new(new ClusterEvent(EventResource.Namespace, EventAction.Add | EventAction.UpdateOther)),
    ];

    public PreFilterResult PreFilter(CycleState state, PodInfo pod, Snapshot snapshot)
    {
        var foes = new TopologyCounts(snapshot.Layout);
        foreach (var term in pod.RequiredAntiAffinity)
        {
            foreach (var pods in snapshot.Pods.Matching(term, lister))
            {
                foes.Add(term.TopologyKey, pods);
            }
        }

        var objections = new TopologyCounts(snapshot.Layout);
        foreach (var existing in snapshot.RequiredAntiAffinity.Meaning(pod.Group, lister))
        {
            objections.Add(existing.Term.TopologyKey, existing);
        }

        // As upstream: the anti-affinity of a pod that is only nominated is then not asked either.
        if (pod.RequiredAffinity.Length == 0 && pod.RequiredAntiAffinity.Length == 0 && objections.IsEmpty)
        {
            return PreFilterResult.Skip;
        }

        var (friends, allFriends) = pod.RequiredAffinity.Length == 0 ? ([], 0) : CountFriends(pod, snapshot);
        state.Write(s_filterKey, new FilterState(friends, allFriends, IsFriend(pod, pod.Group), foes, objections));
        return PreFilterResult.Success;
    }

    public SchedulingStatus Filter(CycleState state, PodInfo pod, NodeInfo node)
    {
        var counts = state.Read(s_filterKey)!;
        return !SatisfiesAffinity(counts, node) ? s_noAffinity
            : counts.Foes.SumAt(node) + counts.FoesOnTrial > 0 ? s_antiAffinity
            : counts.Objections.SumAt(node) + counts.ObjectionsOnTrial > 0 ? s_existingAntiAffinity
            : SchedulingStatus.Success;
    }

    public void AddPod(CycleState state, PodInfo podToSchedule, PodInfo podToAdd, NodeInfo node) =>
        Update(state.Read(s_filterKey)!, podToSchedule, podToAdd, node, 1);

    public void RemovePod(CycleState state, PodInfo podToSchedule, PodInfo podToRemove, NodeInfo node) =>
        Update(state.Read(s_filterKey)!, podToSchedule, podToRemove, node, -1);

    private static bool SatisfiesAffinity(FilterState counts, NodeInfo node)
    {
        var podsExist = true;
        foreach (var friends in counts.Friends)
        {
            // A node without the topology label is in no domain, so nothing can be near it.
            if (!friends.Topology.Has(node))
            {
                return false;
            }

            podsExist &= friends.At(node) + counts.FriendsOnTrial > 0;
        }

        // The first pod of a group that wants to be near itself must start somewhere.
        return podsExist || (counts.IsOwnFriend && counts.AllFriends + counts.FriendsOnTrial == 0);
    }

    private (DomainCounts[] ByTerm, long All) CountFriends(PodInfo pod, Snapshot snapshot)
    {
        var byTerm = Array.ConvertAll(pod.RequiredAffinity, t => snapshot.Layout.NewCounts(snapshot.Layout.TopologyOf(t.TopologyKey)));
        long all = 0;
        foreach (var pods in snapshot.Pods.Matching(pod.RequiredAffinity[0], lister).Where(p => IsFriend(pod, p.Group)))
        {
            foreach (var (node, count) in pods)
            {
                var inDomain = false;
                foreach (var friends in byTerm)
                {
                    friends.Add(node, count);
                    inDomain |= friends.Topology.Has(node);
                }

                all += inDomain ? count : 0;
            }
        }

        return (byTerm, all);
    }

    private void Update(FilterState counts, PodInfo podToSchedule, PodInfo other, NodeInfo node, int change)
    {
        counts.FriendsOnTrial += IsFriend(podToSchedule, other.Group) ? change : 0;
        counts.FoesOnTrial += change * CountMatching(podToSchedule.RequiredAntiAffinity, other, node);
        counts.ObjectionsOnTrial += change * CountMatching(other.RequiredAntiAffinity, podToSchedule, node);
    }

    /// <summary>Pods count for required affinity only when they meet every term.</summary>
    private bool IsFriend(PodInfo pod, PodLabelGroup others)
    {
        foreach (var term in pod.RequiredAffinity)
        {
            if (!term.Matches(others, lister))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>How many of the terms mean the pod; given a node, only those by which it is in a domain.</summary>
    private int CountMatching(AffinityTerm[] terms, PodInfo? pod, NodeInfo? node = null)
    {
        var count = 0;
        foreach (var term in terms)
        {
            count += pod is not null && term.Matches(pod.Group, lister) && node?.Labels.ContainsKey(term.TopologyKey) != false ? 1 : 0;
        }

        return count;
    }

    /// <summary>A pod that goes may also let the first of a self-affine group start anew.</summary>
    private QueueingHint AfterPodChanged(PodInfo pod, in ClusterChange change) =>
        CountMatching(pod.RequiredAffinity, change.NewPod) > 0
        || CountMatching(pod.RequiredAffinity, change.OldPod) > 0
        || CountMatching(pod.RequiredAntiAffinity, change.OldPod) > 0
        || CountMatching(change.OldPod?.RequiredAntiAffinity ?? [], pod) > 0
            ? QueueingHint.Queue
            : QueueingHint.Skip;

    private static QueueingHint AfterNodeChanged(PodInfo pod, in ClusterChange change)
    {
        if (change.NewNode is not { } node)
        {
            return QueueingHint.Queue;
        }

        return pod.RequiredAffinity.Length == 0 || Array.TrueForAll(pod.RequiredAffinity, t => node.Labels.ContainsKey(t.TopologyKey))
            ? QueueingHint.Queue
            : QueueingHint.Skip;
    }

    /// <param name="Friends">For each term of the pod's affinity, the pods that meet them all.</param>
    /// <param name="AllFriends">How many of those are in any domain.</param>
    /// <param name="IsOwnFriend">Whether the pod meets them all itself.</param>
    /// <param name="Foes">The pods that its anti-affinity means.</param>
    /// <param name="Objections">The anti-affinity of other pods that means it.</param>
    private sealed record FilterState(DomainCounts[] Friends, long AllFriends, bool IsOwnFriend, TopologyCounts Foes, TopologyCounts Objections) : ICycleStateData
    {
        // What pods that were added to the node of a trial, or removed from it, change about its domains.
        public int FriendsOnTrial { get; set; }

        public int FoesOnTrial { get; set; }

        public int ObjectionsOnTrial { get; set; }

        ICycleStateData ICycleStateData.Clone() => this with { };
    }
}
