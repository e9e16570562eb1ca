using Trireme.Api.Volumes;
using Trireme.Audit.Model;
using Trireme.Audit.Page;

namespace Trireme.Audit.Tests;

public sealed class StorageModelTests
{
    private const string Claim = "{name: data, persistentVolumeClaim: {claimName: data}}";
    private const string Unreachable = "key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute";

    [Theory]
    [InlineData($"volumes: [{Claim}]", 45.0)]
    [InlineData($"volumes: [{Claim}], tolerations: [{{{Unreachable}, tolerationSeconds: 60}}]", 105.0)]
    [InlineData($"volumes: [{Claim}], tolerations: [{{{Unreachable}}}]", null)]
    [InlineData($"volumes: [{Claim}, {{name: other, persistentVolumeClaim: {{claimName: other}}}}]", null)]
    public async Task A_StatefulSet_fails_over_if_all_its_claims_are_replicated(string spec, double? seconds)
    {
        await using var example = Example(spec, "s1", "s2", "s3");
        var cluster = new ClusterModel(await example.ReadAsync());

        Assert.Equal(seconds, cluster.RecoveryOf(cluster.Workloads.Single(w => w.Name == "db"))?.TotalSeconds);
    }

    [Fact]
    public async Task That_also_holds_while_its_only_pod_is_being_moved()
    {
        await using var example = Example($"volumes: [{Claim}]", "s1", "s2", "s3");
        var inventory = await example.ReadAsync();
        inventory.Objects.Single(o => o.Metadata.Name == "db-0").Metadata.DeletionTimestamp = inventory.Now;
        var cluster = new ClusterModel(inventory);

        Assert.Equal(StorageModel.FailoverTime, cluster.RecoveryOf(cluster.Workloads.Single(w => w.Name == "db")));
    }

    [Fact]
    public async Task With_three_copies_any_node_can_be_lost()
    {
        await using var example = Example($"volumes: [{Claim}]", "s1", "s2", "s3");
        var picture = Picture.Of(await example.ReadAsync());

        Assert.Equal("The cluster survives the loss of any one node", picture.Verdict.Text);
        Assert.Contains("3 of 3 copies (can lose 1)", string.Concat(picture.Verdict.Reasons), StringComparison.Ordinal);
        Assert.DoesNotContain(picture.Check.Findings, finding => finding.Rule is "no-fencing" or "volume-tied");
    }

    [Fact]
    public async Task With_two_copies_their_nodes_stop_workloads_that_run_elsewhere()
    {
        await using var example = Example($"volumes: [{Claim}]", "s1", "s2");
        var losses = new ClusterModel(await example.ReadAsync()).Losses.Where(loss => loss.Domain.IsMachine);

        Assert.Equal(["s1", "s2"], losses.Where(l => l.Stuck.Keys.Any(w => w.Name == "db")).Select(l => l.Domain.Name));
    }

    private static ExampleCluster Example(string spec, params string[] copies)
    {
        var report = new StorageReport(new(2026, 6, 1, 0, 0, 0, TimeSpan.Zero))
        {
            Monitors = [new("s1", true), new("s2", true), new("s3", true)],
            CopySets = [new(copies, 3, 2, true)],
        };
        return new(
            $$"""
            ConfigMap/trireme-storage-status: {data: {report: '{{report.ToJson()}}'} }
            PersistentVolume/data: {spec: {csi: {driver: {{ReplicatedStorage.Driver}} } } }
            StatefulSet/db: {runsOn: [w1], spec: {template: {spec: { {{spec}} } } } }
            """
        );
    }
}
