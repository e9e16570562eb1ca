using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Members;

namespace Trireme.Volumes.Tests.Members;

public sealed class OsdPolicyTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly OsdPolicy _policy;
    private readonly OsdEntry[] _osds =
    [
        .. Enumerable.Range(0, 3).Select(i => new OsdEntry(i, Guid.NewGuid(), $"n{i}", null, true, 1) { UpFrom = 1 }),
    ];
    private readonly StorageNode[] _nodes = [.. Enumerable.Range(0, 3).Select(i => Node(i, "boot"))];

    public OsdPolicyTests() => _policy = new(_time);

    [Theory]
    [InlineData(20, 20, 3000, 4, "", "osd.2 OsdHung")]
    [InlineData(20, 20, 3000, 2, "", "")]
    [InlineData(20, 20, 800, 9, "", "osd.2 Slow")]
    [InlineData(20, 20, 800, 4, "", "")]
    [InlineData(20, 20, 800, 99, "PG_DEGRADED", "")]
    [InlineData(1, 1, 100, 99, "", "")] // a hard disk among SSDs
    [InlineData(900, 2000, 3000, 99, "SLOW_OPS", "")] // all are saturated
    [InlineData(20, 3000, 3000, 99, "SLOW_OPS", "")]
    public void Only_a_lasting_outlier_is_faulty(
        int first,
        int second,
        int third,
        int rounds,
        string check,
        string expected
    )
    {
        int[] times = [first, second, third];
        var view = View(check) with
        {
            WriteTimes = times.Index().ToDictionary(t => t.Index, t => TimeSpan.FromMilliseconds(t.Item)),
        };

        Assert.Equal(expected, Observe(view, rounds));
    }

    [Theory]
    [InlineData(new[] { 600, 400, 100 }, "osd.2 Slow")]
    [InlineData(new[] { 2000, 20, 20, 20, 20, 20, 20 }, "")]
    public void A_disk_is_slow_by_its_average_and_not_by_a_rare_stall(int[] cycle, string expected)
    {
        List<TimeSpan> recent = [];
        var faults = "";
        for (var round = 0; round < 24 && faults.Length == 0; round++)
        {
            var smoothed = OsdWriteTimer.Smooth(recent, TimeSpan.FromMilliseconds(cycle[round % cycle.Length]));
            faults = Observe(ViewWithSlowDisk(2, (int)smoothed.TotalMilliseconds), rounds: 1);
        }

        Assert.Equal(expected, faults);
    }

    [Theory]
    [InlineData(1, 1, false, "osd.0 OsdFlapping")]
    [InlineData(1, 1, true, "")]
    [InlineData(1, 100, false, "")]
    [InlineData(3, 1, false, "")]
    public void Flapping_is_frequent_restarts_on_one_node(int nodes, int roundsApart, bool reboots, string expected)
    {
        for (var restart = 0; restart < 3; restart++)
        {
            Assert.Empty(Observe(View(), roundsApart));
            for (var i = 0; i < nodes; i++)
            {
                _osds[i] = _osds[i] with { UpFrom = _osds[i].UpFrom + 1 };
                _nodes[i] = Node(i, reboots ? $"{restart}" : "boot");
            }
        }

        Assert.Equal(expected, Observe(View(), 1));
    }

    [Theory]
    [InlineData(true, 30, "osd.1 OsdDown")]
    [InlineData(true, 10, "")]
    [InlineData(false, 30, "")]
    public void A_disk_that_stays_down_on_a_ready_node_is_reported(bool isReady, int rounds, string expected)
    {
        _osds[1] = _osds[1] with { IsUp = false };
        _nodes[1] = _nodes[1] with { IsReady = isReady };

        Assert.Equal(expected, Observe(View(), rounds));
    }

    [Fact]
    public void One_end_of_a_link_that_cannot_be_relayed_steps_aside_until_it_is_repaired()
    {
        _nodes[1] = _nodes[1] with { Unreachable = ["n2"] };
        _nodes[2] = _nodes[2] with { Unreachable = ["n1"] };
        Assert.Empty(Observe(View(), 9));
        Assert.Equal($"osd.2 {Api.NodeProblems.LinkBroken}", Observe(View("SLOW_OPS"), 4));

        var suspension = Suspend(OsdFault.LinkBroken);
        _time.Advance(TimeSpan.FromHours(1));
        Assert.False(_policy.MustReadmit(_osds[2], suspension, View()));
        _nodes[1] = Node(1, "boot");
        Assert.True(_policy.MustReadmit(_osds[2], suspension, View()));
    }

    [Theory]
    [InlineData(59, true, "", false)]
    [InlineData(60, true, "", true)]
    [InlineData(0, false, "", true)]
    [InlineData(0, true, "OBJECT_UNFOUND", true)]
    [InlineData(1, true, "PG_AVAILABILITY", false)]
    [InlineData(30, true, "PG_AVAILABILITY", true)]
    public void A_suspension_ends_in_time_or_in_need(int seconds, bool isOtherUp, string check, bool ends)
    {
        var suspension = Suspend(OsdFault.Slow);
        _osds[0] = _osds[0] with { IsUp = isOtherUp };
        _time.Advance(TimeSpan.FromSeconds(seconds));

        Assert.Equal(ends, _policy.MustReadmit(_osds[2], suspension, View(check)));
    }

    [Fact]
    public void A_disk_that_stays_down_after_its_link_is_repaired_is_reported_as_down()
    {
        var suspension = Suspend(OsdFault.LinkBroken);
        Assert.Equal("osd.2 LinkBroken", Observe(View(), 1));

        _osds[2] = _osds[2] with { IsKeptDown = false, Suspension = suspension with { HasEnded = true } };
        Assert.Equal("osd.2 OsdDown", Observe(View(), 30));
    }

    [Theory]
    [InlineData(0, "osd.0 OsdHung")]
    [InlineData(2, "osd.2 LinkBroken")]
    public void A_link_is_not_blamed_for_the_disk_of_a_third_node(int silent, string expected)
    {
        _nodes[1] = _nodes[1] with { Unreachable = ["n2"] };
        _nodes[2] = _nodes[2] with { Unreachable = ["n1"] };

        Assert.Equal(expected, Observe(ViewWithSlowDisk(silent, 3000), 9));
    }

    [Theory]
    [InlineData(2, 800, "")]
    [InlineData(2, 3000, "osd.2 OsdHung")]
    [InlineData(1, 800, "osd.1 Slow")]
    public void A_backfill_target_may_be_slow_but_not_hung(int slow, int milliseconds, string expected)
    {
        var moving = new PlacementGroup(["active", "remapped", "backfilling"], [0, 1, 3]) { Up = [0, 1, 2] };
        var view = ViewWithSlowDisk(slow, milliseconds) with { BackfillTargets = [.. moving.BackfillTargets] };

        Assert.Equal(expected, Observe(view, 20));
    }

    [Fact]
    public void Suspensions_grow_until_the_disk_has_behaved()
    {
        Assert.Equal(
            [1, 2, 4, 8, 16, 32, 32],
            Enumerable.Range(0, 7).Select(_ => Suspend(OsdFault.Slow).Minutes).ToList()
        );
        _time.Advance(TimeSpan.FromHours(1));
        Assert.Equal(1, Suspend(OsdFault.Slow).Minutes);
    }

    [Fact]
    public async Task A_real_osd_gets_a_test_write_only_under_suspicion()
    {
        var cluster = await TestCeph.GetAsync();
        using var ceph = new Ceph.CephClient(new(cluster.ConfigFile, "client.admin", cluster.AdminKeyring));
        var timer = new OsdWriteTimer(ceph, _time);
        var token = TestContext.Current.CancellationToken;

        Assert.Empty(await timer.MeasureAsync(View(), hasSuspect: false, token));
        Assert.Equal([0], (await timer.MeasureAsync(View("SLOW_OPS"), hasSuspect: false, token)).Keys);
    }

    private static StorageNode Node(int number, string token) =>
        new($"n{number}", null, true, new("", token, "", [], [], []));

    private OsdView View(params string[] checks) => new(_osds, _nodes, checks);

    private OsdView ViewWithSlowDisk(int id, int milliseconds) =>
        View("SLOW_OPS") with
        {
            WriteTimes = _osds.ToDictionary(o => o.Id, o => TimeSpan.FromMilliseconds(o.Id == id ? milliseconds : 20)),
        };

    private Suspension Suspend(OsdFault fault)
    {
        var suspension = Suspension.Begin(_osds[2], fault, _time.GetUtcNow());
        _osds[2] = _osds[2] with { IsUp = false, IsKeptDown = true, Suspension = suspension };
        return suspension;
    }

    private string Observe(OsdView view, int rounds)
    {
        var faults = "";
        for (var round = 0; round < rounds; round++)
        {
            _time.Advance(TimeSpan.FromSeconds(4));
            faults = string.Join(',', _policy.Observe(view).Select(f => $"{f.Osd.Name} {f.Fault}"));
        }

        return faults;
    }
}
