using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.VolumeRestrictions;

/// <summary>Lets a pod wait while another one, anywhere, has a claim of its own that is for one pod only (<c>ReadWriteOncePod</c>). Preemption may end that one.</summary>
internal sealed class VolumeRestrictionsPlugin(IVolumeLister volumes) : IPreFilterPlugin, IPreFilterExtensions, IFilterPlugin, IEnqueueExtensions
{
    private const string PluginName = "VolumeRestrictions";

    private static readonly CycleStateKey<Users> s_key = new();

    private static readonly SchedulingStatus s_inUse =
        SchedulingStatus.Unschedulable(PluginName, "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by another pod");

    public string Name => PluginName;

    public IReadOnlyList<ClusterEventWithHint> EventsToRegister { get; } = [new(new ClusterEvent(EventResource.AssignedPod, EventAction.Delete))];

    public PreFilterResult PreFilter(CycleState state, PodInfo pod, Snapshot snapshot)
    {
        if (pod.Pod.Spec?.Volumes is null)
        {
            return PreFilterResult.Skip;
        }

        var claims = VolumeClaims.NamesOf(pod.Pod)
            .Where(name => volumes.Claim(pod.Namespace, name)?.Spec?.AccessModes?.Contains(PersistentVolumeAccessMode.ReadWriteOncePod) == true).ToHashSet(StringComparer.Ordinal);
        if (claims.Count == 0)
        {
            return PreFilterResult.Skip;
        }

        var users = new Users(claims);
        foreach (var node in snapshot.Nodes)
        {
            foreach (var other in node.Pods)
            {
                users.Change(pod, other, 1);
            }
        }

        state.Write(s_key, users);
        return PreFilterResult.Success;
    }

    public void AddPod(CycleState state, PodInfo podToSchedule, PodInfo podToAdd, NodeInfo node) => state.Read(s_key)?.Change(podToSchedule, podToAdd, 1);

    public void RemovePod(CycleState state, PodInfo podToSchedule, PodInfo podToRemove, NodeInfo node) => state.Read(s_key)?.Change(podToSchedule, podToRemove, -1);

    public SchedulingStatus Filter(CycleState state, PodInfo pod, NodeInfo node) => state.Read(s_key)!.Count > 0 ? s_inUse : SchedulingStatus.Success;

    private sealed class Users(HashSet<string> claims) : ICycleStateData
    {
        public int Count { get; private set; }

        public void Change(PodInfo pod, PodInfo other, int by)
        {
            if (other.Namespace == pod.Namespace && other.Pod.Spec?.Volumes is not null && VolumeClaims.NamesOf(other.Pod).Any(claims.Contains))
            {
                Count += by;
            }
        }

        public ICycleStateData Clone() => new Users(claims) { Count = Count };
    }
}
