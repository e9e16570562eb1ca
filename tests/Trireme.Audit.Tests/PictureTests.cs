using Trireme.Api.Models.Core.V1;
using Trireme.Audit.Findings;
using Trireme.Audit.Page;

namespace Trireme.Audit.Tests;

public sealed class PictureTests
{
    private const string OneReplica = "Deployment/web: {runsOn: [w1], spec: {replicas: 1}}\n";
    private const string HiddenEtcd = "Pod/etcd: null\n";

    [Theory]
    [InlineData("{}", null, "The cluster survives the loss of any one node")]
    [InlineData(OneReplica, Level.Warning, "The control plane survives a node failure; some workloads do not")]
    [InlineData(HiddenEtcd, Level.Info, "Fault tolerance is unknown")]
    [InlineData(
        HiddenEtcd + OneReplica,
        Level.Warning,
        "Fault tolerance is unknown; some workloads depend on one node"
    )]
    [InlineData("Pod/etcd: {runsOn: [s1]}", Level.Critical, "Single point of failure: s1")]
    [InlineData("Pod/etcd: {runsOn: [s1, s2 unready]}", Level.Critical, "etcd has no quorum: writes fail")]
    [InlineData(
        "{Node/s1: null, Node/s2: null, Node/s3: null, Pod/etcd: null, Inventory: {version: v1.36.0+trireme}}",
        Level.Warning,
        "The control plane is a single process with no failover"
    )]
    public async Task The_headline_claims_only_what_is_known(string changes, Level? level, string text)
    {
        var verdict = (await PictureOfAsync(changes)).Verdict;

        Assert.Equal((level, text), (verdict.Level, verdict.Text));
    }

    [Theory]
    [InlineData("ReadOnly", Level.Critical)]
    [InlineData("Slow", Level.Warning)]
    public async Task A_ready_node_shows_its_problem(string reason, Level level)
    {
        var picture = await PictureOfAsync(
            "Node/w1: {status: {conditions: [{type: DiskProblem, status: 'True', message: m, reason: " + reason + "}]}}"
        );

        var node = picture.Zones.SelectMany(z => z.Machines).Single(m => m.Name == "w1").Verdict;
        var finding = picture.Check.Findings.Single(f => f.Rule == "node-problem");
        Assert.Equal((level, "Problems on w1"), (picture.Verdict.Level, picture.Verdict.Text));
        Assert.Equal((level, $"DiskProblem ({reason}): m"), (node.Level, node.Reasons[0]));
        Assert.Equal((level, $"reports {node.Reasons[0]}"), (finding.Level, finding.Evidence));
    }

    [Fact]
    public async Task No_node_or_zone_is_expendable_while_etcd_is_not_visible()
    {
        var zones = (await PictureOfAsync(HiddenEtcd)).Zones;
        var verdicts = zones.SelectMany(z => z.Machines.Select(m => m.Verdict).Append(z.Verdict!));

        Assert.Equal(Enumerable.Repeat("impact of loss unknown", 7), verdicts.Select(v => v.Text));
    }

    [Fact]
    public async Task A_kind_that_cannot_be_listed_makes_the_verdict_unknown()
    {
        await using var cluster = new ExampleCluster();
        var inventory = await cluster.ReadAsync();
        var picture = Picture.Of(inventory with { Complete = inventory.Complete.Except([typeof(Node)]).ToHashSet() });

        Assert.Equal("Fault tolerance is unknown", picture.Verdict.Text);
        Assert.Contains("cannot list nodes", picture.Verdict.Reasons);
        Assert.Equal(["unknown"], picture.Workloads.Select(w => w.Verdict.Text).Distinct());
    }

    [Fact]
    public async Task Each_node_shows_the_impact_of_its_loss()
    {
        var picture = await PictureOfAsync(
            OneReplica + "Node/s3: {status: {conditions: [{type: Ready, status: Unknown}]}}"
        );

        Assert.Equal("Single points of failure: s1, s2", picture.Verdict.Text);
        Assert.Equal(
            ["s1 single point of failure", "w1 loss stops 1 workload", "s2 single point of failure", "s3 down"],
            picture.Zones.SelectMany(z => z.Machines).Select(m => $"{m.Name} {m.Verdict.Text}")
        );
    }

    [Fact]
    public async Task Unready_pods_degrade_a_workload_and_count_towards_requests()
    {
        var picture = await PictureOfAsync(
            """
            Deployment/web:
              runsOn: [s1, s2, w1 unready]
              spec:
                replicas: 3
                template: {spec: {containers: [{name: c, resources: {requests: {cpu: "1", memory: 4Gi}}}]}}
            """
        );
        var web = picture.Workloads.Single(w => w.Subject?.Name == "web");
        var node = picture.Zones.SelectMany(z => z.Machines).Single(m => m.Name == "w1");

        Assert.Equal("degraded", web.Verdict.Text);
        Assert.Equal(new PicturedPod("web-2", "w1", false), web.Pods[0]);
        Assert.Equal(0.25, node.CpuRequested);
        Assert.Equal(0.5, node.MemoryRequested);
    }

    private static async Task<Picture> PictureOfAsync(string changes)
    {
        await using var cluster = new ExampleCluster(changes);
        return Picture.Of(await cluster.ReadAsync());
    }
}
