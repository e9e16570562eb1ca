using Trireme.Api.Volumes;
using Trireme.Audit.Model;
using Trireme.Audit.Page;

namespace Trireme.Audit.Tests;

/// <summary>Zone a has s1 and w1, b has s2, and c has s3.</summary>
public sealed class ToleranceTests
{
    private const string Address = "{facts: {virtualAddresses: [{address: 192.0.2.100, followsHealth: true}]}}";

    private const string Large = """
        Deployment/large:
          runsOn: [s1, s2, w1]
          spec:
            replicas: 3
            template: {spec: {containers: [{name: c, resources: {requests: {cpu: "3"}}}]}}
        """;

    [Theory]
    [InlineData("{}", "")]
    [InlineData(
        "Pod/etcd: {runsOn: [s1, s2, s3 unready]}",
        "Cannot lose zone a, zone b, machine s1, machine s2: etcd would lose quorum"
    )]
    [InlineData($"Node/s2: {Address}", "Cannot lose zone b, machine s2: no machine would hold 192.0.2.100")]
    [InlineData($"{{Node/s2: {Address}, Node/s3: {Address}}}", "")]
    [InlineData(Large, "Cannot lose zone a: no room would be left for pods of *large")]
    public Task A_loss_needs_etcd_the_virtual_IP_and_room(string changes, string expected) =>
        AssertAnswersAsync(changes, expected);

    [Theory]
    [InlineData("s1 s2 s3", "s1 s2 s3", "")]
    [InlineData("s1 s2 s3", "s1 w1 s2", "Cannot lose zone a: replicated volumes would have too few copies and block")]
    [InlineData("s1 w1 s2", "s1 s2 s3", "Cannot lose zone a: the Ceph monitors would lose their quorum")]
    public Task A_loss_needs_the_monitors_and_copies_of_replicated_storage(
        string monitors,
        string copies,
        string expected
    )
    {
        var report = new StorageReport(new(2026, 6, 1, 0, 0, 0, TimeSpan.Zero))
        {
            Monitors = [.. monitors.Split(' ').Select(node => new StorageMonitor(node, true))],
            CopySets = [new(copies.Split(' '), 3, 2, true)],
        };
        return AssertAnswersAsync(
            $"ConfigMap/trireme-storage-status: {{data: {{report: '{report.ToJson()}'}}}}",
            expected
        );
    }

    [Fact]
    public async Task Nothing_is_promised_while_the_state_of_storage_is_unknown()
    {
        await using var cluster = new ExampleCluster("ConfigMap/trireme-storage-status: {data: {report: damaged}}");

        var tolerances = Tolerance.Of(await cluster.ReadAsync());

        Assert.Equal([null], tolerances.Select(tolerance => tolerance.CanBeLost).Distinct());
    }

    [Fact]
    public async Task A_zone_can_be_lost_only_if_the_witness_is_elsewhere_whichever_server_is_asked()
    {
        await using var cluster = new ExampleCluster();
        var inventory = await cluster.ReadAsync() with
        {
            Members = [new("s1", true), new("s2", true), new("witness", true)],
            Entry = new(new("https://192.0.2.1:6443"), ["192.0.2.1"], new Dictionary<string, DateTimeOffset>()),
        };

        Assert.Equal(
            ["Can lose zone a, zone b only if witness is somewhere else"],
            Tolerance.Describe(Tolerance.Of(inventory))
        );
    }

    [Fact]
    public Task A_workload_that_would_lose_most_of_its_pods_for_good_is_named() =>
        AssertAnswersAsync(
            """
            Deployment/pinned:
              runsOn: [s1, s2, w1]
              spec:
                replicas: 3
                template: {spec: {nodeSelector: {topology.kubernetes.io/zone: a}}}
            """,
            "One lost machine or zone would keep down: *pinned"
        );

    // The page and 'check' must agree with the answer.
    private static async Task AssertAnswersAsync(string changes, string expected)
    {
        await using var cluster = new ExampleCluster(changes);
        var inventory = await cluster.ReadAsync();
        var (tolerances, picture) = (Tolerance.Of(inventory), Picture.Of(inventory));
        var text = string.Join('\n', Tolerance.Describe(tolerances));

        Assert.Matches($"^{expected.Replace("*", ".*", StringComparison.Ordinal)}$", text);
        Assert.Equal(text, string.Join('\n', Tolerance.Describe(picture.Check.Tolerances)));
        foreach (var zone in picture.Zones)
        {
            var reasons = tolerances.Single(found => found.Kind == "zone" && found.Name == zone.Name).Reasons;
            Assert.All(reasons, reason => Assert.Contains(reason, zone.Verdict!.Reasons));
        }
    }
}
