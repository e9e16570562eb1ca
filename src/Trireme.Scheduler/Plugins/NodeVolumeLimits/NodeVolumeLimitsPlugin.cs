using Trireme.Api.Volumes;
using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Plugins.NodeVolumeLimits;

/// <summary>Keeps a pod off nodes that have as many volumes of a CSI driver as their CSINode allows.</summary>
/// <remarks>A volume counts once however many pods share it, from before it is made until it is detached.</remarks>
internal sealed class NodeVolumeLimitsPlugin(IVolumeLister volumes) : IPreFilterPlugin, IFilterPlugin, IEnqueueExtensions
{
    private const string PluginName = "NodeVolumeLimits";

    private static readonly CycleStateKey<Wanted> s_key = new();

    private static readonly SchedulingStatus s_full = SchedulingStatus.Unschedulable(PluginName, "node(s) exceed max volume count");

    private static readonly SchedulingStatus s_cannotMount =
        SchedulingStatus.Unresolvable(PluginName, "node(s) cannot mount replicated volumes");

    public string Name => PluginName;

    public IReadOnlyList<ClusterEventWithHint> EventsToRegister { get; } =
    [
        new(new ClusterEvent(EventResource.CsiNode, EventAction.Add | EventAction.UpdateOther)),
        new(new ClusterEvent(EventResource.Node, EventAction.Add)),
        new(new ClusterEvent(EventResource.AssignedPod, EventAction.Delete)),
        new(new ClusterEvent(EventResource.VolumeAttachment, EventAction.Delete)),
    ];

    public PreFilterResult PreFilter(CycleState state, PodInfo pod, Snapshot snapshot)
    {
        if (pod.Pod.Spec?.Volumes is null || VolumesOf(pod).ToHashSet() is not { Count: > 0 } wanted)
        {
            return PreFilterResult.Skip;
        }

        state.Write(s_key, new Wanted(wanted));
        return PreFilterResult.Success;
    }

    public SchedulingStatus Filter(CycleState state, PodInfo pod, NodeInfo node)
    {
        var wanted = state.Read(s_key)!.Volumes;

        // Replicated volumes have no node affinity, and a node without Ceph's packages does not register the driver.
        if (wanted.Any(v => v.Driver == ReplicatedStorage.Driver)
            && volumes.DriversOf(node.Name)?.Spec?.Drivers?.Exists(d => d.Name == ReplicatedStorage.Driver) != true)
        {
            return s_cannotMount;
        }

        HashSet<CsiVolumeId>? there = null;
        foreach (var driver in volumes.DriversOf(node.Name)?.Spec?.Drivers ?? [])
        {
            if (driver.Allocatable?.Count is { } limit && wanted.Any(v => v.Driver == driver.Name))
            {
                there ??= VolumesOn(node);
                var added = wanted.Count(v => v.Driver == driver.Name && !there.Contains(v));
                if (added > 0 && added + there.Count(v => v.Driver == driver.Name) > limit)
                {
                    return s_full;
                }
            }
        }

        return SchedulingStatus.Success;
    }

    private HashSet<CsiVolumeId> VolumesOn(NodeInfo node)
    {
        var there = volumes.Attachments(node.Name).Select(a => CsiVolumeId.Of(volumes.Volume(a.Spec?.Source?.PersistentVolumeName ?? ""))).OfType<CsiVolumeId>().ToHashSet();
        foreach (var other in node.Pods)
        {
            there.UnionWith(VolumesOf(other));
        }

        return there;
    }

    /// <summary>One that is not made yet goes by its claim.</summary>
    private IEnumerable<CsiVolumeId> VolumesOf(PodInfo pod)
    {
        foreach (var name in VolumeClaims.NamesOf(pod.Pod))
        {
            var claim = volumes.Claim(pod.Namespace, name)?.Spec;
            var id = volumes.Volume(claim?.VolumeName ?? "") is { } bound ? CsiVolumeId.Of(bound)
                : volumes.Class(claim?.StorageClassName ?? "")?.Provisioner is { } driver ? new CsiVolumeId(driver, $"\0{pod.Namespace}/{name}")
                : null;
            if (id is not null)
            {
                yield return id.Value;
            }
        }
    }

    private sealed record Wanted(HashSet<CsiVolumeId> Volumes) : ICycleStateData
    {
        ICycleStateData ICycleStateData.Clone() => this;
    }
}
