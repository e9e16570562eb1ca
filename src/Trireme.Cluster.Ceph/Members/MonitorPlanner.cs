using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Members;

/// <summary>The nodes that should have a monitor, and the next step towards that.</summary>
internal sealed record MonitorPlan(List<string> Wanted, string? Join, string? Remove);

/// <summary>Decides where the monitors run. Pure functions of their arguments.</summary>
internal static class MonitorPlanner
{
    public const int Count = 3;

    /// <summary>Chooses up to three nodes, in as many zones as possible, and moves no monitor for less.</summary>
    public static List<StorageNode> Choose(IEnumerable<StorageNode> candidates, CephMaps? maps)
    {
        // A monitor holds every key, and a node chooses its own zone label, so a label alone must not attract one.
        var hasServers = candidates.Count(n => n.IsServer) >= Count;
        var trusted = maps is null
            ? []
            : maps.Osds.Select(o => o.Host).Concat(maps.Monitors.Select(m => m.Name)).ToList();
        var ranked = candidates
            .Where(n => n.IsServer || !hasServers || trusted.Contains(n.Name))
            .OrderByDescending(n => maps?.Quorum.Contains(n.Name))
            .ThenByDescending(n => maps?.Monitors.Any(m => m.Name == n.Name))
            .ThenByDescending(n => n.IsServer)
            .ThenByDescending(n => n.Report?.Runs(CephDaemon.Monitor))
            .ThenByDescending(n => n.Report?.MemoryBytes >> 30)
            .ThenBy(n => n.Name, StringComparer.Ordinal)
            .ToList();

        // A member whose Node is missing has an unknown zone, which is no reason to move it.
        var spread = ranked.Where(n => n.Zone is not null || n.Report is null).DistinctBy(n => n.Zone ?? $"/{n.Name}");
        return [.. spread.Union(ranked).Take(Count)];
    }

    /// <summary>Plans while there is a quorum. <paramref name="failed"/> have been out of it for a long time.</summary>
    public static MonitorPlan Plan(
        CephMaps maps,
        IReadOnlyList<StorageNode> nodes,
        IReadOnlyList<StorageRemoval> removals,
        IReadOnlyCollection<string> failed
    )
    {
        var members = maps.Monitors.Select(m => StorageNode.Named(nodes, m.Name)).ToList();
        var spares = nodes
            .Where(n => n.CanRunDaemons && !members.Contains(n) && !removals.Any(n.IsTargetOf))
            .Where(n => VersionCheck.FindMismatch(n, nodes) is null);
        var staying = members.Where(n => !IsLeaving(n) && !failed.Contains(n.Name));
        var wanted = Choose(staying.Concat(spares).Where(n => maps.Layout.HasSides || !n.IsWitness), maps);
        var isSettled = wanted.TrueForAll(IsUp);
        var remove = members.Find(n => !IsUp(n) && (IsForced(n) || MustRejoin(n)));
        remove ??= members
            .Except(wanted)
            .FirstOrDefault(n => isSettled && wanted.Count >= (IsForced(n) ? Count - 1 : Count));

        // A monitor keeps working at its old address for as long as the machine still has it.
        remove ??= members.Count >= Count && members.TrueForAll(IsUp) ? members.Find(MustRejoin) : null;
        return new(wanted.ConvertAll(n => n.Name), wanted.Except(members).FirstOrDefault()?.Name, remove?.Name);

        bool IsUp(StorageNode node) => maps.Quorum.Contains(node.Name);

        bool IsForced(StorageNode node) => removals.Any(r => r.Force && node.IsTargetOf(r));

        // The removal of its OSDs may still turn out to be impossible.
        bool IsLeaving(StorageNode node) =>
            removals.Any(node.IsTargetOf) && !(IsUp(node) && maps.Osds.Any(o => o.Host == node.Name));

        // A held monitor would be held again, and until a spare takes its place it is the others' reserve.
        bool MustRejoin(StorageNode node) =>
            node is { CanRunDaemons: true, Report.MonitorHold: null }
            && (
                failed.Contains(node.Name) || !maps.Monitors.Contains(new CephMonitor(node.Name, node.Report!.Address))
            );
    }

    /// <summary>Why a working monitor must stay although the plan removes it; null if it may go.</summary>
    public static string? WhyKeep(string name, CephMaps maps, IReadOnlyList<StorageNode> nodes)
    {
        var others = maps.Quorum.Where(m => m != name).Select(m => StorageNode.Named(nodes, m)).ToList();
        var keepsQuorum = others.Count(n => !n.IsCordoned) * 2 > maps.Monitors.Length - 1;
        return keepsQuorum || !maps.Quorum.Contains(name) ? null : StorageNode.CordonAmong(others);
    }

    /// <summary>
    /// Whether a member that lost its data may start empty: only if the others are a quorum without it.
    /// </summary>
    public static bool MayRecreate(StorageNode node, CephMaps maps) =>
        node.Report is { } report
        && !report.Runs(CephDaemon.Monitor)
        && !maps.Quorum.Contains(node.Name)
        && maps.Monitors.Contains(new CephMonitor(node.Name, report.Address));

    /// <summary>
    /// The monitors with which a lost quorum can return: at their current addresses, and without those that the
    /// operator has declared lost, if the others are no majority.
    /// </summary>
    public static CephMonitor[] WithoutQuorum(
        CephMonitor[] monitors,
        IReadOnlyList<StorageNode> nodes,
        IReadOnlyList<StorageRemoval> removals
    )
    {
        var survivors = monitors.Where(m => Holder(m) is not null || !IsDeclaredLost(m)).ToArray();
        var mustShrink = survivors.Length * 2 <= monitors.Length && survivors.All(m => Holder(m) is not null);
        return
        [
            .. (mustShrink ? survivors : monitors).Select(m => m with { Address = Holder(m)?.Address ?? m.Address }),
        ];

        NodeReport? Holder(CephMonitor monitor) =>
            StorageNode.Named(nodes, monitor.Name).LiveReport is { } report && report.Runs(CephDaemon.Monitor)
                ? report
                : null;

        bool IsDeclaredLost(CephMonitor monitor) =>
            removals.Any(r => r is { Force: true, IsDone: false, Disk: null } && r.Node == monitor.Name);
    }
}
