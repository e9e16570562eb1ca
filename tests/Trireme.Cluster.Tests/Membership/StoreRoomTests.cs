using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Tests.Disruptions;
using Trireme.Storage;
using Trireme.Storage.Etcd;
using Trireme.Storage.Etcd.Membership;
using Trireme.TestKit;
using Trireme.TestKit.Etcd;

namespace Trireme.Cluster.Tests.Membership;

/// <summary>A store that history has filled takes writes again, by itself.</summary>
public sealed class StoreRoomTests
{
    internal const long Quota = 16 << 20;

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_store_that_is_full_of_history_takes_writes_again_without_anybody_doing_anything(int members)
    {
        var stop = TestContext.Current.CancellationToken;
        await using var cluster = await EtcdCluster.StartAsync(members, extraArguments: ["--quota-backend-bytes", $"{Quota}"]);
        var options = new EtcdOptions { Endpoints = cluster.Endpoints };
        await using var store = new EtcdStore(options, TimeProvider.System);
        using var client = new EtcdClusterClient(options, TimeProvider.System);
        await FillAsync(store, stop);

        // Every server's supervisor does this, and all but the leader's do nothing.
        var room = new StoreRoom(Quota, TestGate.Guarded(options), TimeProvider.System, NullLogger.Instance) { Term = TimeSpan.Zero, ReadDisk = ReadEmptyDisk };
        await Eventually.HoldsAsync(
            async () =>
            {
                foreach (var member in cluster.Endpoints)
                {
                    await room.TendAsync(client, member, stop);
                }

                return (await client.AlarmsAsync(stop)).Count == 0;
            },
            "the alarm has ended");

        await Eventually.HoldsAsync(async () => await TryWriteAsync(store, stop), "writes are accepted again");
        foreach (var member in cluster.Endpoints)
        {
            Assert.InRange((await client.StatusAsync(member, stop)).DbSizeBytes, 0, Quota / 2);
        }
    }

    [Fact]
    public async Task History_is_cut_short_before_it_fills_the_store()
    {
        var stop = TestContext.Current.CancellationToken;
        await using var cluster = await EtcdCluster.StartAsync(1, extraArguments: ["--quota-backend-bytes", $"{Quota}"]);
        var options = new EtcdOptions { Endpoints = cluster.Endpoints };
        await using var store = new EtcdStore(options, TimeProvider.System);
        using var client = new EtcdClusterClient(options, TimeProvider.System);
        var time = new Microsoft.Extensions.Time.Testing.FakeTimeProvider();
        var room = new StoreRoom(Quota, TestGate.Guarded(options), time, NullLogger.Instance) { ReadDisk = ReadEmptyDisk };
        await room.TendAsync(client, cluster.Endpoints[0], stop);
        for (var i = 0; i < 11; i++)
        {
            Assert.True(await TryWriteAsync(store, stop));
        }

        await Eventually.HoldsAsync(async () => await InUseAsync() > Quota * 0.6, "the history is counted");
        await Eventually.HoldsAsync(
            async () =>
            {
                time.Advance(TimeSpan.FromSeconds(10));
                await room.TendAsync(client, cluster.Endpoints[0], stop);

                // Freed pages are counted after the next write.
                await store.CommitAsync(new Transaction([], [Operation.Put("/small", new byte[1])]), stop);
                return await InUseAsync() < Quota / 4;
            },
            "it is compacted");

        async Task<long> InUseAsync() => (await client.StatusAsync(cluster.Endpoints[0], stop)).DbSizeInUseBytes;
    }

    [Fact]
    public async Task A_store_that_is_full_of_objects_is_reported_with_what_fills_it_and_the_remedy()
    {
        var stop = TestContext.Current.CancellationToken;
        await using var cluster = await EtcdCluster.StartAsync(1, extraArguments: ["--quota-backend-bytes", $"{Quota}"]);
        var options = new EtcdOptions { Endpoints = cluster.Endpoints };
        await using var store = new EtcdStore(options, TimeProvider.System);
        using var client = new EtcdClusterClient(options, TimeProvider.System);
        for (var i = 0; i < 14; i++)
        {
            await store.CommitAsync(Transaction.Create($"/registry/{(i < 11 ? "configmaps/greedy" : "example.org/widgets")}/{i}", new byte[1_000_000]), stop);
        }

        // The file grows a moment after the writes.
        var room = new StoreRoom(Quota, TestGate.Guarded(options), TimeProvider.System, NullLogger.Instance) { Term = TimeSpan.Zero, ReadDisk = ReadEmptyDisk };
        string? said = null;
        await Eventually.HoldsAsync(async () => (said = await room.TendAsync(client, cluster.Endpoints[0], stop)) is not null, "a warning");
        Assert.Contains("etcdQuota", said, StringComparison.Ordinal);
        Assert.Contains("configmaps in namespace greedy (10 MiB), widgets.example.org (2 MiB)", said, StringComparison.Ordinal);
    }

    [Fact]
    public void Members_whose_etcd_may_damage_its_data_are_not_defragmented_unless_alone()
    {
        Assert.Contains("phase engines", StoreRoom.WhyNot([("server-1", "3.5.30"), ("server-2", "3.4.23")]), StringComparison.Ordinal);
        Assert.Null(StoreRoom.WhyNot([("server-1", "3.5.30"), ("server-2", "3.6.1")]));
        Assert.Null(StoreRoom.WhyNot([("server-1", "3.4.23")]));
    }

    internal static Task<DataDisk?> ReadEmptyDisk(Uri member, CancellationToken cancellationToken) => Task.FromResult<DataDisk?>(new(1L << 40, 1L << 40, 0));

    internal static async Task FillAsync(EtcdStore store, CancellationToken cancellationToken)
    {
        while (await TryWriteAsync(store, cancellationToken))
        {
            // The same key again and again: nothing but history.
        }
    }

    internal static async Task<bool> TryWriteAsync(EtcdStore store, CancellationToken cancellationToken)
    {
        try
        {
            return (await store.CommitAsync(new Transaction([], [Operation.Put("/key", new byte[1_000_000])]), cancellationToken)).Succeeded;
        }
        catch (StoreUnavailableException e) when (e.Message.Contains("space exceeded", StringComparison.Ordinal))
        {
            return false;
        }
    }
}
