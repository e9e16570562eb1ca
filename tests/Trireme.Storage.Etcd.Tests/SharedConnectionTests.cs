using Trireme.Storage.Etcd.Membership;
using Trireme.TestKit;
using Trireme.TestKit.Etcd;

namespace Trireme.Storage.Etcd.Tests;

public sealed class SharedConnectionTests
{
    // .NET gives a new HTTP/2 connection to its first request before it adds it to the pool. A request that starts in
    // between opens another, so a busy machine needs a few more connections. Their number does not grow with the calls.
    private const int MaxConnections = 8;

    [Fact]
    public async Task Clients_share_one_connection_and_outlive_each_other()
    {
        await using var cluster = await EtcdCluster.StartAsync();
        await using var member = await FaultyMember.StartAsync(cluster.Endpoints[0]);
        var options = new EtcdOptions { Endpoints = [member.Url], AttemptTimeout = Eventually.Limit };
        using var lasting = new EtcdClusterClient(options, TimeProvider.System);

        for (var i = 0; i < 100; i++)
        {
            await lasting.StatusAsync(member.Url);
            using var brief = new EtcdClusterClient(options, TimeProvider.System);
            await brief.StatusAsync(member.Url);
        }

        Assert.InRange(member.Connections, 1, MaxConnections);
    }

    [Fact]
    public async Task A_slow_member_gets_a_new_connection_but_not_one_for_each_timeout()
    {
        const int Timeouts = 3 * MaxConnections;
        await using var cluster = await EtcdCluster.StartAsync();
        await using var member = await FaultyMember.StartAsync(cluster.Endpoints[0]);
        var options = new EtcdOptions
        {
            Endpoints = [member.Url],
            AttemptTimeout = Eventually.Limit,
            ProbeTimeout = TimeSpan.FromMilliseconds(100),
        };
        using var client = new EtcdClusterClient(options, TimeProvider.System);
        member.OnRange = (_, _) => new TaskCompletionSource<FaultyMember.Reply>().Task;

        for (var i = 0; i < Timeouts; i++)
        {
            await client.StatusAsync(member.Url);
            Assert.False(await client.IsHealthyAsync(member.Url));
        }

        Assert.InRange(member.Connections, 2, MaxConnections);
        member.OnRange = null;
        await Eventually.HoldsAsync(async () => await client.IsHealthyAsync(member.Url), "the member is usable again");
    }
}
