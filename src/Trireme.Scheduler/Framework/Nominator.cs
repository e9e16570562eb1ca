namespace Trireme.Scheduler.Framework;

/// <summary>A pod, and the node that is being cleared for it.</summary>
internal sealed record Nomination(PodInfo Pod, string NodeName);

/// <summary>Which pods wait for which node to be cleared, so that nobody of lower priority takes the room meanwhile. Thread-safe.</summary>
internal sealed class Nominator
{
    /// <summary>A scheduler that does not lead updates no snapshot: beyond so many changes it keeps only that there were some.</summary>
    private const int MaxChanges = 1000;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, PodInfo[]> _podsOfNode = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Nomination> _byPod = new(StringComparer.Ordinal);
    private readonly HashSet<string> _changedNodes = new(StringComparer.Ordinal);

    // That of the snapshot when it was last updated.
    private long _orderGeneration;

    /// <summary>Nominates the pod for a node, instead of any other.</summary>
    /// <returns>The nomination that it had; null for none.</returns>
    public Nomination? AddOrUpdate(PodInfo pod, string nodeName)
    {
        lock (_lock)
        {
            var before = RemoveLocked(pod.Uid);
            _byPod[pod.Uid] = new Nomination(pod, nodeName);
            SetLocked(nodeName, [.. PodsForLocked(nodeName), pod]);
            return before;
        }
    }

    /// <returns>The nomination that the pod had; null for none.</returns>
    public Nomination? Remove(string uid)
    {
        lock (_lock)
        {
            return RemoveLocked(uid);
        }
    }

    /// <summary>The node for which the pod is nominated; null when there is none.</summary>
    public string? NodeOf(string uid)
    {
        lock (_lock)
        {
            return _byPod.GetValueOrDefault(uid)?.NodeName;
        }
    }

    public IReadOnlyList<PodInfo> PodsFor(string nodeName)
    {
        lock (_lock)
        {
            return PodsForLocked(nodeName);
        }
    }

    /// <summary>Tells the nodes of the snapshot, always the same one, who waits for them: filtering then needs neither this lock nor their names.</summary>
    public void UpdateSnapshot(Snapshot snapshot)
    {
        lock (_lock)
        {
            if (_orderGeneration != snapshot.OrderGeneration || _changedNodes.Count == MaxChanges)
            {
                foreach (var node in snapshot.Nodes)
                {
                    node.Nominated = PodsForLocked(node.Name);
                }
            }
            else
            {
                foreach (var name in _changedNodes)
                {
                    snapshot.Find(name)?.Nominated = PodsForLocked(name);
                }
            }

            _changedNodes.Clear();
            _orderGeneration = snapshot.OrderGeneration;
        }
    }

    private PodInfo[] PodsForLocked(string nodeName) => _podsOfNode.TryGetValue(nodeName, out var pods) ? pods : [];

    private Nomination? RemoveLocked(string uid)
    {
        if (_byPod.Remove(uid, out var nomination))
        {
            SetLocked(nomination.NodeName, Array.FindAll(_podsOfNode[nomination.NodeName], p => p.Uid != uid));
        }

        return nomination;
    }

    private void SetLocked(string nodeName, PodInfo[] pods)
    {
        if (pods.Length == 0)
        {
            _podsOfNode.Remove(nodeName);
        }
        else
        {
            _podsOfNode[nodeName] = pods;
        }

        if (_changedNodes.Count < MaxChanges)
        {
            _changedNodes.Add(nodeName);
        }
    }
}
