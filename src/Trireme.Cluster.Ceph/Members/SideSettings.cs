using Trireme.Ceph;

namespace Trireme.Cluster.Members;

/// <summary>What Ceph's monitors must do differently with two sides. Pure.</summary>
internal static class SideSettings
{
    /// <summary>Holds the number of reporters that was last set, so that an operator's later change stays.</summary>
    public const string ReportersKey = "trireme/failure-reporters";

    private const string Reporters = "mon_osd_min_down_reporters";
    private const string UpRatio = "mon_osd_min_up_ratio";
    private const string FewOsds = "mon_warn_on_too_few_osds";

    public static IEnumerable<CephCommand> CommandsFor(CephMaps maps, IEnumerable<string> witnesses) =>
        ForElections(maps, witnesses).Concat(ForFailureReports(maps));

    // Only this strategy can keep a distant witness from leading, and it survives the loss of one link to it.
    private static IEnumerable<CephCommand> ForElections(CephMaps maps, IEnumerable<string> witnesses)
    {
        var candidates = witnesses.Intersect(maps.Quorum).Except(maps.DisallowedLeaders).ToList();
        if (candidates.Count == 0 || candidates.Count == maps.Quorum.Length)
        {
            yield break;
        }

        yield return maps.ElectsByConnectivity
            ? new("mon add disallowed_leader") { ["name"] = candidates[0] }
            : new("mon set election_strategy") { ["strategy"] = "connectivity" };
    }

    // By default, two machines must report a failed OSD, 30% of all OSDs stay marked up, and two are too few.
    private static IEnumerable<CephCommand> ForFailureReports(CephMaps maps)
    {
        var sides = StorageLayout.SidesOf(DiskHost.Of(maps.Osds.Where(osd => osd.Weight > 0)));
        var reporters = sides.Exists(side => side.Count() == 1) ? "1" : "2";
        var wanted = maps.Layout.HasSides ? reporters : null;
        if (wanted == maps.FailureReporters)
        {
            return [];
        }

        return wanted is null
            ? [Unset(Reporters), Unset(UpRatio), Unset(FewOsds), new("config-key rm") { ["key"] = ReportersKey }]
            :
            [
                Set(Reporters, wanted),
                Set(UpRatio, "0"),
                Set(FewOsds, "false"),
                new("config-key set") { ["key"] = ReportersKey, ["val"] = wanted },
            ];
    }

    private static CephCommand Set(string option, string value) =>
        new("config set")
        {
            ["who"] = "global",
            ["name"] = option,
            ["value"] = value,
        };

    private static CephCommand Unset(string option) => new("config rm") { ["who"] = "global", ["name"] = option };
}
