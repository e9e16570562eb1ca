using System.Text.Json;
using Trireme.Ceph;

namespace Trireme.Cluster.Members;

/// <summary>A placement group's states, and the OSDs that serve it.</summary>
internal sealed record PlacementGroup(string[] States, int[] Acting)
{
    public string Id { get; init; } = "";

    /// <summary>The OSDs that should hold it.</summary>
    public int[] Up { get; init; } = [];

    /// <summary>The OSDs that it has yet to be copied to.</summary>
    public IEnumerable<int> Destinations => Up.Except(Acting);

    public IEnumerable<int> BackfillTargets => States.Contains("backfilling") ? Destinations : [];

    public bool IsClean => IsActive && States.Contains("clean");

    private bool IsActive => States.Contains("active") && !States.Contains("stale");

    public static bool IsDamage(IEnumerable<string> states) =>
        states.Any(state => state is "inconsistent" or "failed_repair" or "recovery_unfound" or "backfill_unfound");

    public static async Task<PlacementGroup[]> ListAsync(CephClient ceph, CancellationToken cancellationToken)
    {
        var dump = await ceph.QueryAsync(
            new("pg dump") { ["dumpcontents"] = CephCommand.List("pgs_brief") },
            cancellationToken
        );
        return Array.ConvertAll(CephMaps.Items(dump, "pg_stats"), Of);
    }

    /// <summary>Reads an entry of <c>pg_stats</c>.</summary>
    public static PlacementGroup Of(JsonElement group) =>
        new(
            CephMaps.Text(group, "state").Split('+'),
            [.. CephMaps.Items(group, "acting").Select(osd => osd.GetInt32())]
        )
        {
            Id = CephMaps.Text(group, "pgid"),
            Up = [.. CephMaps.Items(group, "up").Select(osd => osd.GetInt32())],
        };

    /// <summary>Whether Ceph refuses to serve it, because OSDs that are down may have newer writes.</summary>
    public static bool IsStale(IEnumerable<string> states) => states.Any(state => state is "down" or "incomplete");

    /// <summary>Whether these OSDs hold enough complete copies. During recovery an acting OSD may lack objects.</summary>
    public bool IsServedBy(IEnumerable<OsdEntry> osds, StorageLayout layout) =>
        IsActive
        && !States.Any(s =>
            s.StartsWith("recover", StringComparison.Ordinal) || s is "backfill_unfound" or "inconsistent"
        )
        && layout.CopiesOn(osds.Where(osd => osd.IsUp && Acting.Contains(osd.Id))) >= layout.Needed;
}
