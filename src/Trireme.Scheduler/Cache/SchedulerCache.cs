using Trireme.Api.Models.Core.V1;
using Trireme.Scheduler.Framework;

namespace Trireme.Scheduler.Cache;

/// <summary>Nodes and the pods on them, including pods that were given a node a moment ago and whose binding the API has not yet shown.</summary>
/// <remarks>
/// The life of a pod in the cache:
/// <code>
///                     Add
///     +-------------------------------------------+  +----+
///     |                                           |  |    | Update
///     |        Assume            Add              v  v    |
///  Initial ---------> Assumed -----------------> Added ---+
///     ^                 |                          |
///     |     Forget      |                          | Remove
///     +-----------------+                          v
///                                               Deleted
/// </code>
/// An assumed pod does not expire: a watch that lags is no reason to believe that a binding was lost, and forgetting a bound pod overcommits its node. One that
/// is deleted before it was seen bound leaves by <see cref="RemovePod"/> all the same. Thread-safe; one lock, never held while anything else is called.
/// </remarks>
internal sealed class SchedulerCache
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, Entry> _nodes = new(StringComparer.Ordinal);
    private readonly Dictionary<string, (PodInfo Pod, Entry Node)> _pods = new(StringComparer.Ordinal);
    private readonly HashSet<string> _assumed = new(StringComparer.Ordinal);
    private readonly NodeTree _tree = new();
    private Entry? _newest;
    private long _generation;

    // The generation in which a node last came, went or changed its zone.
    private long _orderGeneration;

    public int NodeCount
    {
        get
        {
            lock (_lock)
            {
                return _tree.Count;
            }
        }
    }

    public int PodCount
    {
        get
        {
            lock (_lock)
            {
                return _pods.Count;
            }
        }
    }

    /// <summary>Counts the pod on the node before the API knows of it.</summary>
    /// <returns>False when the pod is in the cache already.</returns>
    public bool AssumePod(PodInfo pod, string nodeName)
    {
        lock (_lock)
        {
            if (_pods.ContainsKey(pod.Uid))
            {
                return false;
            }

            AddLocked(pod, nodeName);
            _assumed.Add(pod.Uid);
            return true;
        }
    }

    /// <summary>The binding failed: the pod is on no node after all. Nothing happens when the pod was seen bound meanwhile.</summary>
    public void ForgetPod(PodInfo pod)
    {
        lock (_lock)
        {
            if (_assumed.Remove(pod.Uid))
            {
                RemoveLocked(pod.Uid);
            }
        }
    }

    /// <summary>Whether the pod is counted on a node.</summary>
    public bool Contains(string uid)
    {
        lock (_lock)
        {
            return _pods.ContainsKey(uid);
        }
    }

    /// <summary>The API shows the pod on its node: added, confirmed or changed.</summary>
    /// <returns>The version that was counted until now; null for none.</returns>
    public PodInfo? AddOrUpdatePod(PodInfo pod)
    {
        lock (_lock)
        {
            _assumed.Remove(pod.Uid);
            var old = RemoveLocked(pod.Uid);
            AddLocked(pod, pod.NodeName ?? "");
            return old;
        }
    }

    /// <summary>The pod is gone or has ended. False when it was not known.</summary>
    public bool RemovePod(string uid)
    {
        lock (_lock)
        {
            _assumed.Remove(uid);
            return RemoveLocked(uid) is not null;
        }
    }

    public void AddOrUpdateNode(Node node)
    {
        lock (_lock)
        {
            var entry = EntryLocked(node.Metadata.Name ?? "");
            entry.Info.SetNode(node);
            TouchLocked(entry);
            if (_tree.AddOrUpdate(node))
            {
                _orderGeneration = _generation;
            }
        }
    }

    /// <summary>Forgets the node; pods on it stay counted until they are removed themselves.</summary>
    public void RemoveNode(string name)
    {
        lock (_lock)
        {
            if (!_nodes.TryGetValue(name, out var entry) || !_tree.Remove(name))
            {
                return;
            }

            entry.Info.SetNode(null);
            TouchLocked(entry);
            _orderGeneration = _generation;
            DropIfEmptyLocked(entry);
        }
    }

    /// <summary>Brings the snapshot up to date, copying only nodes that changed since it was last brought up to date.</summary>
    public void UpdateSnapshot(Snapshot snapshot)
    {
        lock (_lock)
        {
            for (var entry = _newest; entry is not null && entry.Info.Generation > snapshot.Generation; entry = entry.Older)
            {
                if (entry.Info.Node is not null)
                {
                    snapshot.Put(entry.Info);
                }
            }

            if (snapshot.OrderGeneration != _orderGeneration)
            {
                snapshot.Arrange(_tree.Names(), _orderGeneration);
            }

            snapshot.Complete(_generation);
        }
    }

    private void AddLocked(PodInfo pod, string nodeName)
    {
        var entry = EntryLocked(nodeName);
        entry.Info.AddPod(pod);
        TouchLocked(entry);
        _pods[pod.Uid] = (pod, entry);
    }

    private PodInfo? RemoveLocked(string uid)
    {
        if (!_pods.Remove(uid, out var placed))
        {
            return null;
        }

        placed.Node.Info.RemovePod(placed.Pod);
        TouchLocked(placed.Node);
        DropIfEmptyLocked(placed.Node);
        return placed.Pod;
    }

    private Entry EntryLocked(string name)
    {
        if (!_nodes.TryGetValue(name, out var entry))
        {
            entry = new Entry(new NodeInfo(name));
            _nodes[name] = entry;
            entry.Older = _newest;
            if (_newest is not null)
            {
                _newest.Newer = entry;
            }

            _newest = entry;
        }

        return entry;
    }

    /// <summary>Gives the node a new generation and moves it to the front, where <see cref="UpdateSnapshot"/> looks.</summary>
    private void TouchLocked(Entry entry)
    {
        entry.Info.Generation = ++_generation;
        if (ReferenceEquals(entry, _newest))
        {
            return;
        }

        UnlinkLocked(entry);
        entry.Older = _newest;
        entry.Newer = null;
        _newest!.Newer = entry;
        _newest = entry;
    }

    private void UnlinkLocked(Entry entry)
    {
        if (ReferenceEquals(entry, _newest))
        {
            _newest = entry.Older;
        }

        if (entry.Newer is not null)
        {
            entry.Newer.Older = entry.Older;
        }

        if (entry.Older is not null)
        {
            entry.Older.Newer = entry.Newer;
        }
    }

    private void DropIfEmptyLocked(Entry entry)
    {
        if (entry.Info.Node is null && entry.Info.PodCount == 0)
        {
            UnlinkLocked(entry);
            _nodes.Remove(entry.Info.Name);
        }
    }

    private sealed class Entry(NodeInfo info)
    {
        public NodeInfo Info { get; } = info;

        public Entry? Newer { get; set; }

        public Entry? Older { get; set; }
    }
}
