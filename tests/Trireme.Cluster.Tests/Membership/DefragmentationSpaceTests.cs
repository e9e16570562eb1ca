using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Tests.Disruptions;
using Trireme.Storage;
using Trireme.Storage.Etcd;
using Trireme.Storage.Etcd.Membership;
using Trireme.TestKit;
using Trireme.TestKit.Etcd;

namespace Trireme.Cluster.Tests.Membership;

/// <summary>Real members, on disks whose free space the test decides.</summary>
public sealed class DefragmentationSpaceTests
{
    private const long Quota = StoreRoomTests.Quota;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_member_without_room_is_reported_and_the_others_are_defragmented()
    {
        await using var cluster = await StartAsync(3);
        using var client = Connect(cluster);
        await FragmentAsync(cluster, client);
        var crowded = cluster.Endpoints[1];

        // The kubelet would look for a pod to kill below 1024 MiB.
        var room = Room(cluster, member => Disk(member == crowded ? 1024 : 1040));
        var warning = await TendAsync(room, cluster, client);

        Assert.Matches(@"not defragmented: its disk needs 10\d\d MiB free for that, and has 1024$", warning);
        foreach (var member in cluster.Endpoints)
        {
            Assert.Equal(member == crowded, await IsFragmentedAsync(client, member));
        }

        Assert.Equal(warning, await TendAsync(room, cluster, client));
    }

    [Fact]
    public async Task A_member_with_an_unknown_disk_is_defragmented_only_on_request()
    {
        await using var cluster = await StartAsync(1);
        using var client = Connect(cluster);
        await FragmentAsync(cluster, client);
        var room = Room(cluster, _ => null);

        Assert.EndsWith("run 'trireme etcd defrag'", await TendAsync(room, cluster, client), StringComparison.Ordinal);
        Assert.True(await IsFragmentedAsync(client, cluster.Endpoints[0]));

        List<string> said = [];
        Assert.Empty(await room.MakeAsync(client, said.Add, isAutomatic: false, Token));
        Assert.Contains(said, line => line.Contains("is not checked", StringComparison.Ordinal));
        Assert.False(await IsFragmentedAsync(client, cluster.Endpoints[0]));
    }

    [Theory]
    [InlineData(null, true)]
    [InlineData(131, true)]
    [InlineData(128, false)]
    public async Task Under_an_alarm_only_the_objects_need_room(int? freeMebibytes, bool isDefragmented)
    {
        await using var cluster = await StartAsync(1);
        using var client = Connect(cluster);
        await using var store = new EtcdStore(new() { Endpoints = cluster.Endpoints }, TimeProvider.System);
        await StoreRoomTests.FillAsync(store, Token);
        await Eventually.HoldsAsync(async () => (await client.AlarmsAsync(Token)).Count > 0, "the alarm is raised");
        var room = Room(cluster, _ =>
            freeMebibytes is { } free ? Disk(0) with { RootOnlyBytes = (long)free << 20 } : null
        );

        var skipped = await room.MakeAsync(client, _ => { }, isAutomatic: true, Token);

        Assert.Equal(isDefragmented, skipped.Count == 0);
        Assert.Equal(!isDefragmented, await IsFragmentedAsync(client, cluster.Endpoints[0]));
    }

    private static DataDisk Disk(long freeMebibytes) => new(100L << 30, freeMebibytes << 20, 10L << 30);

    private static async Task<EtcdCluster> StartAsync(int members) =>
        await EtcdCluster.StartAsync(members, extraArguments: ["--quota-backend-bytes", $"{Quota}"]);

    private static EtcdClusterClient Connect(EtcdCluster cluster) =>
        new(new EtcdOptions { Endpoints = cluster.Endpoints }, TimeProvider.System);

    private static StoreRoom Room(EtcdCluster cluster, Func<Uri, DataDisk?> diskOf) =>
        new(Quota, TestGate.Guarded(new() { Endpoints = cluster.Endpoints }), TimeProvider.System, NullLogger.Instance)
        {
            Term = TimeSpan.Zero,
            ReadDisk = (member, _) => Task.FromResult(diskOf(member)),
        };

    private static async Task<bool> IsFragmentedAsync(EtcdClusterClient client, Uri member) =>
        (await client.StatusAsync(member, Token)).DbSizeBytes > Quota * StoreRoom.Warning;

    // Only the leader's machine acts, and the gate may make it wait.
    private static async Task<string> TendAsync(StoreRoom room, EtcdCluster cluster, EtcdClusterClient client)
    {
        string? warning = null;
        await Eventually.HoldsAsync(
            async () =>
            {
                foreach (var member in cluster.Endpoints)
                {
                    warning = (await room.TendAsync(client, member, Token))?.Split(". Largest")[0] ?? warning;
                }

                return warning?.Contains("was not defragmented", StringComparison.Ordinal) == true;
            },
            "a member is left out"
        );
        return warning!;
    }

    // Leaves each member with a file near its quota, of which little is in use.
    private static async Task FragmentAsync(EtcdCluster cluster, EtcdClusterClient client)
    {
        await using var store = new EtcdStore(new() { Endpoints = cluster.Endpoints }, TimeProvider.System);
        for (var write = 0; write < 140; write++)
        {
            await store.CommitAsync(new Transaction([], [Operation.Put("/key", new byte[96_000])]), Token);
        }

        var first = cluster.Endpoints[0];
        await client.CompactAsync((await client.StatusAsync(first, Token)).Revision, first, Token);
        foreach (var member in cluster.Endpoints)
        {
            await Eventually.HoldsAsync(
                async () =>
                {
                    await store.CommitAsync(new Transaction([], [Operation.Put("/small", new byte[1])]), Token);
                    return (await client.StatusAsync(member, Token)).DbSizeInUseBytes < Quota / 4
                        && await IsFragmentedAsync(client, member);
                },
                "the freed pages are counted"
            );
        }
    }
}
