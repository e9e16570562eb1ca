using System.Security.Cryptography;
using System.Text;
using Trireme.Api.Volumes;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Members;

/// <summary>Derives the sides from where the disks are, and which of them should win a split. Pure.</summary>
internal static class SidePlanner
{
    public static SidePlan Plan(CephMaps maps, IReadOnlyList<StorageNode> nodes, string monitorKey)
    {
        var hosts = HostsOf(maps);
        var areZones = StorageLayout.AreSidesZones(hosts);

        // The larger side has more room for pods, and moves fewer of them.
        var sides = StorageLayout
            .SidesOf(hosts)
            .Select(side => new Side(side.Key, MachinesOf(side.Key)))
            .OrderByDescending(side => side.Machines.Count(machine => machine.IsServer))
            .ThenByDescending(side => side.Machines.Length)
            .ToArray();
        var isComplete = sides is [{ Machines: [_, ..] }, { Machines: [_, ..] }];
        var key = HMACSHA256.HashData(Encoding.UTF8.GetBytes(monitorKey), "sides"u8);
        return new(key, isComplete ? sides : [])
        {
            Witness = maps
                .Monitors.FirstOrDefault(monitor => StorageNode.Named(nodes, monitor.Name).IsWitness)
                ?.Address,
        };

        SideMachine[] MachinesOf(string side) =>
            [
                .. nodes
                    .Where(node => node is { IsWitness: false, Report: not null })
                    .Where(node => (areZones ? node.Zone : node.Name) == side)
                    .OrderBy(node => node.Name, StringComparer.Ordinal)
                    .Select(node => new SideMachine(node.Name, node.Report!.Address, node.IsServer)
                    {
                        HasDisks = hosts.Exists(host => host.Name == node.Name),
                    }),
            ];
    }

    public static SidePlan WithPreference(SidePlan plan, StorageReport report)
    {
        if (plan.Sides is not [var first, var second])
        {
            return plan;
        }

        var lacking = plan.Sides.Where(side => report.Disks.Any(disk => !disk.Up && side.Has(disk.Node))).ToList();
        var isStale = report.Problems.Contains(StorageReport.StaleProblem);
        var needed = isStale && lacking is [var only] ? only.Name : null;
        var preferred = (SetsServedBy(first) - SetsServedBy(second)) switch
        {
            > 0 => first.Name,
            < 0 => second.Name,
            _ => null,
        };
        return plan with { Preferred = needed ?? preferred, Needed = needed };

        int SetsServedBy(Side side) => report.CopySets.Count(set => set.Nodes.Count(side.Has) >= set.Needed);
    }

    /// <summary>Why a broken link between the sides would not be settled, or null.</summary>
    public static string? FindGap(CephMaps maps, IReadOnlyList<StorageNode> nodes)
    {
        var sides = StorageLayout.SidesOf(HostsOf(maps)).Count;
        var witness = maps.Monitors.Select(m => StorageNode.Named(nodes, m.Name)).FirstOrDefault(n => n.IsWitness);
        return witness switch
        {
            _ when sides > 2 => $"the disks are on {sides} sides, and {maps.Layout.Copies} copies are for two: "
                + "see 'trireme storage enable --copies 3'",
            null => "no witness has a monitor",
            { IsReady: true, Report.MissingPackages: [_, ..] missing } =>
                $"{witness.Name} lacks {string.Join(' ', missing)}",
            { IsReady: true, Arbitrates: false } when sides == 2 =>
                $"{witness.Name} does not answer on TCP port {CephConfig.WitnessPort}",
            _ => null,
        };
    }

    private static List<DiskHost> HostsOf(CephMaps maps) => DiskHost.Of(maps.Osds.Where(osd => osd.Weight > 0));
}
