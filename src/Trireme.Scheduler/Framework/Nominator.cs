namespace Trireme.Scheduler.Framework;

/// <summary>Which pods wait for which node to be cleared, so that nobody of lower priority takes the room meanwhile. Thread-safe.</summary>
internal sealed class Nominator
{
    /// <summary>A scheduler that does not lead updates no snapshot: beyond so many changes it keeps only that there were some.</summary>
    private const int MaxChanges = 1000;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, PodInfo[]> _podsOfNode = new(StringComparer.Ordinal);
    private readonly Dictionary<string, string> _nodeOfPod = new(StringComparer.Ordinal);
    private readonly HashSet<string> _changedNodes = new(StringComparer.Ordinal);

    // That of the snapshot when it was last updated.
    private long _orderGeneration;

    /// <summary>Nominates the pod for a node, instead of any other.</summary>
    public void AddOrUpdate(PodInfo pod, string nodeName)
    {
        lock (_lock)
        {
            RemoveLocked(pod.Uid);
            _nodeOfPod[pod.Uid] = nodeName;
            SetLocked(nodeName, [.. PodsForLocked(nodeName), pod]);
        }
    }

    public void Remove(string uid)
    {
        lock (_lock)
        {
            RemoveLocked(uid);
        }
    }

    /// <summary>The node for which the pod is nominated; null when there is none.</summary>
    public string? NodeOf(string uid)
    {
        lock (_lock)
        {
            return _nodeOfPod.GetValueOrDefault(uid);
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

    private void RemoveLocked(string uid)
    {
        if (_nodeOfPod.Remove(uid, out var node))
        {
            SetLocked(node, Array.FindAll(_podsOfNode[node], p => p.Uid != uid));
        }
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
