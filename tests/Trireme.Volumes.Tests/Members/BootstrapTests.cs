using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;

namespace Trireme.Volumes.Tests.Members;

public sealed class BootstrapTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_server_and_two_workers_form_one_cluster_that_outlives_the_loss_of_its_api_objects()
    {
        await using var cluster = new TestStorageCluster([CephDaemon.Monitor]);
        await cluster.RequestAsync(settings => settings);
        await cluster.UntilAsync("all are clients", AreAllClients);
        var fsid = cluster.ReportOf("a")!.Fsid;

        await cluster.ForgetStorageAsync();
        await cluster.RequestAsync(settings => settings);
        await cluster.NewLeader().RoundAsync(Token);
        await cluster.Machines["b"].Agent!.RoundAsync(Token);
        await cluster.Machines["c"].Agent!.RoundAsync(Token);
        await cluster.NewLeader().RoundAsync(Token);
        Assert.Empty(await StorageSecrets.ListAsync(cluster.Api, Token));

        var joined = cluster.Join("d");
        await cluster.UntilAsync("the new node is a client", AreAllClients);

        Assert.All(cluster.Machines.Keys, name => Assert.Equal(fsid, cluster.ReportOf(name)!.Fsid));
        Assert.Equal(["a", "b", "c"], NodeState.LoadCluster(joined.Ceph)!.Monitors.Select(m => m.Name));
        Assert.Null(NodeState.LoadCluster(joined.Ceph)!.MonitorKey);
        Assert.All(cluster.Machines.Values, m => Assert.Equal(m.IsServer, File.Exists(m.Ceph.AdminKeyring)));
        Assert.Equal(2, cluster.Machines.Keys.Count(name => cluster.ReportOf(name)!.Runs(CephDaemon.Manager)));

        bool AreAllClients() => cluster.Machines.Keys.All(name => cluster.ReportOf(name) is { IsClient: true });
    }

    [Fact]
    public async Task No_cluster_is_created_beside_one_that_only_a_worker_remembers()
    {
        await using var cluster = new TestStorageCluster([]);
        var worker = cluster.Machines["b"];
        NodeState.SaveCluster(worker.Ceph, new(Guid.NewGuid(), 1, [new("b", $"{worker.Address}")]));

        await cluster.RequestAsync(settings => settings);
        await cluster.UntilAsync("the leader names it", () =>
            cluster.Settings.Message?.StartsWith("b belongs to", StringComparison.Ordinal) == true
        );

        Assert.Empty(await StorageSecrets.ListAsync(cluster.Api, Token));
    }

    [Theory]
    [InlineData("cluster.json")]
    [InlineData("disks.json")]
    public async Task A_damaged_state_file_is_reported_and_kept(string name)
    {
        await using var cluster = new TestStorageCluster([]);
        var worker = cluster.Machines["b"];
        await StorageRecords.SetAgentAsync(cluster.Api, "b", runs: true, Token);
        await worker.Agent!.RoundAsync(Token);
        var file = Path.Combine(worker.Ceph.Root, name);
        await File.WriteAllTextAsync(file, "{", Token);

        await worker.Agent.RoundAsync(Token);

        Assert.Contains(file, cluster.ReportOf("b")!.Error, StringComparison.Ordinal);
        Assert.Equal("{", await File.ReadAllTextAsync(file, Token));
    }

    [Fact]
    public void A_cluster_that_has_had_a_quorum_gives_way_only_to_its_declared_replacement()
    {
        var working = new CephCluster(Guid.NewGuid(), 3, []);
        var fresh = new CephCluster(Guid.NewGuid(), 0, []);
        var replacement = fresh with { Replaces = working.Fsid };

        Assert.Equal((true, false), (working.Supersedes(fresh), fresh.Supersedes(working)));
        Assert.Equal((false, true), (working.Supersedes(replacement), replacement.Supersedes(working)));
        Assert.False((fresh with { Epoch = 9 }).Supersedes(working));
        Assert.False((working with { Epoch = 2 }).Supersedes(working));
    }
}
