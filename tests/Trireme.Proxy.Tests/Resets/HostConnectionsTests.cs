using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Trireme.Proxy.Resets;
using Trireme.TestKit;
using Trireme.TestKit.Network;

namespace Trireme.Proxy.Tests.Resets;

/// <summary>A node, its pod, and another machine with two backends, in the real kernel.</summary>
public sealed class HostConnectionsTests : IDisposable
{
    private readonly NetworkNamespace _node = new();
    private readonly NetworkNamespace _pod = new();
    private readonly NetworkNamespace _other = new();
    private readonly List<Socket> _sockets = [];

    [Fact]
    public async Task Clients_that_only_wait_are_told_in_pods_and_on_the_host_and_nobody_else_is()
    {
        _node.Connect("10.99.1.1/24", _other, "10.99.1.2/24");
        _other.Ip("route add default via 10.99.1.1");
        _node.Inside("sysctl", "-w net.ipv4.ip_forward=1").Succeeded();
        _node.Inside("ip", "-batch -", $"""
            route add default via 10.99.1.2
            link add cni0 type bridge
            addr add 10.201.1.1/24 dev cni0
            link add veth0 master cni0 type veth peer name eth0 netns {_pod.Name}
            link set veth0 up
            link set cni0 up
            """).Succeeded();
        _pod.Inside("ip", "-batch -", "addr add 10.201.1.5/24 dev eth0\nlink set eth0 up\nroute add default via 10.201.1.1").Succeeded();
        _node.Inside("nft", "-f -", """
            table ip test {
            chain translate { ip daddr 10.96.0.1 tcp dport 443 dnat to 10.99.1.2:6443; ip daddr 10.96.0.2 tcp dport 443 dnat to 10.99.1.2:6443; }
            chain prerouting { type nat hook prerouting priority -100; jump translate; }
            chain output { type nat hook output priority -100; jump translate; }
            }
            """).Succeeded();

        // It never accepts, as a server that hangs.
        var hung = Open(_other, AddressFamily.InterNetwork);
        hung.Bind(IPEndPoint.Parse("10.99.1.2:6443"));
        hung.Listen();
        Socket[] lost = [Connect(_pod, "10.96.0.1:443"), Connect(_pod, "10.96.0.1:443", AddressFamily.InterNetworkV6), Connect(_node, "10.96.0.1:443")];
        Socket[] others = [Connect(_pod, "10.96.0.2:443"), Connect(_node, "10.99.1.2:6443")];
        using var deadline = Eventually.Deadline();
        var waiting = lost.Select(s => s.ReceiveAsync(new byte[1], deadline.Token).AsTask()).ToList();

        await _node.RunWithinAsync(async () =>
        {
            var host = new HostConnections(new FakeTimeProvider());
            IReadOnlyList<TcpFlow> flows = [];
            await Eventually.HoldsAsync(async () => (flows = await host.ReadAsync(deadline.Token)).Count(f => f.IsEstablished) == 4, "the translated ones are known");
            Assert.Equal((Knock.Accepted, Knock.Refused), (await host.KnockAsync(flows[0].Backend, deadline.Token), await host.KnockAsync(IPEndPoint.Parse("10.99.1.2:1"), deadline.Token)));

            // Its machine dies: nothing comes from there any more.
            _other.Ip("addr flush dev eth0");
            Assert.Null(await host.ResetAsync([.. flows.Where(f => f.Destination.ToString() == "10.96.0.1:443")], deadline.Token));
            Assert.Equal("10.96.0.2:443", Assert.Single(await host.ReadAsync(deadline.Token)).Destination.ToString());
        });

        foreach (var client in waiting)
        {
            await Assert.ThrowsAsync<SocketException>(() => client);
        }

        Assert.All(others, s => Assert.False(s.Poll(0, SelectMode.SelectRead)));
    }

    [Fact]
    public async Task Only_the_given_flow_of_IPv6_is_forgotten()
    {
        _node.Ip("link set lo up");
        _node.Inside("ip", "-batch -", "addr add fd00::1/128 dev lo nodad\naddr add fd00::2/128 dev lo nodad").Succeeded();
        _node.Inside("nft", "-f -", "table ip6 test {\nchain output { type nat hook output priority -100; ip6 daddr fd00::2 dnat to fd00::1; }\n}").Succeeded();
        var server = Open(_node, AddressFamily.InterNetworkV6);
        server.Bind(IPEndPoint.Parse("[fd00::1]:443"));
        server.Listen();
        Connect(_node, "[fd00::2]:443", AddressFamily.InterNetworkV6);
        Connect(_node, "[fd00::2]:443", AddressFamily.InterNetworkV6);
        using var deadline = Eventually.Deadline();

        await _node.RunWithinAsync(async () =>
        {
            var host = new HostConnections(new FakeTimeProvider());
            var flows = await host.ReadAsync(deadline.Token);
            var halfOpen = flows[0] with { IsEstablished = false };

            Assert.Null(await host.ResetAsync([halfOpen, halfOpen], deadline.Token));
            Assert.Equal([flows[1]], await host.ReadAsync(deadline.Token));
        });
    }

    public void Dispose()
    {
        _sockets.ForEach(s => s.Dispose());
        Array.ForEach([_node, _pod, _other], n => n.Dispose());
    }

    private Socket Open(NetworkNamespace space, AddressFamily family)
    {
        _sockets.Add(space.Within(() => new Socket(family, SocketType.Stream, ProtocolType.Tcp)));
        return _sockets[^1];
    }

    // Java and .NET reach IPv4 through sockets of IPv6.
    private Socket Connect(NetworkNamespace space, string to, AddressFamily family = AddressFamily.InterNetwork)
    {
        var socket = Open(space, family);
        if (family == AddressFamily.InterNetworkV6)
        {
            socket.DualMode = true;
        }

        socket.Connect(IPEndPoint.Parse(to));
        return socket;
    }
}
