using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

namespace Trireme.Scheduler.Queue;

/// <summary>Pods that were refused and wait for an event that may change that, and gated pods. Guarded by the queue's lock.</summary>
internal sealed class UnschedulablePods
{
    private readonly Dictionary<string, QueuedPodInfo> _pods = new(StringComparer.Ordinal);

    public int Count => _pods.Count;

    public IReadOnlyCollection<QueuedPodInfo> Items => _pods.Values;

    /// <summary>Those that are not gated, under each plugin that refused them: an event that it does not wait for costs nothing, however many they are.</summary>
    public Dictionary<string, HashSet<QueuedPodInfo>> ByPlugin { get; } = new(StringComparer.Ordinal);

    /// <summary>Whether the pod is gated and who refused it must stay as they are until it is removed.</summary>
    public void Add(QueuedPodInfo pod)
    {
        _pods[pod.Pod.Uid] = pod;
        if (pod.Gated)
        {
            return;
        }

        foreach (var plugin in pod.UnschedulablePlugins)
        {
            (CollectionsMarshal.GetValueRefOrAddDefault(ByPlugin, plugin, out _) ??= []).Add(pod);
        }
    }

    public QueuedPodInfo? Remove(string uid)
    {
        if (!_pods.Remove(uid, out var pod))
        {
            return null;
        }

        foreach (var plugin in pod.UnschedulablePlugins)
        {
            if (ByPlugin.TryGetValue(plugin, out var pods) && pods.Remove(pod) && pods.Count == 0)
            {
                ByPlugin.Remove(plugin);
            }
        }

        return pod;
    }

    public bool TryGet(string uid, [NotNullWhen(true)] out QueuedPodInfo? pod) => _pods.TryGetValue(uid, out pod);
}
