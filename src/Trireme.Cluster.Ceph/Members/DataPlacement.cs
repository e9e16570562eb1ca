using System.Text.Json.Nodes;
using Trireme.Ceph;

namespace Trireme.Cluster.Members;

/// <summary>Keeps the CRUSH map, its rules and the volume pool in step with the nodes.</summary>
internal sealed class DataPlacement(CephClient ceph)
{
    private const int Copies = 3;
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

    public static string? ZoneOf(string? bucket) =>
        bucket is not (null or ZonePrefix) && bucket.StartsWith(ZonePrefix, StringComparison.Ordinal)
            ? bucket[ZonePrefix.Length..]
            : null;

    /// <summary>The commands that give Trireme's pools this rule, and the layout's sizes.</summary>
    /// <remarks>A rule of the operator's own stays, and so do the sizes of a cluster that never had a layout set.</remarks>
    public static IEnumerable<CephCommand> PoolChanges(CephMaps maps, Dictionary<int, string> rules, string rule)
    {
        var layout = maps.Layout;
        foreach (var pool in maps.Pools)
        {
            var current = rules.GetValueOrDefault(pool.Rule, "");
            if (current is not (HostRule or ZoneRule) && !current.StartsWith(SideRule.Prefix, StringComparison.Ordinal))
            {
                continue;
            }

            if (current != rule)
            {
                yield return Set(pool, "crush_rule", rule);
            }

            if (maps.Copies is not null && pool.Size != layout.Copies)
            {
                yield return Set(pool, "size", $"{layout.Copies}");
            }

            // A new size resets the minimum.
            if (maps.Copies is not null && (pool.Size, pool.MinSize) != (layout.Copies, layout.Needed))
            {
                yield return Set(pool, "min_size", $"{layout.Needed}");
            }
        }

        static CephCommand Set(PoolEntry pool, string name, string value) =>
            new("osd pool set")
            {
                ["pool"] = pool.Name,
                ["var"] = name,
                ["val"] = value,
            };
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
    /// <returns>Whether the CRUSH map or a pool changed.</returns>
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

        return changes.Count > 0 || await ReconcilePoolsAsync(maps, cancellationToken);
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

    private async Task<bool> ReconcilePoolsAsync(CephMaps maps, CancellationToken cancellationToken)
    {
        var sideRule = SideRule.For(maps.Layout, DiskHost.Of(maps.Osds.Where(osd => osd.Weight > 0)));
        var rule = maps.Layout.HasSides ? sideRule?.Name : RuleFor(maps.Osds);

        // With a disk down, another number of copies could leave too few to serve.
        var isResizing = maps.Copies is not null && maps.VolumePool is { } pool && pool.Size != maps.Copies;
        if (rule is null || (isResizing && maps.Osds.Any(osd => osd is { IsUp: false, Weight: > 0 })))
        {
            return false;
        }

        var rules = (await ceph.QueryAsync(new("osd crush rule dump"), cancellationToken))
            .EnumerateArray()
            .ToDictionary(r => CephMaps.Number(r, "rule_id"), r => CephMaps.Text(r, "rule_name"));
        List<CephCommand> commands = [];
        if (!rules.ContainsValue(rule) && rule == sideRule?.Name)
        {
            await sideRule.CreateAsync(rules.Keys.DefaultIfEmpty().Max() + 1, ceph.Credentials, cancellationToken);
        }
        else if (!rules.ContainsValue(rule))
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

        if (maps.VolumePool is null)
        {
            commands.Add(new("osd set-require-min-compat-client") { ["version"] = "mimic" });
            commands.Add(
                new("osd pool create")
                {
                    ["pool"] = CephNames.VolumePool,
                    ["pg_num"] = 32,
                    ["pool_type"] = "replicated",
                    ["rule"] = rule,
                    ["size"] = maps.Layout.Copies,
                }
            );
            commands.Add(new("osd pool application enable") { ["pool"] = CephNames.VolumePool, ["app"] = "rbd" });
        }

        commands.AddRange(PoolChanges(maps, rules, rule));
        foreach (var command in commands)
        {
            await ceph.RunAsync(command, cancellationToken);
        }

        return commands.Count > 0;
    }
}
