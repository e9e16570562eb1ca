using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Balancing;
using Trireme.Component.Lifetime;
using Trireme.TestKit.Network;

namespace Trireme.Cluster.Tests.Balancing;

/// <summary>A client on one machine, the balancer with a virtual address on another.</summary>
public sealed class MovingAddressTests : IDisposable
{
    private static readonly IPEndPoint s_virtual = new(IPAddress.Parse("10.9.0.100"), 6443);

    private readonly NetworkNamespace _client = new();
    private readonly NetworkNamespace _machine = new();

    public MovingAddressTests()
    {
        _machine.Connect("10.9.0.2/24", _client, "10.9.0.1/24");
        _machine.Ip($"addr add {s_virtual.Address}/32 dev eth0");
    }

    [Fact]
    public async Task A_client_that_waits_is_told_when_the_address_leaves_a_machine_that_lives()
    {
        using var stop = new CancellationTokenSource();
        using var halts = new HaltWatch(TimeProvider.System);
        var bound = new TaskCompletionSource();
        var machine = _machine.RunWithinAsync(async () =>
        {
            await using var server = new EchoServer("a");
            var pool = new BackendPool(new Random(1));
            pool.Update([server.Address]);
            var balancer = new ConnectionForwarder(pool, [new BalancerListener(s_virtual, null)], HandedSockets.None, halts, TimeProvider.System, NullLogger.Instance);
            var running = balancer.RunAsync(stop.Token);
            await balancer.Bound;
            bound.SetResult();
            await running;
        });
        await await Task.WhenAny(bound.Task, machine);
        using var client = _client.Within(() => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));
        await client.ConnectAsync(s_virtual, TestContext.Current.CancellationToken);
        var greeting = new byte[2];
        Assert.Equal(2, await client.ReceiveAsync(greeting, TestContext.Current.CancellationToken));

        _machine.Ip($"addr del {s_virtual.Address}/32 dev eth0");

        var end = await Assert.ThrowsAsync<SocketException>(async () => await client.ReceiveAsync(greeting, TestContext.Current.CancellationToken));
        Assert.Equal(SocketError.ConnectionReset, end.SocketErrorCode);
        await stop.CancelAsync();
        await machine;
    }

    [Fact]
    public async Task Replacing_one_listener_keeps_the_connections_of_the_others()
    {
        var (kept, next) = (new IPEndPoint(IPAddress.Parse("10.9.0.2"), 7443), new IPEndPoint(IPAddress.Parse("10.9.0.101"), 6443));
        _machine.Ip($"addr add {next.Address}/32 dev eth0");
        using var stop = new CancellationTokenSource();
        using var halts = new HaltWatch(TimeProvider.System);
        var started = new TaskCompletionSource<ConnectionForwarder>(TaskCreationOptions.RunContinuationsAsynchronously);
        var machine = _machine.RunWithinAsync(async () =>
        {
            await using var server = new EchoServer("a");
            var pool = new BackendPool(new Random(1));
            pool.Update([server.Address]);
            var forwarder = new ConnectionForwarder(pool, [new(kept, null), new(s_virtual, null)], HandedSockets.None, halts, TimeProvider.System, NullLogger.Instance);
            var running = forwarder.RunAsync(stop.Token);
            await forwarder.Bound;
            started.SetResult(forwarder);
            await running;
        });
        await await Task.WhenAny(started.Task, machine);
        var balancer = await started.Task;
        using var local = await GreetedAsync(kept);
        using var former = await GreetedAsync(s_virtual);

        await _machine.RunWithinAsync(() =>
        {
            balancer.Replace([new(kept, null), new(next, null)]);
            return Task.CompletedTask;
        });

        using var moved = await GreetedAsync(next);
        await Assert.ThrowsAsync<SocketException>(async () => await former.ReceiveAsync(new byte[1], TestContext.Current.CancellationToken));
        await Assert.ThrowsAsync<SocketException>(() => GreetedAsync(s_virtual));
        await local.SendAsync("x\n"u8.ToArray(), TestContext.Current.CancellationToken);
        Assert.NotEqual(0, await local.ReceiveAsync(new byte[8], TestContext.Current.CancellationToken));
        await stop.CancelAsync();
        await machine;
    }

    private async Task<Socket> GreetedAsync(IPEndPoint address)
    {
        var client = _client.Within(() => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));
        await client.ConnectAsync(address, TestContext.Current.CancellationToken);
        Assert.Equal(2, await client.ReceiveAsync(new byte[2], TestContext.Current.CancellationToken));
        return client;
    }

    public void Dispose()
    {
        _client.Dispose();
        _machine.Dispose();
    }
}
