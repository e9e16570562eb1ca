using Microsoft.Extensions.Time.Testing;
using Trireme.Api;
using Trireme.Controllers.Outages;

namespace Trireme.Controllers.Tests.Outages;

public sealed class OutageTrackerTests
{
    private static readonly Symptom s_web = Down("web");
    private static readonly Symptom s_node = new(
        Subject.OfNode("n1"),
        new(Cause.NodeLost, "lost", "n1"),
        OutageKind.NodeLost
    )
    {
        Dependents = [s_web.Subject],
    };

    private readonly FakeTimeProvider _time = new();
    private readonly HashSet<string> _cordoned = [];
    private readonly List<string> _started = [];
    private OutageTracker _tracker;
    private Outage[] _open = [];

    public OutageTrackerTests() => _tracker = new(_time, []);

    // Each character is ten seconds: x without a ready replica.
    [Theory]
    [InlineData("xxxxxxxxxxx....", 0)]
    [InlineData("xxxxxxxxxxxxx", 1)]
    [InlineData("x.....x.....x", 1)]
    [InlineData("x..xx..xxxx..xxxxxxxx......xxxxxxxxxxxxxxxx", 1)]
    [InlineData("x.............x.............x", 0)]
    public void A_lasting_or_recurring_symptom_is_one_outage(string timeline, int expected)
    {
        foreach (var state in timeline)
        {
            Pass(10, state == 'x' ? [s_web] : []);
        }

        Assert.Equal(expected, _started.Count);
        Pass(120);
        Assert.Empty(_open);
        Assert.True(_tracker.IsIdle);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Repeated_rollouts_and_drains_are_not_flapping(bool isDrain)
    {
        _cordoned.UnionWith(isDrain ? ["n1"] : []);
        for (var round = 0; round < 10; round++)
        {
            Pass(30, s_web with { Generation = isDrain ? 1 : round });
            Pass(30);
        }

        Assert.Empty(_started);
    }

    [Theory]
    [InlineData(true, 10, 0)]
    [InlineData(true, 70, 1)]
    [InlineData(false, 10, 1)]
    public void Storage_that_pauses_at_each_planned_reboot_is_not_flapping(bool isPlanned, int seconds, int expected)
    {
        _cordoned.UnionWith(isPlanned ? ["n1"] : []);
        for (var reboot = 0; reboot < 5; reboot++)
        {
            Pass(seconds, new Symptom(Subject.Storage, new("", "unknown"), OutageKind.StorageUnavailable));
            Pass(20);
        }

        Assert.Equal(expected, _started.Count);
    }

    [Fact]
    public void An_application_gets_time_to_recover_after_its_node()
    {
        Pass(10, s_node);
        Pass(300, s_node with { Dependents = [] }, s_web with { Cause = new(Cause.Unschedulable, "no room") });
        Pass(60, s_web);
        Assert.Equal(["Node n1"], _started);
        Pass(60, s_web);
        Assert.Equal(["Node n1", "Deployment shop/web"], _started);
    }

    [Fact]
    public void Failed_storage_covers_its_applications_but_not_an_earlier_outage()
    {
        var db = Down("db");
        var storage = new Symptom(Subject.Storage, new("", "blocked"), OutageKind.StorageUnavailable)
        {
            Dependents = [s_web.Subject, db.Subject],
        };
        Pass(130, s_web);
        Pass(300, s_web, db, storage);
        Assert.Equal(["Replicated storage", "Deployment shop/web"], _open.Select(outage => outage.Subject));
        Assert.Equal(["Deployment shop/db"], _open[0].Failing);
    }

    [Fact]
    public void A_storm_is_bounded_and_does_not_hide_a_later_outage()
    {
        var storm = Enumerable.Range(0, 100).Select(number => Down($"app-{number}")).ToArray();
        Pass(900, storm);
        Assert.Equal(11, _started.Count);
        Assert.Contains("and 80 more", _open[^1].Description, StringComparison.Ordinal);
        Pass(130, [.. storm, s_web]);
        Assert.Equal(["Deployment shop/web"], _started.Skip(11));
    }

    [Fact]
    public void A_storm_in_one_namespace_leaves_places_for_others_and_for_nodes()
    {
        var storm = Enumerable.Range(0, 100).Select(number => Down($"app-{number}")).ToArray();
        var others = Enumerable
            .Range(10, 30)
            .Select(number => new Subject("Deployment", $"team-{number}", "web"))
            .Select(subject => new Symptom(subject, s_web.Cause, s_web.Kind))
            .ToArray();
        Pass(130, storm);

        Pass(130, [.. storm, others[0], s_node]);
        Assert.Equal(["Node n1", "Deployment team-10/web"], _started.Skip(11));

        Pass(130, [.. storm, .. others, s_node]);
        Assert.Equal(18, _started.Count);
    }

    [Fact]
    public void A_storm_in_many_namespaces_leaves_places_for_nodes()
    {
        var storm = Enumerable
            .Range(0, 30)
            .Select(number => new Symptom(new("Deployment", $"team-{number}", "web"), s_web.Cause, s_web.Kind))
            .ToArray();
        var nodes = Enumerable
            .Range(1, 5)
            .Select(number => $"n{number}")
            .Select(name => new Symptom(Subject.OfNode(name), new(Cause.NodeLost, "lost", name), s_node.Kind));
        Pass(130, storm);
        _started.Clear();

        Pass(70, [.. storm, .. nodes]);

        Assert.Equal(["Node n1", "Node n2", "Node n3"], _started);
    }

    [Fact]
    public void A_new_leader_continues_outages_and_their_delays()
    {
        var web = s_web with { Since = _time.GetUtcNow() };
        Pass(100, s_node, web);
        _tracker = new(_time, _open);
        Pass(40, s_node, web);
        Assert.Equal(["Node n1", "Deployment shop/web"], _started);
    }

    [Fact]
    public void A_stalled_observer_does_not_count_the_gap()
    {
        Pass(10, s_web);
        _time.Advance(TimeSpan.FromHours(1));
        Pass(10, s_web);
        Assert.Empty(_started);
    }

    private static Symptom Down(string name) =>
        new(new("Deployment", "shop", name), new(Cause.NotReady, "not ready"), OutageKind.WorkloadUnavailable);

    private void Pass(int seconds, params Symptom[] symptoms)
    {
        for (var passed = 0; passed < seconds; passed += 10)
        {
            var before = _open;
            _open = _tracker.Update(symptoms, _cordoned);
            _started.AddRange(_open.Select(outage => outage.Subject).Except(before.Select(outage => outage.Subject)));
            _time.Advance(TimeSpan.FromSeconds(10));
        }
    }
}
