using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Storage.Etcd.Rpc;
using Trireme.Storage.Etcd.Transport;
using Trireme.TestKit;
using Trireme.TestKit.Etcd;
using Reply = Trireme.Storage.Etcd.Tests.FaultyMember.Reply;

namespace Trireme.Storage.Etcd.Tests;

public sealed class MemberReturnTests
{
    private readonly FakeTimeProvider _clock = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Writes_and_watches_return_to_the_local_member()
    {
        await using var cluster = await EtcdCluster.StartAsync(3);
        var local = cluster.Members[0];
        await using var store = new EtcdStore(
            new()
            {
                Endpoints = cluster.Endpoints,
                ReturnsToFirst = true,
                TotalTimeout = TimeSpan.FromMinutes(1),
            },
            TimeProvider.System
        );
        await using var traffic = await Traffic.StartAsync(store);
        for (var round = 0; round < 2; round++)
        {
            local.Kill();
            await traffic.FlowsAsync();
            Assert.NotEqual(local.ClientUrl, store.MemberInUse);

            local.Start();
            await Eventually.HoldsAsync(() => store.MemberInUse == local.ClientUrl, "the local member is in use");
            await traffic.FlowsAsync();
        }

        await traffic.StopAndVerifyAsync();
        Assert.Equal(0, traffic.Unknown);
    }

    [Theory]
    [InlineData(0, 0, true)]
    [InlineData(400, 0, false)]
    [InlineData(400, 350, true)]
    public async Task The_local_member_must_be_as_fast_as_the_one_in_use(int localMs, int otherMs, bool returns)
    {
        await using var cluster = await EtcdCluster.StartAsync();
        await using var local = await FaultyMember.StartAsync(cluster.Endpoints[0]);
        await using var other = await FaultyMember.StartAsync(cluster.Endpoints[0]);
        using var pool = await OpenOnOtherAsync(local, other);
        var before = pool.Current!;
        local.OnRange = (_, pass) => TakeAsync(localMs, pass);
        other.OnRange = (_, pass) => TakeAsync(otherMs, pass);

        Assert.Equal(returns, await ReturnTo(local, pool).TryReturnAsync(Token));

        Assert.Equal(returns ? local.Url : other.Url, pool.Current!.Member.Endpoint);
        Assert.Equal(returns, before.Ended.IsCancellationRequested);

        Task<Reply> TakeAsync(int milliseconds, Func<Task<Reply>> pass)
        {
            _clock.Advance(TimeSpan.FromMilliseconds(milliseconds));
            return pass();
        }
    }

    [Fact]
    public async Task A_member_that_fails_its_third_probe_is_not_used()
    {
        await using var cluster = await EtcdCluster.StartAsync();
        await using var local = await FaultyMember.StartAsync(cluster.Endpoints[0]);
        await using var other = await FaultyMember.StartAsync(cluster.Endpoints[0]);
        using var pool = await OpenOnOtherAsync(local, other);
        var probes = 0;
        local.OnRange = (_, pass) => Interlocked.Increment(ref probes) < 3 ? pass() : NoLeaderAsync();

        Assert.False(await ReturnTo(local, pool).TryReturnAsync(Token));

        Assert.Equal(other.Url, pool.Current!.Member.Endpoint);
    }

    [Theory]
    [InlineData(1, 0)]
    [InlineData(-1, 0)]
    [InlineData(0, 1)]
    public async Task A_member_with_other_data_is_not_used(int revisionsAhead, ulong clusterOffset)
    {
        await using var cluster = await EtcdCluster.StartAsync();
        await using var local = await FaultyMember.StartAsync(cluster.Endpoints[0]);
        await using var other = await FaultyMember.StartAsync(cluster.Endpoints[0]);
        using var pool = await OpenOnOtherAsync(local, other);
        local.OnRange = async (_, pass) =>
        {
            var reply = await pass();
            var response = RangeResponse.Parser.ParseFrom(reply.Body.AsSpan(5));
            response.Header.Revision += revisionsAhead;
            response.Header.ClusterId += clusterOffset;
            return reply with { Body = [0, 0, 0, 0, (byte)response.CalculateSize(), .. response.ToByteArray()] };
        };

        Assert.False(await ReturnTo(local, pool).TryReturnAsync(Token));
    }

    [Fact]
    public async Task Each_relapse_doubles_the_wait_until_the_member_has_served_for_a_minute()
    {
        await using var cluster = await EtcdCluster.StartAsync();
        await using var local = await FaultyMember.StartAsync(cluster.Endpoints[0]);
        await using var other = await FaultyMember.StartAsync(cluster.Endpoints[0]);
        using var pool = await OpenOnOtherAsync(local, other);
        var member = ReturnTo(local, pool);
        List<double> waits = [member.NextHold().TotalSeconds];

        foreach (var servedSeconds in new[] { 5, 59, 61 })
        {
            local.OnRange = null;
            Assert.True(await member.TryReturnAsync(Token));
            _clock.Advance(TimeSpan.FromSeconds(servedSeconds));
            local.OnRange = (_, _) => NoLeaderAsync();
            pool.Abandon(pool.Current!, null);
            await pool.GetAsync(Token);
            waits.Add(member.NextHold().TotalSeconds);
        }

        Assert.Equal([1, 2, 4, 1], waits);
    }

    private MemberReturn ReturnTo(FaultyMember local, MemberPool pool) =>
        new(pool, local.Url, _clock) { Trial = TimeSpan.Zero };

    private static Task<Reply> NoLeaderAsync() =>
        Task.FromResult(Reply.Error(StatusCode.Unavailable, "etcdserver: no leader"));

    private static async Task<MemberPool> OpenOnOtherAsync(FaultyMember local, FaultyMember other)
    {
        local.OnRange = (_, _) => NoLeaderAsync();
        var options = new EtcdOptions
        {
            Endpoints = [local.Url, other.Url],
            ProbeTimeout = TimeSpan.FromMinutes(1),
            AttemptTimeout = TimeSpan.FromMinutes(1),
        };
        var pool = new MemberPool(options, TimeProvider.System, NullLogger.Instance);
        await pool.GetAsync(Token);
        return pool;
    }
}
