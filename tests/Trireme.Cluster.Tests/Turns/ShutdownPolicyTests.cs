using Trireme.Api.Pods;
using Trireme.Cluster.Disruptions;
using Trireme.Cluster.Members;
using Trireme.Cluster.Shutdowns;

namespace Trireme.Cluster.Tests.Turns;

/// <summary>A shutdown with a timeout of 100 s, which leaves 60 s for pods, and a start timeout of 600 s.</summary>
public sealed class ShutdownPolicyTests
{
    private static readonly ShutdownOrder s_order = new(
        "first",
        default,
        100,
        600,
        [
            new("a", "boot-a", IsNode: true, WasUp: true),
            new("b", "boot-b", IsNode: true, WasUp: true),
            new("dead", "boot-dead", IsNode: true, WasUp: false),
            new("witness", "boot-witness", IsNode: false, WasUp: true),
        ]
    );

    [Theory]
    [InlineData(ShutdownStage.StoppingPods, "boot-a", 65, "a", 0, "StoppingPods")]
    [InlineData(ShutdownStage.StoppingPods, "boot-a", 1, "a b", 0, "PoweringOff")]
    [InlineData(ShutdownStage.StoppingPods, "boot-a", 66, "a", 0, "PoweringOff b")]
    [InlineData(ShutdownStage.StoppingPods, "new", 99, "a b", 0, "StoppingPods")]
    [InlineData(ShutdownStage.StoppingPods, "new", 100, "", 0, "Starting")]
    [InlineData(ShutdownStage.PoweringOff, "boot-a", 599, "a b", 0, "PoweringOff")]
    [InlineData(ShutdownStage.PoweringOff, "boot-a", 600, "a b", 0, "Starting")]
    [InlineData(ShutdownStage.PoweringOff, "new", 24, "a b", 0, "PoweringOff")]
    [InlineData(ShutdownStage.PoweringOff, "new", 25, "a b", 0, "Starting")]
    [InlineData(ShutdownStage.Starting, "new", 599, "", 89, "Starting")]
    [InlineData(ShutdownStage.Starting, "new", 100, "", 90, "")]
    [InlineData(ShutdownStage.Starting, "new", 600, "", 0, "")]
    public void Each_stage_ends_with_its_evidence_or_its_deadline(
        ShutdownStage stage,
        string boot,
        int inStage,
        string stopped,
        int allUpFor,
        string expected
    )
    {
        var facts = new ShutdownFacts(
            boot,
            TimeSpan.FromSeconds(inStage),
            stopped.Split(' ').ToHashSet(),
            TimeSpan.FromSeconds(allUpFor)
        );

        var next = ShutdownOrder.Parse(ShutdownPolicy.Next(s_order with { Stage = stage }, facts)?.ToJson());

        Assert.Equal(expected, $"{next?.Stage} {string.Join(' ', next?.Late ?? [])}".Trim());
    }

    [Theory]
    [InlineData(ShutdownStage.PoweringOff, true, 0, true)]
    [InlineData(ShutdownStage.PoweringOff, false, 71, false)]
    [InlineData(ShutdownStage.StoppingPods, true, 71, false)]
    [InlineData(ShutdownStage.StoppingPods, true, 72, true)]
    public void A_machine_that_is_cut_off_keeps_the_deadline_alone(
        ShutdownStage stage,
        bool sawPodsStopping,
        int seconds,
        bool isTime
    ) =>
        Assert.Equal(
            isTime,
            ShutdownPolicy.IsTimeToPowerOff(
                s_order with
                {
                    Stage = stage,
                },
                sawPodsStopping,
                TimeSpan.FromSeconds(seconds)
            )
        );

    [Theory]
    [InlineData("first clients", null, false, "")]
    [InlineData("first", "first clients", true, "")]
    [InlineData("first shop/db-0", "first", false, "shop/db-0")]
    public void The_reports_of_all_nodes_let_databases_stop_and_name_killed_pods(
        string a,
        string? b,
        bool haveClientsStopped,
        string killed
    )
    {
        var reports = new Dictionary<string, string?> { ["a"] = a, ["b"] = b }
            .Where(node => node.Value is not null)
            .ToDictionary(node => node.Key, node => PodStopReport.Parse(node.Value));
        var stopped = reports.Keys.Where(node => reports[node].IsComplete).ToHashSet();

        var next = ShutdownPolicy.Next(s_order, new("boot-a", default, stopped, default) { Reports = reports })!;

        Assert.Equal((haveClientsStopped, killed), (next.HaveClientsStopped, string.Join(' ', next.Killed ?? [])));
        Assert.Equal(b is null, next == s_order);
    }

    [Fact]
    public void No_machine_stops_after_it_or_the_cluster_has_started_again()
    {
        Assert.True(s_order.Stops("boot-a"));
        Assert.False(s_order.Stops("new"));
        Assert.False((s_order with { Stage = ShutdownStage.Starting }).Stops("boot-a"));
    }

    [Fact]
    public void A_running_shutdown_is_joined_and_a_start_is_interrupted_without_losing_an_operators_pause()
    {
        var second = s_order with { Id = "second" };
        var running = ShutdownAdmin.Begin(new("disk swap", default), s_order);
        var starting = running with { Shutdown = running.Shutdown! with { Stage = ShutdownStage.Starting } };

        Assert.False(ShutdownAdmin.Begin(null, s_order).Shutdown!.KeepsPause);
        Assert.Equal("first", ShutdownAdmin.Begin(running, second).Shutdown!.Id);
        Assert.True(
            ShutdownAdmin.Begin(starting, second)
                is { Reason: "disk swap", Shutdown: { Id: "second", KeepsPause: true } }
        );
    }

    [Fact]
    public void A_second_outage_still_awaits_the_machines_that_the_first_turned_off()
    {
        var second = new ShutdownOrder(
            "second",
            s_order.Since.AddDays(400),
            100,
            600,
            [new("a", "new", true, true), new("b", "boot-b", true, false), s_order.Machines[2]]
        );

        var order = ShutdownAdmin.Begin(ShutdownAdmin.Begin(null, s_order), second).Shutdown!;

        Assert.Equal(
            [second.Since, s_order.Since, null],
            order.Machines.Select(machine => order.OffSince(machine.Name))
        );
    }

    [Fact]
    public void Resuming_cancels_a_shutdown_and_pausing_does_not()
    {
        var running = ShutdownAdmin.Begin(null, s_order);

        Assert.Null(Automation.Replace(running, null));
        Assert.True(Automation.Replace(running, new("late worker", default)) is { Shutdown.KeepsPause: true });
    }

    [Theory]
    [InlineData(true, false, false, 2)]
    [InlineData(true, true, false, 0)]
    [InlineData(false, true, false, 0)]
    [InlineData(false, true, true, 2)]
    public void An_operators_noout_flag_is_left_alone(bool isWanted, bool isSet, bool isOurs, int commands) =>
        Assert.Equal(commands, new RebuildHold(isSet, isOurs).CommandsFor(isWanted).Length);
}
