using Trireme.Api.Volumes;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;
using Trireme.Cluster.StorageSetup;

namespace Trireme.Volumes.Tests.Sides;

// "a1" is a disk of machine a in zone 1. Machines a and b are servers, and w is the witness.
public sealed class LayoutTests
{
    [Theory]
    [InlineData("a b", true, 2)]
    [InlineData("a1 b1", true, 2)]
    [InlineData("a a b b", true, 4)]
    [InlineData("a1 c1 b2 d2", true, 4)]
    [InlineData("a1 c1 b2", true, 2)]
    [InlineData("a1 c1 b2 d2", false, 3)]
    [InlineData("a1 b1 c2", true, 3)]
    [InlineData("a1 b2 c3", true, 3)]
    [InlineData("a1 b2 c", true, 3)]
    public void The_machines_decide_on_the_copies(string disks, bool hasWitness, int copies)
    {
        var hosts = Hosts(disks).ConvertAll(host => host with { IsServer = host.Name is "a" or "b" });

        Assert.Equal(copies, StorageLayout.Choose(hosts, hasWitness).Copies);
    }

    [Theory]
    [InlineData(2, "a b", "host_1_osd")]
    [InlineData(2, "a1 c1 b2 d2", "zone_1_osd")]
    [InlineData(4, "a1 c1 b2 d2", "zone_2_host")]
    [InlineData(4, "a1 c1 b2 b2", "zone_2_osd")]
    [InlineData(2, "a1 b2 c", "zone_1_osd")]
    [InlineData(4, "a a a b", null)]
    [InlineData(2, "a a", null)]
    public void A_rule_spreads_the_copies_of_a_side_where_it_can(int copies, string disks, string? rule) =>
        Assert.Equal(rule, SideRule.For(new(copies), Hosts(disks))?.Name[SideRule.Prefix.Length..]);

    [Theory]
    [InlineData(null, 1, "")]
    [InlineData(2, 1, "size=2 min_size=1")]
    [InlineData(2, 0, "crush_rule=replicated_rule size=2 min_size=1")]
    [InlineData(2, 2, "")]
    public void Pools_are_resized_only_on_request_and_never_with_a_rule_of_the_operator(
        int? copies,
        int rule,
        string changes
    )
    {
        Dictionary<int, string> rules = new()
        {
            [0] = DataPlacement.ZoneRule,
            [1] = DataPlacement.HostRule,
            [2] = "own",
        };
        var maps = Maps("a b c", copies) with { Pools = [new("volumes", rule, true) { Size = 5, MinSize = 1 }] };

        var commands = DataPlacement.PoolChanges(maps, rules, DataPlacement.HostRule);

        Assert.Equal(changes, string.Join(' ', commands.Select(command => $"{command["var"]}={command["val"]}")));
    }

    [Theory]
    [InlineData(2, "b", true, true, false)]
    [InlineData(2, "b", true, false, true)]
    [InlineData(2, "b", false, false, false)]
    [InlineData(2, "b c", false, true, true)]
    [InlineData(4, "b b", true, true, true)]
    [InlineData(4, "b", true, false, false)]
    [InlineData(4, "a b b", false, true, false)]
    [InlineData(3, "b c", true, true, true)]
    [InlineData(3, "b b", true, false, false)]
    public void No_working_copy_is_given_up_for_a_single_one(
        int copies,
        string left,
        bool isForced,
        bool isUp,
        bool may
    ) => Assert.Equal(may, OsdRemover.CheckCopies(new(copies), [.. Osds(left)], isForced, isUp) is null);

    [Theory]
    [InlineData(4, "a a b b", 700, null)]
    [InlineData(4, "a a b b", 900, "too little room")]
    [InlineData(4, "a a b", 1, "two disks on each")]
    [InlineData(3, "a a b b", 1, "three nodes")]
    [InlineData(3, "a b c", 700, null)]
    public void Another_layout_needs_disks_and_room(int copies, string disks, long used, string? refusal)
    {
        var report = Report(disks, "a b") with { Usage = new(used, 0, 0, 90) };

        var reason = LayoutAdmin.WhyNotChange(new(copies), report, []);

        Assert.Equal(refusal is null, reason is null);
        Assert.Contains(refusal ?? "", reason ?? "", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(2, "abw", "abw")]
    [InlineData(4, "abc", "abw")]
    [InlineData(3, "abw", "abc")]
    public void The_witness_has_a_monitor_only_with_two_sides(int copies, string members, string wanted)
    {
        var maps = Maps("a1 c1 b2", copies, members);

        Assert.Equal(wanted, string.Concat(MonitorPlanner.Plan(maps, Nodes("a1 b2 c1"), [], []).Wanted.Order()));
    }

    [Theory]
    [InlineData("a1 b2", "1")]
    [InlineData("a1 c1 b2", "1")]
    [InlineData("a1 c1 b2 d2", "2")]
    public void A_side_of_one_machine_can_report_the_other_down(string disks, string reporters)
    {
        var maps = Maps(disks, 2);

        Assert.Equal(reporters, $"{SideSettings.CommandsFor(maps, []).First()["value"]}");
        Assert.Empty(SideSettings.CommandsFor(maps with { FailureReporters = reporters }, []));
        Assert.Empty(SideSettings.CommandsFor(Maps(disks, null), []));
    }

    [Theory]
    [InlineData("a b", "", false, null, null)]
    [InlineData("b", "", false, "2", null)]
    [InlineData("a", "b", false, "1", null)]
    [InlineData("a", "b", true, "2", "2")]
    public void The_side_with_the_newest_data_is_preferred(
        string copies,
        string down,
        bool isStale,
        string? preferred,
        string? needed
    )
    {
        var plan = SidePlanner.Plan(Maps("a1 b2", 2), Nodes("a1 b2 c2"), "key");
        var report = Report("a b", copies, down) with { Problems = isStale ? [StorageReport.StaleProblem] : [] };

        plan = SidePlanner.WithPreference(plan, report);

        Assert.Equal(["b c", "a"], plan.Sides.Select(side => string.Join(' ', side.Machines.Select(m => m.Name))));
        Assert.Equal((preferred, needed, AddressOf('w')), (plan.Preferred, plan.Needed, plan.Witness));
    }

    [Theory]
    [InlineData("a1 b2 c3", "abw", "on 3 sides")]
    [InlineData("a1 b2", "abc", "no witness")]
    [InlineData("a1 b2", "abw", "w does not answer")]
    [InlineData("a1 b2 c", "abw", "on 3 sides")]
    public void What_keeps_a_side_from_continuing_alone_is_named(string disks, string monitors, string gap)
    {
        var maps = Maps(disks, 2, monitors);

        var found = SidePlanner.FindGap(maps, Nodes("a1 b2 c3"));

        Assert.Contains(gap, found, StringComparison.Ordinal);
    }

    private static string AddressOf(char machine) => $"192.0.2.{(int)machine}";

    private static OsdEntry[] Osds(string disks) =>
        [
            .. disks
                .Split(' ')
                .Select((disk, id) => new OsdEntry(id, Guid.NewGuid(), disk[..1], $"zone_{disk[1..]}", true, 1)),
        ];

    private static List<DiskHost> Hosts(string disks) => DiskHost.Of(Osds(disks));

    private static CephMaps Maps(string disks, int? copies, string monitors = "abw") =>
        new(
            1,
            [.. monitors.Select(m => new CephMonitor($"{m}", AddressOf(m)))],
            [.. monitors.Select(m => $"{m}")],
            Osds(disks)
        )
        {
            Copies = copies,
        };

    private static List<StorageNode> Nodes(string nodes)
    {
        return
        [
            .. nodes
                .Split(' ')
                .Select(n => new StorageNode(n[..1], n[1..], true, ReportOf(n[0])) { IsServer = n[0] < 'c' }),
            StorageNode.OfWitness("w", true, ReportOf('w')),
        ];

        static NodeReport ReportOf(char name) => new($"{name}", "", AddressOf(name), [], [], []);
    }

    private static StorageReport Report(string disks, string copies, string down = "") =>
        new(default)
        {
            Disks = [.. Osds(disks).Select(osd => new StorageDisk(osd.Id, osd.Host!, osd.Host != down, true, 1000, 0))],
            CopySets = [new(copies.Split(' '), 2, 1, true)],
        };
}
