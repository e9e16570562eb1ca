using System.Globalization;
using System.Text.Json;
using Trireme.Api.Volumes;
using Trireme.Ceph;
using Trireme.Cluster.Members;

namespace Trireme.Cluster.Health;

/// <summary>Ceph's answers to the status commands, and the report that follows from them.</summary>
internal sealed record CephState(
    JsonElement Quorum,
    JsonElement OsdMap,
    JsonElement OsdTree,
    JsonElement Groups,
    JsonElement Space,
    JsonElement Health
)
{
    private static readonly string[] s_pools =
    [
        CephNames.VolumePool,
        CephNames.FileSystemDataPool,
        CephNames.FileSystemMetadataPool,
    ];

    // These stall volumes or mounts although every copy is present.
    private static readonly Dictionary<string, string> s_problems = new()
    {
        ["MON_CLOCK_SKEW"] = "the monitors' clocks differ",
        ["SLOW_OPS"] = "requests are slow or blocked",
        ["PG_AVAILABILITY"] = "some data is not being served",
        ["FS_DEGRADED"] = "CephFS is waiting for a metadata server",
    };

    private JsonElement Checks => Health.GetProperty("checks");

    public static async Task<CephState> ReadAsync(CephClient ceph, CancellationToken cancellationToken)
    {
        var groups = await ceph.QueryAsync(new("pg ls"), cancellationToken);
        var tree = await ceph.QueryAsync(new("osd df") { ["output_method"] = "tree" }, cancellationToken);
        var space = await ceph.QueryAsync(new("df"), cancellationToken);
        var health = await ceph.QueryAsync(new("health"), cancellationToken);

        // These say what is up, so they are read last.
        var quorum = await ceph.QueryAsync(new("quorum_status"), cancellationToken);
        var map = await ceph.QueryAsync(new("osd dump"), cancellationToken);
        return new CephState(quorum, map, tree, groups, space, health);
    }

    public StorageReport ToReport(DateTimeOffset now)
    {
        var disks = Disks();
        var inQuorum = Items(Quorum, "quorum_names").Select(name => name.GetString()).ToHashSet();
        var monitors = Items(Quorum.GetProperty("monmap"), "mons").Select(monitor => Text(monitor, "name"));
        var groups = (
            from pool in Items(OsdMap, "pools")
            where s_pools.Contains(Text(pool, "pool_name"))
            join placement in Items(Groups, "pg_stats")
                on Text(pool, "pool") equals Text(placement, "pgid").Split('.')[0]
            select (Pool: pool, Group: placement)
        ).ToList();
        var isSettling =
            !Groups.GetProperty("pg_ready").GetBoolean() || groups.Exists(g => Text(g.Group, "state") == "unknown");
        var sets = groups
            .Select(g => CopySetOf(g.Pool, g.Group, disks))
            .DistinctBy(set => (string.Join(' ', set.Nodes), set.Wanted, set.Needed, set.Active, set.Damaged))
            .ToList();
        return new StorageReport(now)
        {
            Error = isSettling && disks.Exists(disk => disk.Up) ? "Ceph is still collecting its disks' status" : null,
            Monitors = [.. monitors.Select(name => new StorageMonitor(name, inQuorum.Contains(name)))],
            Disks = disks,
            CopySets = disks.Count == 0 ? [] : [.. sets],
            Usage = UsageOf(disks, groups.ToLookup(g => Text(g.Pool, "pool_name"), g => PlacementGroup.Of(g.Group))),
            Problems = [.. ProblemsOf(groups.Select(g => g.Group)), .. SideProblemsOf(sets)],
            Warnings =
            [
                .. Checks
                    .EnumerateObject()
                    .Select(check => $"{Text(check.Value.GetProperty("summary"), "message")} ({check.Name})"),
            ],
        };
    }

    private static StorageCopySet CopySetOf(JsonElement pool, JsonElement group, List<StorageDisk> disks)
    {
        // An OSD that has just returned is in the acting set before it has caught up.
        var states = Text(group, "state").Split('+').ToHashSet(StringComparer.Ordinal);
        var complete = Items(group, states.Contains("degraded") ? "avail_no_missing" : "acting")
            .Select(osd => int.Parse(osd.ToString(), CultureInfo.InvariantCulture))
            .ToHashSet();
        var nodes = disks.Where(disk => disk.Up && complete.Contains(disk.Osd)).Select(disk => disk.Node);
        var needed = pool.GetProperty("min_size").GetInt32();
        var serving = Items(group, "acting").Count(osd => disks.Exists(disk => disk.Up && disk.Osd == osd.GetInt32()));
        return new StorageCopySet(
            [.. nodes.Order(StringComparer.Ordinal)],
            pool.GetProperty("size").GetInt32(),
            needed,
            Active: states.Contains("active") && serving >= needed
        )
        {
            Damaged = PlacementGroup.IsDamage(states),
        };
    }

    private IEnumerable<string> ProblemsOf(IEnumerable<JsonElement> groups)
    {
        var problems = CephMaps.FailingChecks(Health).Where(s_problems.ContainsKey).Select(check => s_problems[check]);

        // In Ceph's own pools too, because damage there also holds removals and restarts.
        if (PlacementGroup.IsDamage(Items(Groups, "pg_stats").SelectMany(group => Text(group, "state").Split('+'))))
        {
            problems = problems.Prepend(StorageReport.DamageProblem);
        }

        if (PlacementGroup.IsStale(groups.SelectMany(group => Text(group, "state").Split('+'))))
        {
            problems = problems.Prepend(StorageReport.StaleProblem);
        }

        var isLaggy = groups.Any(group => Text(group, "state").Split('+').Contains("laggy"));
        return isLaggy ? problems.Append("disks do not answer each other in time") : problems;
    }

    // While data moves to a new layout, all its copies can exist and still be on one side.
    private IEnumerable<string> SideProblemsOf(List<StorageCopySet> sets)
    {
        var buckets = Items(OsdTree, "nodes");
        List<DiskHost> hosts =
        [
            .. from zone in buckets
            from child in Items(zone, "children")
            join host in buckets on child.GetInt32() equals host.GetProperty("id").GetInt32()
            where Text(host, "type") == "host" && Items(host, "children").Length > 0
            select new DiskHost(Text(host, "name"), DataPlacement.ZoneOf(Text(zone, "name")), Disks: 1),
        ];
        var sides = StorageLayout.SidesOf(hosts);
        var isOneSided = sets.Exists(set =>
            StorageLayout.Of(set.Wanted).HasSides
            && set.Nodes.Count >= set.Wanted
            && sides.Count(side => side.Any(host => set.Nodes.Contains(host.Name))) == 1
        );
        return isOneSided ? ["some data is on one side only"] : [];
    }

    private List<StorageDisk> Disks() =>
        [
            .. from host in Items(OsdTree, "nodes")
            where Text(host, "type") == "host"
            from id in Items(host, "children").Select(child => child.GetInt32())
            join space in Items(OsdTree, "nodes") on id equals space.GetProperty("id").GetInt32()
            join osd in Items(OsdMap, "osds") on id equals osd.GetProperty("osd").GetInt32()
            orderby id
            select new StorageDisk(
                id,
                Text(host, "name"),
                Number(osd, "up") == 1,
                Number(osd, "in") == 1,
                Number(space, "kb") * 1024,
                Number(space, "kb_used") * 1024
            ),
        ];

    private StorageUsage UsageOf(List<StorageDisk> disks, ILookup<string, PlacementGroup> groupsByPool)
    {
        // Each pool has its own placement. One with little data has few groups, which would distort the estimate.
        var mainPool =
            StoredIn(CephNames.FileSystemDataPool) > StoredIn(CephNames.VolumePool)
                ? CephNames.FileSystemDataPool
                : CephNames.VolumePool;
        var limit = (int)Math.Round(OsdMap.GetProperty("full_ratio").GetDouble() * 100);
        var active = disks.FindAll(disk => disk is { Up: true, In: true, Bytes: > 0 });
        var fullest = active.Select(disk => (int)(disk.UsedBytes * 100 / disk.Bytes)).DefaultIfEmpty().Max();
        return new StorageUsage(
            s_pools.Sum(StoredIn),
            WritableSpace.Of(active, [.. groupsByPool[mainPool]], StoredIn(mainPool), limit),
            Checks.TryGetProperty("OSD_FULL", out _) ? Math.Max(fullest, limit) : fullest,
            limit
        );
    }

    private long StoredIn(string name) =>
        Items(Space, "pools")
            .Where(pool => Text(pool, "name") == name)
            .Sum(pool => Number(pool.GetProperty("stats"), "stored"));

    private static JsonElement[] Items(JsonElement parent, string name) => CephMaps.Items(parent, name);

    private static string Text(JsonElement parent, string name) => parent.GetProperty(name).ToString();

    // A counter of Ceph that drops below zero appears as 16 EiB, which must not cost the whole report.
    private static long Number(JsonElement parent, string name) =>
        parent.GetProperty(name).TryGetInt64(out var number) ? Math.Max(number, 0) : 0;
}
