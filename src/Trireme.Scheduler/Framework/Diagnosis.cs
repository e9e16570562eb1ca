using System.Runtime.InteropServices;

namespace Trireme.Scheduler.Framework;

/// <summary>Why no node fits a pod: a status per node of the snapshot, and what the plugins that looked at the whole said. Used again for each pod.</summary>
internal sealed class Diagnosis(Snapshot snapshot)
{
    private readonly List<string> _preFilterPlugins = [];
    private SchedulingStatus?[] _statuses = [];
    private bool _anyRejected;

    // Of the nodes that were not looked at, and of all when PreFilter refused the pod.
    private SchedulingStatus? _ofOthers;
    private bool _allRejected;

    public Snapshot Snapshot { get; } = snapshot;

    /// <summary>Forgets the last pod; called after the snapshot was updated.</summary>
    public void Clear()
    {
        if (_statuses.Length < Snapshot.Count)
        {
            _statuses = new SchedulingStatus?[Snapshot.Count];
        }
        else if (_anyRejected)
        {
            Array.Clear(_statuses);
        }

        (_anyRejected, _allRejected, _ofOthers) = (false, false, null);
        _preFilterPlugins.Clear();
    }

    /// <summary>Null for a node that was not rejected.</summary>
    public SchedulingStatus? StatusOf(NodeInfo node) => _statuses[node.Position] ?? _ofOthers;

    public void Reject(NodeInfo node, SchedulingStatus status) => (_statuses[node.Position], _anyRejected) = (status, true);

    /// <summary>PreFilter refuses the pod on all nodes.</summary>
    public void RejectAll(SchedulingStatus status)
    {
        (_ofOthers, _allRejected) = (status, true);
        _preFilterPlugins.Add(status.Plugin);
    }

    /// <summary>These plugins have named the only candidates: no other node is looked at.</summary>
    public void RejectOthers(List<string> plugins)
    {
        var names = string.Join(' ', plugins.Order(StringComparer.Ordinal));
        _ofOthers = SchedulingStatus.Unresolvable(names, $"node(s) didn't satisfy plugin(s) [{names}]");
        _preFilterPlugins.AddRange(plugins);
    }

    /// <summary>Sums up when it is clear that no node fits.</summary>
    /// <returns>The sentence of the FailedScheduling event, and the plugins to whose verdict a queueing hint may apply.</returns>
    public (string Message, HashSet<string> Plugins) Conclude()
    {
        var plugins = new HashSet<string>(_preFilterPlugins, StringComparer.Ordinal);
        if (_allRejected)
        {
            return ($"0/{Snapshot.Count} nodes are available: {_ofOthers!.Message}.", plugins);
        }

        var refusals = new Refusals();
        foreach (var status in _statuses.AsSpan(0, Snapshot.Count))
        {
            refusals.Add(status ?? _ofOthers!);
        }

        plugins.UnionWith(refusals.Statuses.Where(s => s.IsRejected && s != _ofOthers).Select(s => s.Plugin));
        return (refusals.Message(), plugins);
    }
}

/// <summary>How many nodes were refused for which reason.</summary>
internal sealed class Refusals
{
    // Few, as plugins give the same object for the same reasons.
    private readonly List<(SchedulingStatus Status, int Nodes)> _counts = [];

    public IEnumerable<SchedulingStatus> Statuses => _counts.Select(c => c.Status);

    /// <summary>Counts one more node.</summary>
    public void Add(SchedulingStatus status)
    {
        foreach (ref var count in CollectionsMarshal.AsSpan(_counts))
        {
            if (count.Status == status)
            {
                count.Nodes++;
                return;
            }
        }

        _counts.Add((status, 1));
    }

    /// <summary>Worded as upstream words it.</summary>
    public string Message()
    {
        var reasons = _counts.SelectMany(c => c.Status.Reasons, (c, reason) => (Reason: reason, c.Nodes)).GroupBy(r => r.Reason).Select(g => $"{g.Sum(r => r.Nodes)} {g.Key}");
        return $"0/{_counts.Sum(c => c.Nodes)} nodes are available: {string.Join(", ", reasons.Order(StringComparer.Ordinal))}.";
    }
}

/// <summary>What PostFilter did.</summary>
/// <param name="Status">Success when room is being made.</param>
/// <param name="NominatedNodeName">The node that is being cleared; empty takes an older nomination back; null leaves it.</param>
/// <param name="Victims">Pods to evict.</param>
/// <param name="Release">Gives up what is reserved for the pod. The next attempt waits for it.</param>
internal readonly record struct PostFilterResult(
    SchedulingStatus Status, string? NominatedNodeName = null, IReadOnlyList<PodInfo>? Victims = null, Func<CancellationToken, Task>? Release = null);
