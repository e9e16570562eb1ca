using Microsoft.Extensions.Time.Testing;
using Trireme.Api;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Notifications;
using Trireme.Cluster.Pki;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.Tests.Diagnostics;
using Trireme.Cluster.Turns;

namespace Trireme.Cluster.Tests.Notifications;

public sealed class AlertRulesTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly AlertRules _rules;
    private readonly AlertTracker _tracker;
    private ClusterFacts _facts;
    private SnapshotFailure? _failure;

    public AlertRulesTests()
    {
        (_rules, _tracker) = (new(_time), new(_time));
        _facts = new ClusterFacts { IsCurrent = true, Snapshot = Snapshot() };
    }

    // Each step is the members (+ up, - down) and for how many minutes.
    [Theory]
    [InlineData(":1 +:90 ++:50", null, "")]
    [InlineData("+:1 ++:61", null, AlertRules.NoFaultTolerance)]
    [InlineData("+++:1 -++:1", null, "")]
    [InlineData("+++:1 -++:3", null, AlertRules.NoFaultTolerance)]
    [InlineData("+++:1 ++:3", null, AlertRules.NoFaultTolerance)]
    [InlineData("-++:3 +++:0 -++:0", null, AlertRules.NoFaultTolerance)]
    [InlineData("-++:3 +++:1", null, "")]
    [InlineData("-++++:10", null, "")]
    [InlineData("+++:1 --+:1", "m0", AlertRules.QuorumLost)]
    [InlineData("+++:1 :1", null, AlertRules.QuorumLost)]
    [InlineData("-++:14", "m0", "")]
    [InlineData("-++:18", "m0", AlertRules.NoFaultTolerance)]
    [InlineData("-++:3", "m1", AlertRules.NoFaultTolerance)]
    [InlineData("++:1 -+:5", "m0", "")]
    public void Lost_servers_are_reported_unless_brief_planned_or_in_setup(string steps, string? planned, string firing)
    {
        _facts = _facts with { InMaintenance = planned };
        foreach (var step in steps.Split(' ').Select(step => step.Split(':')))
        {
            Pass(int.Parse(step[1], System.Globalization.CultureInfo.InvariantCulture), step[0]);
        }

        Assert.Equal(firing, string.Join(' ', _tracker.Firing.Select(alert => alert.Name)));
    }

    [Fact]
    public void A_rollout_of_any_kind_that_makes_no_progress_is_reported_until_it_moves()
    {
        var waiting = new Turn("worker-1") { Phase = TurnPhase.Acting, Message = "its node is not ready" };
        var rotation = new Rollout
        {
            Id = "ca-1",
            Kind = Rollout.CaRotation,
            Cause = "test",
            State = RolloutState.Running,
            Turns = [waiting],
        };
        _facts = _facts with { Running = rotation };

        Assert.Empty(Pass(29));
        Assert.Equal([AlertRules.MaintenanceStalled], Pass(2));
        _facts = _facts with { Running = rotation with { Id = "ca-2" } };
        Assert.Empty(Pass(1));
    }

    [Fact]
    public void A_floating_ip_that_no_server_can_move_is_an_alert()
    {
        _facts = _facts with { FloatingProblem = "virtualIPProgram failed on m0: 401" };
        Assert.Empty(Pass(0));
        Assert.Equal([AlertRules.VirtualIPStuck], Pass(5));
        _facts = _facts with { FloatingProblem = null };
        Assert.Empty(Pass(1));
    }

    [Fact]
    public void Snapshot_alerts_last_until_the_next_good_snapshot()
    {
        Assert.Empty(Pass(370));
        _failure = new("m0", _time.GetUtcNow(), "disk full");
        Assert.Equal([AlertRules.SnapshotFailed], Pass(0));
        Assert.Equal([AlertRules.SnapshotFailed, AlertRules.SnapshotOverdue], Pass(30));
        _facts = _facts with { Snapshot = Snapshot() with { Warning = "the bucket is gone" } };
        Assert.Equal([AlertRules.SnapshotFailed], Pass(1));
        _facts = _facts with { Snapshot = Snapshot() };
        Assert.Empty(Pass(1));
    }

    [Fact]
    public void Certificates_and_rollouts_are_one_alert_each_and_an_API_outage_resolves_none()
    {
        var healthy = _facts;
        var ending = new CertificateFacts(_time.GetUtcNow().AddDays(29), _time.GetUtcNow().AddDays(300));
        _facts = healthy with
        {
            Certificates = Enumerable.Range(0, 50).ToDictionary(number => $"m{number}", _ => ending),
            RebootProblem = "m1 did not return",
            SettingsProblem = "m1 is not healthy",
        };
        string[] expected =
        [
            AlertRules.RebootStopped,
            AlertRules.SettingsRolloutStopped,
            AlertRules.CertificateExpiring,
            AlertRules.CaExpiring,
        ];
        Assert.Equal(expected, Pass(4));
        _facts = new ClusterFacts();
        Assert.Equal(expected, Pass(60));
        _facts = healthy;
        Assert.Empty(Pass(1));
    }

    [Fact]
    public void Outages_end_one_by_one_and_only_with_a_current_report()
    {
        _facts = _facts with { Outages = [Lost("w1"), Lost("w2")] };
        Assert.Equal(2, Pass(0).Length);
        _facts = _facts with { Outages = null, ObserverProblem = "no leader" };
        Assert.Equal(["TriremeNodeLost", "TriremeNodeLost", AlertRules.ControllersStalled], Pass(2));
        _facts = _facts with { Outages = [Lost("w2")], ObserverProblem = null };
        Pass(1);
        Assert.Equal("Node w2", Assert.Single(_tracker.Firing).Subject);
    }

    [Fact]
    public void A_lost_server_is_one_alert_that_names_its_applications()
    {
        Pass(1);
        _facts = _facts with { Outages = [Lost("m0")] };
        Assert.Equal([AlertRules.NoFaultTolerance], Pass(5, "-++"));
        Assert.EndsWith("shop/db is down.", _tracker.Firing[0].Description, StringComparison.Ordinal);
        Assert.Empty(Pass(1));
        Assert.Equal(["TriremeNodeLost"], Pass(1));
    }

    [Fact]
    public void A_flapping_etcd_member_does_not_hide_its_node()
    {
        _facts = _facts with { Outages = [Lost("m0") with { Alert = "TriremeNodeUnhealthy" }] };
        Assert.Empty(Pass(1, "-++"));
        Pass(0);
        Assert.Equal(["TriremeNodeUnhealthy"], Pass(1, "-++"));
    }

    [Fact]
    public void A_lost_quorum_explains_stalled_controllers()
    {
        _facts = new ClusterFacts { ObserverProblem = "the API does not answer" };
        Assert.Equal([AlertRules.QuorumLost], Pass(5, "--+"));
    }

    private Outage Lost(string node) =>
        new("TriremeNodeLost", $"Node {node}", "shop/db is down.", _time.GetUtcNow(), ["shop/db"]);

    private SnapshotRecord Snapshot() =>
        new()
        {
            Name = "s",
            Taken = _time.GetUtcNow(),
            Machine = "m0",
            Place = "/",
            DatabaseBytes = 1,
        };

    private string[] Pass(int minutes, string states = "+++")
    {
        var members = states
            .Select(
                (state, i) =>
                    new EtcdMember((ulong)i, $"m{i}", [], false, state == '+')
                    {
                        Status = state == '+' ? new(false, "", 0, 0) : null,
                    }
            )
            .ToList();
        for (var round = 0; round <= minutes * 6; round++)
        {
            _tracker.Update(_rules.Observe(ServedMachine.Server, new(members, 3, _failure), _facts));
            _time.Advance(Notifier.Interval);
        }

        return [.. _tracker.Firing.Select(alert => alert.Name)];
    }
}
