using Trireme.Chaos.Evidence;
using Trireme.Chaos.Faults.Situations;
using Trireme.Chaos.Matrix;
using Trireme.Lab;

namespace Trireme.Chaos.Tests.Matrix;

/// <summary>The real cells, judged second by second on planted histories.</summary>
public sealed class CellJudgeTests
{
    private const string Machine = "server-1";
    private const string DiskAlert = "server-1 has a DiskProblem";

    private static readonly Dictionary<string, Cell> s_cells = Cells().ToDictionary(cell => cell.Name);

    [Theory]
    [InlineData("disk-failing", ShopClients.Database, 60)]
    [InlineData("runtime-hung", ShopClients.Database, 90)]
    [InlineData("link-hung", ShopClients.Database, 20)]
    [InlineData("link-between-others", ShopClients.Database, 20)]
    [InlineData("mds-machine-dies", ShopClients.Files, 30)]
    [InlineData("link-forward-drop", ShopClients.Service, 10)]
    [InlineData("link-large-packets", ShopClients.Service, 10)]
    [InlineData("replica-failing", ShopClients.Ingress, 10)]
    [InlineData("replica-hung", ShopClients.Ingress, 10)]
    public void A_notification_does_not_excuse_a_missed_limit(string cell, string client, int limit)
    {
        var alert = Alert(5, $"{Machine} shop {s_cells[cell].Causes[0]}");

        var inTime = Judge(cell, client, at => at < limit - 1, alert).Result;

        Assert.Equal(CellVerdict.Recovered, inTime.Verdict);
        Assert.Equal(limit - 1, inTime.RecoveredSeconds);
        string[] late = [$"not served within {limit} s: {client}"];
        Assert.Equal(late, Judge(cell, client, at => at < limit + 1, alert).Result.Failures);
        Assert.Equal(late, Judge(cell, client, _ => true, alert).Result.Failures);
    }

    [Theory]
    [InlineData(170, Signal.Alert, DiskAlert, CellVerdict.Reported)]
    [InlineData(181, Signal.Alert, DiskAlert, CellVerdict.Failed)]
    [InlineData(-1, Signal.Alert, DiskAlert, CellVerdict.Failed)]
    [InlineData(20, "condition", DiskAlert, CellVerdict.Failed)]
    [InlineData(20, Signal.Alert, "server-10 has a DiskProblem", CellVerdict.Failed)]
    [InlineData(20, Signal.Alert, "the database on server-1 is not ready", CellVerdict.Failed)]
    public void An_outage_needs_a_timely_notification_of_its_cause(
        int at,
        string kind,
        string text,
        CellVerdict verdict
    ) =>
        Assert.Equal(
            verdict,
            Judge("disk-hung", ShopClients.Database, _ => true, new Signal(at, kind, "", text)).Result.Verdict
        );

    [Fact]
    public void The_pauses_of_a_flapping_fault_are_no_recovery() =>
        Assert.Equal(
            CellVerdict.Failed,
            Judge("disk-flapping", ShopClients.Database, at => at % 20 < 2).Result.Verdict
        );

    [Fact]
    public void An_outage_that_begins_late_is_found() =>
        Assert.Equal(CellVerdict.Failed, Judge("proxy-hung", ShopClients.Dns, at => at > 29.8).Result.Verdict);

    [Theory]
    [InlineData(4, CellVerdict.Failed)]
    [InlineData(12, CellVerdict.Recovered)]
    public void Under_two_percent_may_fail(int secondsBetween, CellVerdict verdict) =>
        Assert.Equal(
            verdict,
            Judge("replica-failing", ShopClients.Ingress, at => at % secondsBetween == 2).Result.Verdict
        );

    [Fact]
    public void A_blocked_path_must_be_named_even_if_it_is_avoided()
    {
        var condition = new Signal(7, "condition", "", "server-1: NetworkProblem (ForwardingBlocked)");

        Assert.Equal(CellVerdict.Failed, Judge("link-forward-drop", ShopClients.Service, at => at < 3).Result.Verdict);
        Assert.Empty(Judge("link-forward-drop", ShopClients.Service, at => at < 3, condition).Result.Failures);
    }

    [Fact]
    public void A_stalled_client_proves_no_recovery()
    {
        IReadOnlyList<Sample> few = [new(1, 1, true), new(170, 170, true)];
        var samples = ShopClients.Usual.ToDictionary(client => client, _ => few);

        Assert.Equal(CellVerdict.Failed, CellJudge.Decide(s_cells["osd-hung"], Machine, samples, [], 180)?.Verdict);
    }

    [Fact]
    public void A_cell_ends_early_but_waits_for_pods_that_move_after_the_notification()
    {
        var harmless = Judge("osd-slow", ShopClients.Database, _ => false);
        var moved = Judge("disk-hung", ShopClients.Database, at => at < 70, Alert(40, DiskAlert));
        var slow = Judge("disk-slow", ShopClients.Database, _ => true, Alert(40, DiskAlert));

        Assert.Equal((34, 89, 40), (harmless.Ended, moved.Ended, slow.Ended));
        var report = new MatrixReport([harmless.Result, moved.Result, slow.Result], [], 1);
        Assert.Contains("| disk | recovered, 70 s | reported, 40 s | - | - |", report.ToMarkdown());
        Assert.Contains("\"verdict\": \"Reported\"", report.ToJson());
        Assert.True(report.Passed);
        Assert.False((report with { NotRun = ["dns-hung"] }).Passed);
        Assert.False((report with { Cells = [moved.Result.Fail("a taint is left")] }).Passed);
    }

    private static Signal Alert(double seconds, string text) => new(seconds, Signal.Alert, "", text);

    private static (CellResult Result, int Ended) Judge(
        string name,
        string hurt,
        Func<double, bool> fails,
        params Signal[] signals
    )
    {
        var cell = s_cells[name];
        var times = Enumerable.Range(0, 180 * 8).Select(i => i / 8.0).ToList();
        var samples = cell.Clients.ToDictionary(
            client => client,
            IReadOnlyList<Sample> (client) => times.ConvertAll(at => new Sample(at, at, client != hurt || !fails(at)))
        );
        for (var now = 0; ; now++)
        {
            Assert.InRange(now, 0, 180);
            if (CellJudge.Decide(cell, Machine, samples, [.. signals.Where(s => s.Seconds <= now)], now) is { } result)
            {
                return (result, now);
            }
        }
    }

    private static IEnumerable<Cell> Cells()
    {
        var plan = new LabPlan("unbuilt", 3, Workers: 0, Zones: 3, Egress: false, Simulated: false, false);
        var lab = new LabHost(new LabStore("/nonexistent", TimeProvider.System), plan.Lay(1), "/bin/true");
        var context = new SituationContext(lab, null!, "run", TimeProvider.System);
        return new CellTable(context, new Shop(context)).Cells();
    }
}
