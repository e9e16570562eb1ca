using System.Text.Json;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;

namespace Trireme.Volumes.Tests.Members;

public sealed class PlanningTests
{
    [Theory]
    [InlineData("abc", "abc", "a1 b2 c3 d4", "", null, null)]
    [InlineData("abc", "abc", "a1 b1 c2 d3", "", "d", null)]
    [InlineData("abcd", "abc", "a1 b1 c2 d3", "", null, null)]
    [InlineData("abcd", "abcd", "a1 b1 c2 d3", "", null, "b")]
    [InlineData("abc", "ab", "a1 b2 d3", "", null, null)]
    [InlineData("abc", "ab", "a1 b2 d3", "c", "d", null)]
    [InlineData("abcd", "abd", "a1 b2 d3", "c", null, "c")]
    [InlineData("abc", "ab", "a1 b2", "c", null, null)]
    [InlineData("abc", "ab", "a1 b2 c3", "c", null, "c")]
    [InlineData("abc", "abc", "d1", "", null, null)]
    public void A_monitor_moves_for_a_new_zone_or_after_a_lasting_failure(
        string members,
        string quorum,
        string nodes,
        string failed,
        string? join,
        string? remove
    )
    {
        var plan = MonitorPlanner.Plan(Maps(members, quorum), Nodes(nodes), [], [failed]);

        Assert.Equal((join, remove), (plan.Join, plan.Remove));
    }

    [Theory]
    [InlineData("abc", "bc", "a1 b2 c3", null, null)]
    [InlineData("abc", "bc", "a1 b2 c3 d1", "d", null)]
    [InlineData("abcd", "bcd", "a1 b2 c3 d1", null, "a")]
    public void A_held_monitor_gives_way_only_to_a_spare(
        string members,
        string quorum,
        string nodes,
        string? join,
        string? remove
    )
    {
        var all = Nodes(nodes);
        all[0] = all[0] with { Report = all[0].Report! with { MonitorHold = "its clock" } };

        var plan = MonitorPlanner.Plan(Maps(members, quorum), all, [], ["a"]);

        Assert.Equal((join, remove), (plan.Join, plan.Remove));
    }

    [Theory]
    [InlineData("abc", "abc", "c", false, null)]
    [InlineData("abc", "abc", "c", true, "c")]
    [InlineData("abc", "ac", "c", true, null)]
    [InlineData("bc", "bc", "c", true, null)]
    [InlineData("abc", "abc", "predecessor", true, null)]
    public void A_removal_leaves_two_working_monitors_at_worst(
        string members,
        string quorum,
        string machine,
        bool force,
        string? remove
    )
    {
        var plan = MonitorPlanner.Plan(
            Maps(members, quorum),
            Nodes("b2 c3"),
            [new("c", machine) { Force = force }],
            []
        );

        Assert.Equal(remove, plan.Remove);
    }

    [Theory]
    [InlineData("a1", "", "abc")]
    [InlineData("a1", "b", "abc")]
    [InlineData("a1", "bc", "a")]
    [InlineData("a1 b2", "bc", "abc")]
    [InlineData("d1", "bc", "abc")]
    public void A_minority_goes_on_alone_only_when_the_rest_is_declared_lost(string nodes, string lost, string kept)
    {
        var removals = lost.Select(name => new StorageRemoval($"{name}", "") { Force = true }).ToList();

        var monitors = MonitorPlanner.WithoutQuorum(Maps("abc", "").Monitors, Nodes(nodes), removals);

        Assert.Equal(kept, string.Concat(monitors.Select(m => m.Name)));
    }

    [Theory]
    [InlineData("a1 b2 c3", DataPlacement.ZoneRule)]
    [InlineData("a1 b2 c2", DataPlacement.HostRule)]
    [InlineData("a1 b2 c", DataPlacement.HostRule)]
    [InlineData("a1 a1 b2", null)]
    public void Copies_spread_over_zones_where_there_are_three(string osds, string? rule) =>
        Assert.Equal(rule, DataPlacement.RuleFor(Osds(osds)));

    [Theory]
    [InlineData("ab", "c")]
    [InlineData("abc", "c")]
    [InlineData("ac", null)]
    public void A_monitor_with_a_new_address_rejoins_unless_the_quorum_needs_it(string quorum, string? remove)
    {
        var nodes = Nodes("a1 b2 c3");
        nodes[2] = nodes[2] with { Report = nodes[2].Report! with { Address = "::f" } };

        Assert.Equal(remove, MonitorPlanner.Plan(Maps("abc", quorum), nodes, [], []).Remove);
    }

    [Theory]
    [InlineData("abc", "abc", "a", true)]
    [InlineData("abc", "abc", "c", false)]
    [InlineData("abc", "ab", "a", false)]
    [InlineData("abcd", "abcd", "a", false)]
    public void A_monitor_stays_if_the_quorum_would_depend_on_a_cordoned_node(
        string members,
        string quorum,
        string cordoned,
        bool stays
    )
    {
        var nodes = Nodes("a1 b2 c3 d4").Select(n => n with { IsCordoned = n.Name == cordoned }).ToList();

        Assert.Equal(stays, MonitorPlanner.WhyKeep("c", Maps(members, quorum), nodes) is not null);
    }

    [Fact]
    public void An_empty_monitor_starts_only_beside_a_quorum_that_does_not_count_on_it()
    {
        var intact = Nodes("c3")[0];
        var wiped = intact with { Report = intact.Report! with { Daemons = [] } };

        Assert.True(MonitorPlanner.MayRecreate(wiped, Maps("abc", "ab")));
        Assert.False(MonitorPlanner.MayRecreate(wiped, Maps("abc", "abc")));
        Assert.False(MonitorPlanner.MayRecreate(intact, Maps("abc", "ab")));
    }

    [Fact]
    public void A_worker_takes_a_servers_monitor_only_if_it_was_given_a_disk()
    {
        var nodes = Nodes("a1 b1 c1 d2").Select(n => n with { IsServer = n.Name != "d" }).ToList();

        Assert.Null(MonitorPlanner.Plan(Maps("abc", "abc"), nodes, [], []).Join);
        Assert.Equal("d", MonitorPlanner.Plan(Maps("abc", "abc") with { Osds = Osds("d2") }, nodes, [], []).Join);
    }

    [Fact]
    public void A_lost_machine_takes_its_own_osds_along_and_not_its_successors()
    {
        var osds = Osds("a1 a1 b2").Select(osd => osd with { IsUp = false }).ToArray();
        var node = Nodes("a1")[0];
        node = node with { Report = node.Report! with { Disks = [new(osds[1].Uuid, "/new", DiskState.Ready)] } };

        Assert.Equal([osds[0]], OsdRemover.TargetsOf(new("a", ""), Maps("", "") with { Osds = osds }, node));
        Assert.True(OsdRemover.IsAbandoned(osds[0], node));
        Assert.False(OsdRemover.IsAbandoned(osds[1], node));
        Assert.False(OsdRemover.IsAbandoned(osds[0], node with { IsReady = false }));
        Assert.False(OsdRemover.IsAbandoned(osds[0], node with { Report = null }));
    }

    [Theory]
    [InlineData("active+undersized+degraded", "a1 b2", true)]
    [InlineData("active+clean", "a1 a1", false)]
    [InlineData("active+recovery_wait+degraded", "a1 b2", false)]
    [InlineData("stale+active+clean", "a1 b2", false)]
    public void Only_complete_copies_on_two_machines_count(string state, string osds, bool expected) =>
        Assert.Equal(
            expected,
            new PlacementGroup(state.Split('+'), [0, 1, 2]).IsServedBy(Osds(osds), StorageLayout.Default)
        );

    [Fact]
    public void Large_machines_do_not_make_up_for_a_small_third_one()
    {
        Assert.False(StorageLayout.Default.Fits(100, DiskHost.Of(Osds("a b c")), SizeOf));
        Assert.True(StorageLayout.Default.Fits(100, DiskHost.Of(Osds("a b c d")), SizeOf));

        static long[] SizeOf(string host) => [host is "a" or "b" ? 1000 : 100];
    }

    [Theory]
    [InlineData(1000, 1, null)]
    [InlineData(0, 1, false)]
    [InlineData(0, 0, true)]
    [InlineData(10, 1, true)]
    public void A_removal_waits_for_the_size_of_a_new_disk(int newSize, int reweight, bool? isBlocked)
    {
        var osds = Osds("a b c a");
        JsonElement[] usage = [Usage(0, 1000, 1), Usage(1, 1000, 1), Usage(2, 1000, 1), Usage(3, newSize, reweight)];

        Assert.Equal(
            isBlocked,
            OsdRemover.CheckRoom(new("a", ""), usage, osds, osds.Skip(1), StorageLayout.Default)?.IsBlocked
        );

        static JsonElement Usage(int id, int size, int reweight) =>
            JsonElement.Parse($$"""{"id":{{id}},"kb":{{size}},"kb_used_data":{{size / 10}},"reweight":{{reweight}}}""");
    }

    private static CephMaps Maps(string members, string quorum) =>
        new(1, [.. members.Select(m => new CephMonitor($"{m}", $"::{m}"))], [.. quorum.Select(m => $"{m}")], []);

    // "a1" is node a in zone 1.
    private static StorageNode[] Nodes(string nodes) =>
        [
            .. nodes
                .Split(' ')
                .Select(n => new StorageNode(
                    n[..1],
                    n[1..],
                    true,
                    new(n[..1], "", $"::{n[0]}", [], [], [new("mon", n[..1])])
                )),
        ];

    private static OsdEntry[] Osds(string osds) =>
        [
            .. osds.Split(' ')
                .Select((osd, id) => new OsdEntry(id, Guid.NewGuid(), osd[..1], $"zone_{osd[1..]}", true, 1)),
        ];
}
