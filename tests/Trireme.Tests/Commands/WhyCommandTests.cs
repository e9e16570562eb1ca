using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Timeline;
using Trireme.Audit.Timeline;
using Trireme.Cluster;
using Trireme.Commands.Diagnostics;
using Trireme.Output;

namespace Trireme.Tests.Commands;

public sealed class WhyCommandTests
{
    private static readonly TimelineSubject s_db = new("StatefulSet", "shop", "db");
    private static readonly TimelineSubject[] s_workloads =
    [
        s_db,
        new("Deployment", "test", "db"),
        new("Secret", "shop", "db"),
    ];
    private static readonly TimelineRecord s_record = new(
        At(0),
        At(0),
        [
            new(At(10), "failure", new("Node", "", "a"), "DiskProblem", "one\ntwo")
            {
                Affects = ["StatefulSet shop/db"],
                Until = At(50),
            },
            new(At(11), "failure", new("Node", "", "b"), "NotReady", ""),
            new(At(12), "outage", s_db, "Unavailable", "node a failed") { Until = At(82) },
            new(At(90), "action", new("Node", "", "a"), "NodeRestored", ""),
            new(At(5000), "change", new("Node", "", "a"), "Rebooted", ""),
            new(At(5995), "outage", s_db, "Unavailable", "") { Ongoing = true, Approximate = true },
        ]
    );

    [Fact]
    public void A_workload_is_shown_with_the_node_that_it_ran_on()
    {
        using var text = new StringWriter();

        TimelineText.Write(text, TimelineReport.Of(s_record, null, At(6000), workload: s_db));

        Assert.Equal(
            """
            StatefulSet shop/db since 1970-01-01 00:00:00Z
              1970-01-01 00:00:10Z  failure  Node a: DiskProblem for 40 s: one two
              1970-01-01 00:00:12Z  outage   Unavailable for 1 min 10 s: node a failed
              1970-01-01 00:01:30Z  action   Node a: NodeRestored
              1970-01-01 01:39:55Z  outage   Unavailable for about 5 s so far

            StatefulSet shop/db was unavailable for about 1 min 15 s in 2 outages, and still is.

            """,
            text.ToString()
        );
    }

    [Fact]
    public void Downtime_is_cut_to_the_range_and_a_stopped_recorder_is_admitted()
    {
        var report = TimelineReport.Of(
            s_record,
            new Lease { Spec = new() { RenewTime = At(5900) } },
            At(6000),
            since: At(80)
        );

        Assert.Equal(7, report.Downtime.Single().Seconds);
        Assert.StartsWith("Nothing has been recorded since", report.Warnings.Single(), StringComparison.Ordinal);
    }

    [Fact]
    public void Later_noise_does_not_hide_an_outage_and_its_cause()
    {
        var noise = Enumerable
            .Range(2000, 100)
            .Select(second => new TimelineEntry(At(second), "change", s_db, "Scaled", ""));

        var report = TimelineReport
            .Of(s_record with { Entries = [.. s_record.Entries, .. noise] }, null, At(6000))
            .Shorten(10);

        Assert.Equal(["DiskProblem", "Unavailable"], report.Entries.Take(2).Select(entry => entry.Reason));
        Assert.Equal(96, report.Omitted);
    }

    [Theory]
    [InlineData("db", "shop")]
    [InlineData("shop/db", null)]
    [InlineData("sts/db", "shop")]
    [InlineData("StatefulSet.apps/db", null)]
    public void A_workload_has_several_names(string text, string? space) =>
        Assert.Equal(s_db, WorkloadName.Parse(text, space).Resolve(s_workloads));

    [Theory]
    [InlineData("db", null, typeof(PhaseException))]
    [InlineData("deploy/db", "shop", typeof(PhaseException))]
    [InlineData("shop/db", "test", typeof(UsageException))]
    [InlineData("shop/", null, typeof(UsageException))]
    [InlineData("a/b/c", null, typeof(UsageException))]
    public void An_ambiguous_unknown_or_malformed_name_is_refused(string text, string? space, Type error) =>
        Assert.Throws(error, () => WorkloadName.Parse(text, space).Resolve(s_workloads));

    private static DateTimeOffset At(int seconds) => DateTimeOffset.UnixEpoch.AddSeconds(seconds);
}
