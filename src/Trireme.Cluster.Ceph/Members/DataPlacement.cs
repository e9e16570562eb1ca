using System.Text.Json.Nodes;
using Trireme.Ceph;

namespace Trireme.Cluster.Members;

/// <summary>Keeps the CRUSH map, its rules and the volume pool in step with the nodes.</summary>
internal sealed class DataPlacement(CephClient ceph)
{
    public const int Copies = 3;
    public const string HostRule = "replicated_rule";
    public const string ZoneRule = "replicated_zones";

    // Hosts and zones share a namespace, and no node's name has an underscore.
    private const string ZonePrefix = "zone_";
    private const string Root = "root=default";

    /// <summary>The rule for these OSDs; null while no rule could place three copies.</summary>
    public static string? RuleFor(IEnumerable<OsdEntry> osds)
    {
        var hosts = osds.Where(o => o.Weight > 0).DistinctBy(o => o.Host).ToList();
        var zones = hosts.Where(o => o.ZoneBucket != ZonePrefix).DistinctBy(o => o.ZoneBucket).Count();
        var rule = zones >= Copies ? ZoneRule : HostRule;
        return hosts.Count >= Copies ? rule : null;
    }

    /// <summary>Registers an OSD and returns its number. It gets no data until it is up.</summary>
    public async Task<int> RegisterAsync(
        Guid disk,
        StorageNode node,
        CephMaps maps,
        CancellationToken cancellationToken
    )
    {
        var known = maps.Osds.FirstOrDefault(o => o.Uuid == disk);
        var id = known?.Id
            ?? CephMaps.Number(
                await ceph.QueryAsync(new("osd new") { ["uuid"] = $"{disk}" }, cancellationToken),
                "osdid"
            );
        if (known?.Host is null)
        {
            var location = CephCommand.List(Root, $"zone={ZonePrefix}{node.Zone}", $"host={node.Name}");
            await ceph.RunAsync(
                new("osd crush create-or-move")
                {
                    ["id"] = id,
                    ["weight"] = WeightOf(0),
                    ["args"] = location,
                },
                cancellationToken
            );
        }

        return id;
    }

    /// <summary>Gives each OSD its weight and zone, and each pool its rule.</summary>
    /// <returns>Whether the CRUSH map changed.</returns>
    public async Task<bool> ReconcileAsync(
        CephMaps maps,
        IReadOnlyList<StorageNode> nodes,
        IReadOnlySet<Guid> draining,
        CancellationToken cancellationToken
    )
    {
        var changes = maps
            .Osds.SelectMany(osd =>
                ChangesOf(osd, StorageNode.Named(nodes, osd.Host ?? ""), draining.Contains(osd.Uuid))
            )
            .ToList();
        foreach (var change in changes)
        {
            await ceph.RunAsync(change, cancellationToken);
        }

        if (changes.Count == 0 && RuleFor(maps.Osds) is { } rule)
        {
            await ReconcilePoolsAsync(maps, rule, cancellationToken);
        }

        return changes.Count > 0;
    }

    private static IEnumerable<CephCommand> ChangesOf(OsdEntry osd, StorageNode node, bool isDraining)
    {
        var disk = node.Report?.Disks.FirstOrDefault(d => d.Id == osd.Uuid);
        if (isDraining && osd.Weight > 0)
        {
            yield return new("osd crush reweight") { ["name"] = osd.Name, ["weight"] = WeightOf(0) };
        }
        else if (!isDraining && osd is { IsUp: true, Weight: 0 } && disk is { SizeBytes: >= DiskRequest.MinimumBytes })
        {
            yield return new("osd crush reweight") { ["name"] = osd.Name, ["weight"] = WeightOf(disk.SizeBytes) };
        }

        // A Node that has just registered again may still lack its label.
        if (node.Zone is { } zone && osd.ZoneBucket != ZonePrefix + zone)
        {
            yield return new("osd crush move")
            {
                ["name"] = node.Name,
                ["args"] = CephCommand.List(Root, $"zone={ZonePrefix}{zone}"),
            };
        }
    }

    // In TiB. Ceph rejects a weight without a decimal point.
    private static JsonNode? WeightOf(long bytes) =>
        JsonNode.Parse(FormattableString.Invariant($"{bytes / (double)(1L << 40):F6}"));

    private async Task ReconcilePoolsAsync(CephMaps maps, string rule, CancellationToken cancellationToken)
    {
        var rules = (await ceph.QueryAsync(new("osd crush rule dump"), cancellationToken))
            .EnumerateArray()
            .ToDictionary(r => CephMaps.Number(r, "rule_id"), r => CephMaps.Text(r, "rule_name"));
        List<CephCommand> commands = [];
        if (!rules.ContainsValue(rule))
        {
            var type = rule == ZoneRule ? "zone" : "host";
            commands.Add(
                new("osd crush rule create-replicated")
                {
                    ["name"] = rule,
                    ["root"] = "default",
                    ["type"] = type,
                }
            );
        }

        if (!maps.Pools.Any(p => p is { Name: CephNames.VolumePool, HasApplication: true }))
        {
            commands.Add(new("osd set-require-min-compat-client") { ["version"] = "mimic" });
            commands.Add(
                new("osd pool create")
                {
                    ["pool"] = CephNames.VolumePool,
                    ["pg_num"] = 32,
                    ["pool_type"] = "replicated",
                    ["rule"] = rule,
                }
            );
            commands.Add(new("osd pool application enable") { ["pool"] = CephNames.VolumePool, ["app"] = "rbd" });
        }

        // A rule of the operator's own stays.
        var other = rule == ZoneRule ? HostRule : ZoneRule;
        foreach (var pool in maps.Pools.Where(p => rules.GetValueOrDefault(p.Rule) == other))
        {
            commands.Add(
                new("osd pool set")
                {
                    ["pool"] = pool.Name,
                    ["var"] = "crush_rule",
                    ["val"] = rule,
                }
            );
        }

        foreach (var command in commands)
        {
            await ceph.RunAsync(command, cancellationToken);
        }
    }
}
