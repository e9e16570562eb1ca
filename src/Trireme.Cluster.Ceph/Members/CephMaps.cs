using System.Net;
using System.Text.Json;
using Trireme.Ceph;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Members;

/// <summary>An OSD and its place in the CRUSH map.</summary>
internal sealed record OsdEntry(int Id, Guid Uuid, string? Host, string? ZoneBucket, bool IsUp, double Weight)
{
    /// <summary>The epoch of its last start; 0 if it has never run.</summary>
    public long UpFrom { get; init; }

    public string Name => $"osd.{Id}";
}

internal sealed record PoolEntry(string Name, int Rule, bool HasApplication);

/// <summary>What the monitors know about the cluster's members.</summary>
internal sealed record CephMaps(long Epoch, CephMonitor[] Monitors, string[] Quorum, OsdEntry[] Osds)
{
    /// <summary>
    /// Keys in Ceph's own store that allow a node to erase an OSD. No restore of etcd can forge them.
    /// </summary>
    public const string RemovedPrefix = "trireme/removed-osds/";

    public PoolEntry[] Pools { get; init; } = [];

    public Guid[] RemovedDisks { get; init; } = [];

    public bool HasFileSystem { get; init; }

    /// <summary>The release that all monitors run, if the OSDs are not yet required to run it.</summary>
    public string? PendingRelease { get; init; }

    public static async Task<CephMaps> ReadAsync(CephClient ceph, CancellationToken cancellationToken)
    {
        var quorum = await ceph.QueryAsync(new("quorum_status"), cancellationToken);
        var osds = await ceph.QueryAsync(new("osd dump"), cancellationToken);
        var tree = Items(await ceph.QueryAsync(new("osd tree"), cancellationToken), "nodes");
        var removed = await ceph.QueryAsync(new("config-key dump") { ["key"] = RemovedPrefix }, cancellationToken);
        var fileSystems = await ceph.QueryAsync(new("fs ls"), cancellationToken);
        var monitors = quorum.GetProperty("monmap");
        var release = Text(monitors, "min_mon_release_name");
        var parents = tree.SelectMany(bucket => Items(bucket, "children").Select(child => (child, bucket)))
            .ToLookup(pair => pair.child.GetInt32(), pair => pair.bucket);
        return new CephMaps(
            monitors.GetProperty("epoch").GetInt64(),
            [.. Items(monitors, "mons").Select(MonitorOf).OrderBy(m => m.Name, StringComparer.Ordinal)],
            [.. Items(quorum, "quorum_names").Select(name => name.GetString()!)],
            [.. Items(osds, "osds").Select(osd => OsdOf(osd, tree, parents))]
        )
        {
            Pools = [.. Items(osds, "pools").Select(PoolOf)],
            RemovedDisks =
            [
                .. removed.EnumerateObject().Select(key => Guid.Parse(key.Name.AsSpan(RemovedPrefix.Length))),
            ],
            PendingRelease = release == Text(osds, "require_osd_release") ? null : release,
            HasFileSystem = fileSystems.GetArrayLength() > 0,
        };
    }

    /// <summary>The elements of an array, which Ceph may leave out when it is empty.</summary>
    public static JsonElement[] Items(JsonElement parent, string name) =>
        parent.TryGetProperty(name, out var array) ? [.. array.EnumerateArray()] : [];

    public static string Text(JsonElement parent, string name) => parent.GetProperty(name).GetString()!;

    public static int Number(JsonElement parent, string name) => parent.GetProperty(name).GetInt32();

    private static CephMonitor MonitorOf(JsonElement monitor)
    {
        var address = Text(Items(monitor.GetProperty("public_addrs"), "addrvec")[0], "addr");
        return new(Text(monitor, "name"), IPEndPoint.Parse(address).Address.ToString());
    }

    private static PoolEntry PoolOf(JsonElement pool) =>
        new(
            Text(pool, "pool_name"),
            Number(pool, "crush_rule"),
            pool.GetProperty("application_metadata").GetPropertyCount() > 0
        );

    private static OsdEntry OsdOf(JsonElement osd, JsonElement[] tree, ILookup<int, JsonElement> parents)
    {
        var id = Number(osd, "osd");
        var zones = parents[id].SelectMany(host => parents[Number(host, "id")]);
        return new OsdEntry(
            id,
            osd.GetProperty("uuid").GetGuid(),
            parents[id].Select(host => Text(host, "name")).FirstOrDefault(),
            zones.Select(zone => Text(zone, "name")).FirstOrDefault(),
            Number(osd, "up") == 1,
            tree.Where(item => Number(item, "id") == id).Sum(item => item.GetProperty("crush_weight").GetDouble())
        )
        {
            UpFrom = osd.GetProperty("up_from").GetInt64(),
        };
    }
}
