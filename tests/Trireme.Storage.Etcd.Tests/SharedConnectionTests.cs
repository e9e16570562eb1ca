using Trireme.Storage.Etcd.Membership;
using Trireme.TestKit;
using Trireme.TestKit.Etcd;

namespace Trireme.Storage.Etcd.Tests;

public sealed class SharedConnectionTests
{
    [Fact]
    public async Task Clients_share_one_connection_and_outlive_each_other()
    {
        await using var cluster = await EtcdCluster.StartAsync();
        await using var member = await FaultyMember.StartAsync(cluster.Endpoints[0]);
        var options = new EtcdOptions { Endpoints = [member.Url], AttemptTimeout = Eventually.Limit };
        using var lasting = new EtcdClusterClient(options, TimeProvider.System);

        for (var i = 0; i < 5; i++)
        {
            await lasting.StatusAsync(member.Url);
            using var brief = new EtcdClusterClient(options, TimeProvider.System);
            await brief.StatusAsync(member.Url);
        }

        Assert.Equal(1, member.Connections);
    }

    [Fact]
    public async Task A_slow_member_gets_a_new_connection_but_not_one_for_each_timeout()
    {
        const int Timeouts = 12;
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

        Assert.InRange(member.Connections, 2, Timeouts / 3);
        member.OnRange = null;
        await Eventually.HoldsAsync(async () => await client.IsHealthyAsync(member.Url), "the member is usable again");
    }
}
