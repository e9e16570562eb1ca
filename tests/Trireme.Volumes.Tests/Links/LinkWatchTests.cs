using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Links;
using Trireme.Cluster.Members;
using Trireme.Component.Kernel;
using Trireme.TestKit;
using Trireme.TestKit.Network;

namespace Trireme.Volumes.Tests.Links;

public sealed class LinkWatchTests
{
    [Theory]
    [InlineData("192.0.2.", 24, "ipv4/ip_forward")]
    [InlineData("2001:db8::", 64, "ipv6/conf/all/forwarding")]
    public async Task An_open_connection_continues_around_a_cut_link(string prefix, int length, string forwarding)
    {
        using var stop = Eventually.Deadline();
        using var root = new TempDirectory();
        using NetworkNamespace hub = new(),
            first = new(),
            second = new(),
            third = new();
        NetworkNamespace[] nodes = [first, second, third];
        var addresses = Enumerable.Range(1, 3).Select(i => IPAddress.Parse($"{prefix}{i}")).ToList();
        hub.Ip("link add br0 up type bridge mcast_snooping 0");
        foreach (var (i, node) in nodes.Index())
        {
            node.Inside("tee", $"/proc/sys/net/{forwarding}", "1").Succeeded();
            hub.Ip($"link add port{i} up master br0 type veth peer name eth0 netns {node.Name}");
            node.Ip($"address add {addresses[i]}/{length} dev eth0 nodad");
            node.Ip("link set eth0 up");
        }

        var directory = new CephDirectory(new MachineDirectory(root.Path));
        NodeState.SaveCluster(
            directory,
            new(Guid.NewGuid(), 1, [.. addresses.Select(a => new CephMonitor($"{a}", $"{a}"))])
        );
        using var listener = second.Within(NewSocket);
        using var client = first.Within(NewSocket);
        listener.Bind(new IPEndPoint(addresses[1], CephConfig.FirstPort));
        listener.Listen();
        await client.ConnectAsync(listener.LocalEndPoint!, stop.Token);
        using var server = await listener.AcceptAsync(stop.Token);

        hub.Ip("link set port0 type bridge_slave isolated on");
        hub.Ip("link set port1 type bridge_slave isolated on");
        await client.SendAsync(new byte[1], stop.Token);
        await server.SendAsync(new byte[1], stop.Token);
        await StartAgentAsync(0, addresses[1]);
        await StartAgentAsync(1, addresses[0]);

        Assert.Equal(1, await server.ReceiveAsync(new byte[1], stop.Token));
        Assert.Equal(1, await client.ReceiveAsync(new byte[1], stop.Token));
        Assert.True(IsRelayed(3300));
        Assert.False(IsRelayed(2380));

        await StartAgentAsync(0);
        Assert.False(IsRelayed(3300));

        Socket NewSocket() => new(addresses[0].AddressFamily, SocketType.Stream, ProtocolType.Tcp);

        bool IsRelayed(int port) =>
            first
                .Inside("ip", $"route get {addresses[1]} ipproto 6 dport {port}")
                .Succeeded()
                .Contains("via", StringComparison.Ordinal);

        Task StartAgentAsync(int node, params IPAddress[] unreachable)
        {
            var watch = new LinkWatch(
                directory,
                addresses[node],
                () => unreachable,
                TimeProvider.System,
                NullLogger.Instance
            );
            return nodes[node].RunWithinAsync(() => watch.RoundAsync(stop.Token));
        }
    }

    [Fact]
    public async Task Only_stalled_connections_of_Ceph_are_reset_and_only_when_their_peer_returns()
    {
        using var stop = Eventually.Deadline();
        using var root = new TempDirectory();
        using NetworkNamespace node = new(),
            other = new();
        node.Connect("192.0.2.1/24", other, "192.0.2.2/24");
        var (own, peer) = (IPAddress.Parse("192.0.2.1"), IPAddress.Parse("192.0.2.2"));
        using var remoteOsd = Listen(other, new(peer, CephConfig.FirstPort));
        using var localOsd = Listen(node, new(own, CephConfig.FirstPort));
        using var database = Listen(other, new(peer, 5432));
        using var request = Connect(node, remoteOsd);
        using var idle = Connect(node, remoteOsd);
        using var query = Connect(node, database);
        using var remoteClient = Connect(other, localOsd);
        using var reply = await localOsd.AcceptAsync(stop.Token);
        other
            .Inside("nft", "-f -", "table ip cut { chain c { type filter hook input priority 0; drop; }; }\n")
            .Succeeded();
        foreach (var socket in new[] { request, reply, query })
        {
            await socket.SendAsync(new byte[1], stop.Token);
        }

        await Eventually.HoldsAsync(() => node.Within(() => TcpSockets.Unacknowledged(5)).Count == 3, "TCP backs off");
        List<IPAddress> unreachable = [peer];
        var directory = new CephDirectory(new MachineDirectory(root.Path));
        var watch = new LinkWatch(directory, own, () => unreachable, TimeProvider.System, NullLogger.Instance);

        await RoundAsync();
        await RoundAsync();
        await RoundAsync();
        Assert.Empty(Aborted());

        // The link stays cut, so that no retransmission can end the stall first.
        unreachable.Clear();
        await RoundAsync();
        Assert.Equal([request, reply], Aborted());

        Task RoundAsync() => node.RunWithinAsync(() => watch.RoundAsync(stop.Token));

        List<Socket> Aborted() =>
            [.. new[] { request, reply, idle, query }.Where(s => s.Poll(0, SelectMode.SelectRead))];

        static Socket Listen(NetworkNamespace network, IPEndPoint endpoint)
        {
            var listener = network.Within(NewSocket);
            listener.Bind(endpoint);
            listener.Listen();
            return listener;
        }

        static Socket Connect(NetworkNamespace network, Socket listener)
        {
            var client = network.Within(NewSocket);
            client.Connect(listener.LocalEndPoint!);
            return client;
        }

        static Socket NewSocket() => new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    }

    [Fact]
    public void A_detour_outlasts_a_flapping_link_only_while_it_works()
    {
        var working = After(new(), 2, isUnreachable: true, hasAnswered: true);
        var booted = After(new(), 1, isUnreachable: true, hasAnswered: false);

        Assert.NotNull(After(working, Detour.HoldRounds, isUnreachable: false, hasAnswered: true));
        Assert.Null(After(working, Detour.HoldRounds + 1, isUnreachable: false, hasAnswered: true));
        Assert.Null(After(working, 1, isUnreachable: false, hasAnswered: false));
        Assert.Null(After(booted, 1, isUnreachable: false, hasAnswered: true));
    }

    [Theory]
    [InlineData(true, 0)]
    [InlineData(false, 1)]
    public void A_silent_relay_is_replaced(bool hasAnswered, int expected)
    {
        IPAddress[] relays = [IPAddress.Parse("192.0.2.1"), IPAddress.Parse("192.0.2.2")];

        Assert.Equal(relays[expected], After(new(), 4, isUnreachable: true, hasAnswered)!.RelayAmong(relays));
    }

    private static Detour? After(Detour? detour, int rounds, bool isUnreachable, bool hasAnswered) =>
        Enumerable.Range(0, rounds).Aggregate(detour, (state, _) => state?.Next(isUnreachable, hasAnswered));
}
