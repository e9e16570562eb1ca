using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Storage.Etcd.Rpc;
using Trireme.Storage.Etcd.Transport;
using Trireme.TestKit;
using Trireme.TestKit.Etcd;

namespace Trireme.Storage.Etcd.Tests;

public sealed class SlowClusterTests
{
    [Fact]
    public async Task A_member_that_is_slower_than_a_probe_is_used_and_kept_while_no_other_is_faster()
    {
        using var deadline = Eventually.Deadline();
        await using var cluster = await EtcdCluster.StartAsync();
        await using var link = await FaultyMember.StartAsync(cluster.Endpoints[0]);
        var options = new EtcdOptions
        {
            Endpoints = [link.Url],
            ProbeTimeout = TimeSpan.FromMilliseconds(200),
            AttemptTimeout = TimeSpan.FromSeconds(10),
            TotalTimeout = TimeSpan.FromSeconds(15),
        };
        using var pool = new MemberPool(options, TimeProvider.System, NullLogger.Instance);
        var caller = new FailoverCaller(pool, options, TimeProvider.System);
        var timeout = new RpcException(new Status(StatusCode.DeadlineExceeded, ""));

        link.OnRange = SlowlyAsync;
        await ReadAsync();
        var session = pool.Current!;
        await pool.DoubtAsync(session, timeout);
        Assert.Same(session, pool.Current);

        await Eventually.HoldsAsync(
            async () =>
            {
                link.OnRange = null;
                await ReadAsync();
                link.OnRange = SlowlyAsync;
                await pool.DoubtAsync(session, timeout);
                return pool.Current is null;
            },
            "the ordinary probe timeout applies again after a quick answer"
        );

        async Task ReadAsync() =>
            await caller.CallAsync(
                new RangeRequest { Key = Keys.First, CountOnly = true },
                static (channel, request, call) => channel.Kv.RangeAsync(request, call),
                deadline.Token
            );

        async Task<FaultyMember.Reply> SlowlyAsync(RangeRequest request, Func<Task<FaultyMember.Reply>> pass)
        {
            await Task.Delay(options.ProbeTimeout * 3, TimeProvider.System, deadline.Token);
            return await pass();
        }
    }
}
