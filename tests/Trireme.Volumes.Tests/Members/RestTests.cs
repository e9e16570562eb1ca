using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;
using Trireme.TestKit;

namespace Trireme.Volumes.Tests.Members;

public sealed class RestTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_leader_makes_no_request_until_the_api_or_ceph_changes()
    {
        await using var cluster = new TestStorageCluster([CephDaemon.Monitor]);
        await cluster.RequestAsync(settings => settings);
        await cluster.UntilAsync("all are clients", () =>
            cluster.Machines.Keys.All(name => cluster.ReportOf(name) is { IsClient: true })
        );

        // Its clock stands still, so no resync can stand in for a change.
        var leader = cluster.NewLeader(new FakeTimeProvider());
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Token);
        var watching = leader.WatchAsync(stop.Token);
        await UntilRestingAsync();

        var assignment = ReplicatedStorage.NodeSecretPrefix + "b";
        await cluster.Api.DeleteAsync<Secret>(StorageRecords.Namespace, assignment, null, Token);
        await Eventually.HoldsAsync(WorksAsync, "it notices the deletion");
        await UntilRestingAsync();
        Assert.NotNull(await StorageSecrets.FindAsync(cluster.Api, assignment, Token));

        await cluster.Ceph.RunAsync(new("osd set") { ["key"] = "noout" }, Token);
        await Eventually.HoldsAsync(WorksAsync, "it notices Ceph's new map");
        await UntilRestingAsync();

        // An OSD that is down is on a timer, although nothing changes.
        await cluster.Ceph.RunAsync(new("osd new") { ["uuid"] = $"{Guid.NewGuid()}" }, Token);
        await Eventually.HoldsAsync(WorksAsync, "it notices the OSD");
        Assert.True(await WorksAsync());

        await stop.CancelAsync();
        await watching;

        Task UntilRestingAsync() => Eventually.HoldsAsync(async () => !await WorksAsync(), "the leader rests");

        async ValueTask<bool> WorksAsync()
        {
            cluster.Api.ClearRequests();
            await leader.RoundAsync(Token);
            return cluster.Api.Requests.Any(request => request.Verb == "get");
        }
    }
}
