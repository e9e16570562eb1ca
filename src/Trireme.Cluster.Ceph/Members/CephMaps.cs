using System.Globalization;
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

    /// <summary>Whether a flag keeps it from coming up.</summary>
    public bool IsKeptDown { get; init; }

    public Suspension? Suspension { get; init; }

    public string Name => $"osd.{Id}";

    /// <summary>The zone label that its bucket stands for.</summary>
    public string? Zone => DataPlacement.ZoneOf(ZoneBucket);
}

internal sealed record PoolEntry(string Name, int Rule, bool HasApplication)
{
    public int Size { get; init; }

    public int MinSize { get; init; }
}

/// <summary>What the monitors know about the cluster's members.</summary>
internal sealed record CephMaps(long Epoch, CephMonitor[] Monitors, string[] Quorum, OsdEntry[] Osds)
{
    /// <summary>
    /// Keys in Ceph's own store that allow a node to erase an OSD. No restore of etcd can forge them.
    /// </summary>
    public const string RemovedPrefix = "trireme/removed-osds/";

    private const int ConnectivityStrategy = 3;

    public PoolEntry[] Pools { get; init; } = [];

    public PoolEntry? VolumePool =>
        Array.Find(Pools, pool => pool is { Name: CephNames.VolumePool, HasApplication: true });

    /// <summary>The copies that were asked for; null if the cluster has always had the default.</summary>
    public int? Copies { get; init; }

    public StorageLayout Layout => StorageLayout.Of(Copies);

    public bool ElectsByConnectivity { get; init; }

    public string[] DisallowedLeaders { get; init; } = [];

    /// <summary>The value of <see cref="SideSettings.ReportersKey"/>.</summary>
    public string? FailureReporters { get; init; }

    public Guid[] RemovedDisks { get; init; } = [];

    public RebuildHold RebuildHold { get; init; }

    public bool HasFileSystem { get; init; }

    /// <summary>The release that all monitors run, if the OSDs are not yet required to run it.</summary>
    public string? PendingRelease { get; init; }

    public static async Task<CephMaps> ReadAsync(CephClient ceph, CancellationToken cancellationToken)
    {
        var quorum = await ceph.QueryAsync(new("quorum_status"), cancellationToken);
        var osds = await ceph.QueryAsync(new("osd dump"), cancellationToken);
        var tree = Items(await ceph.QueryAsync(new("osd tree"), cancellationToken), "nodes");
        var keys = await ceph.QueryAsync(new("config-key dump") { ["key"] = "trireme/" }, cancellationToken);
        var monitors = quorum.GetProperty("monmap");
        var release = Text(monitors, "min_mon_release_name");
        var parents = tree.SelectMany(bucket => Items(bucket, "children").Select(child => (child, bucket)))
            .ToLookup(pair => pair.child.GetInt32(), pair => pair.bucket);
        return new CephMaps(
            monitors.GetProperty("epoch").GetInt64(),
            [.. Items(monitors, "mons").Select(MonitorOf).OrderBy(m => m.Name, StringComparer.Ordinal)],
            [.. Items(quorum, "quorum_names").Select(name => name.GetString()!)],
            [.. OsdsOf(osds).Select(osd => Locate(osd, tree, parents) with { Suspension = SuspensionOf(osd, keys) })]
        )
        {
            Pools = [.. Items(osds, "pools").Select(PoolOf)],
            Copies = int.TryParse(ValueOf(StorageLayout.Key), CultureInfo.InvariantCulture, out var copies)
                ? copies
                : null,
            FailureReporters = ValueOf(SideSettings.ReportersKey),
            ElectsByConnectivity = Number(monitors, "election_strategy") == ConnectivityStrategy,

            // Some releases end this name with a colon and a space.
            DisallowedLeaders =
            [
                .. monitors
                    .EnumerateObject()
                    .Where(field => field.Name.StartsWith("disallowed_leaders", StringComparison.Ordinal))
                    .SelectMany(field => $"{field.Value}".Split(',', StringSplitOptions.RemoveEmptyEntries)),
            ],
            RemovedDisks =
            [
                .. keys.EnumerateObject()
                    .Where(key => key.Name.StartsWith(RemovedPrefix, StringComparison.Ordinal))
                    .Select(key => Guid.Parse(key.Name.AsSpan(RemovedPrefix.Length))),
            ],
            RebuildHold = new(
                Text(osds, "flags").Split(',').Contains(RebuildHold.Flag),
                keys.TryGetProperty(RebuildHold.OwnerKey, out _)
            ),
            PendingRelease = release == Text(osds, "require_osd_release") ? null : release,
            HasFileSystem = Items(osds, "pools")
                .Any(pool => pool.GetProperty("application_metadata").TryGetProperty("cephfs", out _)),
        };

        string? ValueOf(string key) => keys.TryGetProperty(key, out var value) ? value.GetString() : null;
    }

    /// <summary>The OSDs of <c>osd dump</c>, without their places.</summary>
    public static OsdEntry[] OsdsOf(JsonElement map) => Array.ConvertAll(Items(map, "osds"), OsdOf);

    /// <summary>The names of the checks in the output of <c>health</c>.</summary>
    /// <remarks>Only OSDs' slow requests count: a monitor can list a stale one until it restarts.</remarks>
    public static string[] FailingChecks(JsonElement health) =>
        [
            .. from check in health.GetProperty("checks").EnumerateObject()
            let message = Text(check.Value.GetProperty("summary"), "message")
            where check.Name != "SLOW_OPS" || message.Contains("osd.", StringComparison.Ordinal)
            select check.Name,
        ];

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
        )
        {
            Size = Number(pool, "size"),
            MinSize = Number(pool, "min_size"),
        };

    private static OsdEntry OsdOf(JsonElement osd) =>
        new(Number(osd, "osd"), osd.GetProperty("uuid").GetGuid(), null, null, Number(osd, "up") == 1, 0)
        {
            UpFrom = osd.GetProperty("up_from").GetInt64(),
            IsKeptDown = Items(osd, "state").Any(state => state.ValueEquals(Suspension.Flag)),
        };

    private static Suspension? SuspensionOf(OsdEntry osd, JsonElement keys) =>
        keys.TryGetProperty($"{Suspension.KeyPrefix}{osd.Uuid}", out var json) ? Suspension.Parse($"{json}") : null;

    private static OsdEntry Locate(OsdEntry osd, JsonElement[] tree, ILookup<int, JsonElement> parents)
    {
        var zones = parents[osd.Id].SelectMany(host => parents[Number(host, "id")]);
        return osd with
        {
            Host = parents[osd.Id].Select(host => Text(host, "name")).FirstOrDefault(),
            ZoneBucket = zones.Select(zone => Text(zone, "name")).FirstOrDefault(),
            Weight = tree.Where(item => Number(item, "id") == osd.Id)
                .Sum(item => item.GetProperty("crush_weight").GetDouble()),
        };
    }
}
