using Trireme.Ceph;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Members;

/// <summary>Decides when a daemon may restart with the binary that a package update has installed.</summary>
internal static class DaemonUpdater
{
    /// <summary>The next outdated daemon, in Ceph's order of updates.</summary>
    public static (StorageNode Node, DaemonReport Daemon)? Next(IReadOnlyList<StorageNode> nodes)
    {
        var outdated =
            from type in CephDaemon.Types
            from node in nodes
            where node.CanRunDaemons
            from daemon in node.Report!.Daemons
            where daemon.Type == type && daemon.OutdatedPid is not null
            select (node, daemon);
        return outdated.ToList() is [var first, ..] ? first : null;
    }

    /// <summary>Completes a major update once every daemon runs it. Ceph refuses the next one otherwise.</summary>
    public static async Task CompleteAsync(CephClient ceph, CephMaps maps, CancellationToken cancellationToken)
    {
        if (maps.PendingRelease is { } release && maps.Osds.Length > 0 && maps.Osds.All(o => o.IsUp))
        {
            var versions = (await ceph.QueryAsync(new("versions"), cancellationToken)).GetProperty("overall");
            if (versions.EnumerateObject().All(v => v.Name.Contains($" {release} ", StringComparison.Ordinal)))
            {
                await ceph.RunAsync(new("osd require-osd-release") { ["release"] = release }, cancellationToken);
            }
        }
    }

    /// <summary>Why no daemon may restart now; null if one may. A failed restart thus stops the update.</summary>
    public static async Task<string?> WhyWaitAsync(
        CephClient ceph,
        CephMaps maps,
        IReadOnlyList<StorageNode> nodes,
        CancellationToken cancellationToken
    )
    {
        var hosts = nodes.Where(n => n.Report is { Daemons: [_, ..] });
        if (hosts.DistinctBy(n => n.Report!.CephVersion?.Split('.')[0]).Count() > 1)
        {
            return "the machines have different major versions of Ceph";
        }

        if (StorageNode.CordonAmong(hosts) is { } cordon)
        {
            return cordon;
        }

        if (maps.Quorum.Length < Math.Max(MonitorPlanner.Count, maps.Monitors.Length) || maps.Osds.Any(o => !o.IsUp))
        {
            return "a monitor or an OSD is down";
        }

        var managers = await ceph.QueryAsync(new("mgr stat"), cancellationToken);
        if (!managers.GetProperty("available").GetBoolean() || CephMaps.Number(managers, "num_standby") == 0)
        {
            return "a manager is down";
        }

        var checks = (await ceph.QueryAsync(new("health"), cancellationToken)).GetProperty("checks");
        if (checks.EnumerateObject().Any(c => c.Name is "FS_DEGRADED" or "MDS_ALL_DOWN" or "MDS_INSUFFICIENT_STANDBY"))
        {
            return "a metadata server is down";
        }

        var groups = await PlacementGroup.ListAsync(ceph, cancellationToken);
        if (groups.Any(group => PlacementGroup.IsDamage(group.States)))
        {
            return "some data is damaged";
        }

        return groups.All(group => group.IsClean) ? null : "some data lacks a copy";
    }
}
