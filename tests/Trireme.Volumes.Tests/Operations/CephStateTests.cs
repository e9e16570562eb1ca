using System.Text.Json;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Cluster.Health;
using Trireme.Cluster.Members;

namespace Trireme.Volumes.Tests.Operations;

/// <summary>States of three machines, which the shared one-node Ceph cannot produce.</summary>
public sealed class CephStateTests
{
    private static readonly DateTimeOffset s_now = DateTimeOffset.UnixEpoch;

    [Theory]
    [InlineData("active+clean", "012", "", "012", "012", "Healthy 1 1 n0,n1,n2")]
    [InlineData("active+undersized+degraded", "01", "01", "01", "01", "Degraded 0 0 n2")]
    [InlineData("active+recovering+degraded", "012", "01", "012", "012", "Degraded 0 1 n2")] // back, but behind
    [InlineData("active+clean", "012", "", "01", "012", "Degraded 0 1 n2")] // the statistics lag
    [InlineData("active+clean", "012", "", "012", "12", "Degraded 1 0 n0")]
    [InlineData("active+undersized", "01", "", "01", "12", "Degraded 0 0 ")]
    [InlineData("undersized+degraded+peered", "0", "0", "0", "012", "Unavailable -1 1 n1,n2")]
    [InlineData("active+clean+laggy", "012", "", "012", "012", "Degraded 1 1 n0,n1,n2")]
    [InlineData("active+clean+inconsistent", "012", "", "012", "012", "Degraded 1 1 ")]
    [InlineData("active+clean+scrubbing+deep", "012", "", "012", "012", "Healthy 1 1 n0,n1,n2")]
    [InlineData("active+recovery_unfound+degraded", "012", "", "012", "012", "Degraded -2 1 ")]
    [InlineData("unknown", "", "", "012", "012", "Unknown   ")]
    public void Only_complete_reachable_copies_count(
        string state,
        string acting,
        string complete,
        string up,
        string quorum,
        string expected
    )
    {
        var report = Report(state, acting, complete, up, quorum);

        Assert.Equal(
            expected,
            $"{report.State} {report.CopiesCanLose} {report.MonitorsCanLose} {string.Join(',', report.MayStop)}"
        );
    }

    [Theory]
    [InlineData(60, StorageState.Healthy)]
    [InlineData(61, StorageState.Unknown)]
    [InlineData(-61, StorageState.Unknown)]
    public void A_stale_report_lets_no_storage_node_stop(int age, StorageState state)
    {
        var json = Report("active+clean", "012", "", "012", "012").ToJson();
        var report = StorageReport.Of(Map(json), s_now.AddSeconds(age));

        Assert.Equal(state, report.State);
        Assert.Equal(state == StorageState.Healthy, report.ImpactOfLosing(["n0"]) is null);
        Assert.Null(report.ImpactOfLosing(["diskless"]));
    }

    [Theory]
    [InlineData("")]
    [InlineData("null")]
    [InlineData("{}")]
    [InlineData("""{"time": "1970-01-01T00:00:00Z", "disks": null}""")]
    [InlineData("""{"time": "1970-01-01T00:00:00Z", "monitors": [null]}""")]
    [InlineData("""{"time": "1970-01-01T00:00:00Z", "copySets": [{}]}""")]
    public void A_damaged_report_is_unknown(string json) =>
        Assert.Equal("unknown: the report is unreadable", StorageReport.Of(Map(json), s_now).Summary);

    [Theory]
    [InlineData("MON_CLOCK_SKEW", StorageState.Degraded, "clocks differ")]
    [InlineData("SLOW_OPS", StorageState.Degraded, "slow or blocked", "osd.1 has slow ops")]
    [InlineData("SLOW_OPS", StorageState.Healthy, "(can lose 1)", "mon.n0 has slow ops")]
    [InlineData("PG_AVAILABILITY", StorageState.Degraded, "not being served")]
    [InlineData("RECENT_CRASH", StorageState.Healthy, "(can lose 1)")]
    public void A_warning_that_affects_volumes_is_named(
        string check,
        StorageState state,
        string summary,
        string text = ""
    )
    {
        var checks = $$""" "{{check}}": {"summary": {"message": "{{text}}"} }""";
        var report = StorageReport.Of(Map(Report("active+clean", "012", "", "012", "012", checks).ToJson()), s_now);

        Assert.Equal(state, report.State);
        Assert.EndsWith(summary, report.Summary, StringComparison.Ordinal);
    }

    [Fact]
    public void Damage_is_named_and_holds_the_nodes_and_disks_with_a_copy()
    {
        const string State = "active+clean+inconsistent";
        var report = StorageReport.Of(Map(Report(State, "012", "", "012", "012").ToJson()), s_now);
        PlacementGroup[] groups = [new(State.Split('+'), [0, 1, 2]), new(["active", "clean"], [1, 2, 3])];

        Assert.Contains("some data is damaged", report.Summary, StringComparison.Ordinal);
        Assert.Equal("it may hold the only good copy of damaged data", report.ImpactOfLosing(["n1"]));
        Assert.Null(report.ImpactOfLosing(["diskless"]));
        Assert.StartsWith("osd.1 may hold", OsdRemover.CheckDamage([Osd(1)], groups), StringComparison.Ordinal);
        Assert.Null(OsdRemover.CheckDamage([Osd(3)], groups));

        static OsdEntry Osd(int id) => new(id, Guid.Empty, $"n{id}", null, IsUp: true, Weight: 1);
    }

    [Fact]
    public void Data_that_waits_for_newer_copies_says_so()
    {
        var report = Report("down", "0", "", "0", "01");

        Assert.Equal(StorageState.Unavailable, report.State);
        Assert.EndsWith("they may have newer writes", report.Summary, StringComparison.Ordinal);
    }

    [Fact]
    public void The_space_is_that_of_the_fullest_disk() =>
        Assert.Equal(new StorageUsage(5, 78 * 1024, 12, 90), Report("active+clean", "012", "", "012", "012").Usage);

    [Fact]
    public void A_counter_that_overflows_counts_as_zero()
    {
        const string Space = """{"pools": [{"name": "volumes", "stats": {"stored": 18446744073709551000} }]}""";
        var state = Answers("active+clean", "012", "", "012", "012") with { Space = JsonElement.Parse(Space) };

        Assert.Equal(new StorageUsage(0, 78 * 1024, 12, 90), state.ToReport(s_now).Usage);
    }

    [Fact]
    public void Data_that_is_moving_counts_on_its_destination()
    {
        const string Group = """{"pgid": "1.a", "state": "active+remapped", "up": [0, 2], "acting": [0, 1]}""";
        var state = Answers("active+clean", "012", "", "012", "012") with
        {
            Groups = JsonElement.Parse($$"""{"pg_ready": true, "pg_stats": [{{Group}}]}"""),
            Space = JsonElement.Parse("""{"pools": [{"name": "volumes", "stats": {"stored": 20480} }]}"""),
        };

        Assert.Equal(new StorageUsage(20 * 1024, 70 * 1024, 12, 90), state.ToReport(s_now).Usage);
    }

    [Theory]
    [InlineData(5, 80)]
    [InlineData(6, 78)]
    public void The_pool_with_the_most_data_sets_the_space(int shared, int kibibytes)
    {
        var state = Answers("active+clean", "012", "", "012", "012");
        var osds = state.OsdMap.GetProperty("osds");
        const string Copies = """ "size": 3, "min_size": 2""";
        state = state with
        {
            OsdMap = JsonElement.Parse(
                $$"""
                {"full_ratio": 0.9, "osds": {{osds}}, "pools": [
                  {"pool": 1, "pool_name": "volumes", {{Copies}} }, {"pool": 2, "pool_name": "shared-data", {{Copies}} }]}
                """
            ),
            Groups = JsonElement.Parse(
                """
                {"pg_ready": true, "pg_stats": [
                  {"pgid": "1.a", "state": "active", "up": [0], "acting": [0]},
                  {"pgid": "2.a", "state": "active", "up": [2], "acting": [2]}]}
                """
            ),
            Space = JsonElement.Parse(
                $$"""
                {"pools": [
                  {"name": "volumes", "stats": {"stored": 5} }, {"name": "shared-data", "stats": {"stored": {{shared}} } }]}
                """
            ),
        };

        Assert.Equal(new StorageUsage(5 + shared, kibibytes * 1024, 12, 90), state.ToReport(s_now).Usage);
    }

    private static ConfigMap Map(string json) => new() { Data = new() { [StorageReport.Key] = json } };

    private static StorageReport Report(
        string state,
        string acting,
        string complete,
        string up,
        string quorum,
        string checks = ""
    ) => Answers(state, acting, complete, up, quorum, checks).ToReport(s_now);

    private static CephState Answers(
        string state,
        string acting,
        string complete,
        string up,
        string quorum,
        string checks = ""
    )
    {
        var monitors = Each("012", """{"name": "n#"}""");
        var osds = Each("012", """{"osd": #, "in": 1, "up": UP}""");
        var hosts = Each("012", """{"id": -1#, "type": "host", "name": "n#", "children": [#]}""");
        var space = Each("012", """{"id": #, "type": "osd", "kb": 100, "kb_used": 1#}""");
        var names = Each(quorum, "\"n#\"");
        var shards = Each(complete, "\"#\"");
        var holders = Each(acting, "#");
        var members = $"\"up\": [{holders}], \"acting\": [{holders}], \"avail_no_missing\": [{shards}]";
        const string Pool = """{"pool": 1, "pool_name": "volumes", "size": 3, "min_size": 2}""";
        return new CephState(
            JsonElement.Parse($$"""{"quorum_names": [{{names}}], "monmap": {"mons": [{{monitors}}]} }"""),
            JsonElement.Parse($$"""{"full_ratio": 0.9, "pools": [{{Pool}}], "osds": [{{osds}}]}"""),
            JsonElement.Parse($$"""{"nodes": [{{hosts}}, {{space}}]}"""),
            JsonElement.Parse(
                $$"""{"pg_ready": true, "pg_stats": [{"pgid": "1.a", "state": "{{state}}", {{members}} }]}"""
            ),
            JsonElement.Parse("""{"pools": [{"name": "volumes", "stats": {"stored": 5} }]}"""),
            JsonElement.Parse($$"""{"checks": { {{checks}} } }""")
        );

        string Each(string ids, string template) =>
            string.Join(
                ',',
                ids.Select(id =>
                    template
                        .Replace('#', id)
                        .Replace("UP", up.Contains(id, StringComparison.Ordinal) ? "1" : "0", StringComparison.Ordinal)
                )
            );
    }
}
