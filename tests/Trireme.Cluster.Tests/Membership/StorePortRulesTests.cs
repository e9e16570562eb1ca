using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Cluster.Membership;
using Trireme.Primitives;
using Trireme.TestKit.Network;

namespace Trireme.Cluster.Tests.Membership;

/// <summary>A server that holds a store member, another machine with a pod behind it, and a pod on the server itself.</summary>
public sealed class StorePortRulesTests : IDisposable
{
    private static readonly IPAddress s_server = IPAddress.Parse("10.9.0.1");

    private readonly NetworkNamespace _server = new();
    private readonly NetworkNamespace _machine = new();
    private readonly NetworkNamespace _pod = new();
    private readonly NetworkNamespace _podOfServer = new();
    private readonly List<Socket> _sockets = [];

    public StorePortRulesTests()
    {
        _machine.Ip($"link add eth0 type veth peer name eth0 netns {_server.Name}");
        Connect(_server, "eth0", "10.9.0.1/24");
        Connect(_machine, "eth0", "10.9.0.2/24");
        AddPod(_server, _podOfServer, "10.201.1");
        AddPod(_machine, _pod, "10.201.2");
        _server.Ip("route add 10.201.2.0/24 via 10.9.0.2");
        _machine.Inside("sysctl", "-q -w net.ipv4.ip_forward=1").Succeeded();
        foreach (var machine in new[] { _server, _machine })
        {
            machine.Inside("nft", "-f -", StorePortRules.Script([s_server], IPNetwork.Parse("10.201.0.0/16"))).Succeeded();
        }

        // What a machine does for pods that leave the cluster: without the rules on their own node they would pass for it.
        _machine.Inside("nft", "-f -", "table ip nat { chain postrouting { type nat hook postrouting priority 100; ip saddr 10.201.0.0/16 masquerade; }; }").Succeeded();
    }

    [Theory]
    [InlineData(Ports.EtcdClient)]
    [InlineData(Ports.EtcdPeer)]
    public void Machines_reach_the_store_and_pods_do_not(int port)
    {
        Listen(port);

        Assert.True(Reaches(_machine, port));
        Assert.True(Reaches(_server, port));
        Assert.False(Reaches(_pod, port));
        Assert.False(Reaches(_podOfServer, port));
    }

    // A masqueraded Service connection gets a random source port, which can be one of etcd's.
    [Fact]
    public async Task A_pod_may_answer_a_connection_from_the_stores_port()
    {
        var listener = _pod.Within(() => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));
        var client = _server.Within(() => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));
        _sockets.AddRange([listener, client]);
        listener.Bind(IPEndPoint.Parse("10.201.2.2:8080"));
        listener.Listen();
        client.Bind(new IPEndPoint(s_server, Ports.EtcdClient));

        await client.ConnectAsync(listener.LocalEndPoint!, TestContext.Current.CancellationToken).AsTask()
            .WaitAsync(TimeSpan.FromSeconds(10), TestContext.Current.CancellationToken);

        Assert.True(client.Connected);
    }

    [Fact]
    public void Pods_reach_the_servers_other_ports()
    {
        Listen(Ports.ApiServer);

        Assert.True(Reaches(_pod, Ports.ApiServer));
        Assert.True(Reaches(_podOfServer, Ports.ApiServer));
    }

    [Fact]
    public void A_store_at_an_IPv6_address_is_closed_to_pods_too()
    {
        var server = IPAddress.Parse("fd00:9::1");
        _server.Inside("ip", "-batch -", $"addr add {server}/128 dev lo nodad\naddr add fd00:201::1/128 dev lo nodad").Succeeded();
        _server.Inside("nft", "-f -", StorePortRules.Script([server], AddressRanges.Parse("fd00:201::/48,10.201.0.0/16"))).Succeeded();
        var (listener, machine, pod) = _server.Within(() => (New(), New(), New()));
        _sockets.AddRange([listener, machine, pod]);
        listener.Bind(new IPEndPoint(server, Ports.EtcdClient));
        listener.Listen();
        pod.Bind(IPEndPoint.Parse("[fd00:201::1]:0"));

        machine.Connect(server, Ports.EtcdClient);
        Assert.Equal(SocketError.ConnectionRefused, Assert.ThrowsAny<SocketException>(() => pod.Connect(server, Ports.EtcdClient)).SocketErrorCode);

        static Socket New() => new(AddressFamily.InterNetworkV6, SocketType.Stream, ProtocolType.Tcp);
    }

    [Fact]
    public void Who_holds_too_many_connections_gets_no_more_and_shuts_nobody_else_out()
    {
        Listen(Ports.EtcdClient);
        for (var i = 0; i < StorePortRules.Connections; i++)
        {
            Assert.True(Reaches(_machine, Ports.EtcdClient));
        }

        Assert.False(Reaches(_machine, Ports.EtcdClient));
        Assert.True(Reaches(_server, Ports.EtcdClient));
    }

    public void Dispose()
    {
        _sockets.ForEach(s => s.Dispose());
        foreach (var machine in new[] { _pod, _podOfServer, _machine, _server })
        {
            machine.Dispose();
        }
    }

    private static void Connect(NetworkNamespace machine, string device, string address)
    {
        machine.Ip($"addr add {address} dev {device}");
        machine.Ip($"link set {device} up");
    }

    private static void AddPod(NetworkNamespace machine, NetworkNamespace pod, string network)
    {
        machine.Ip($"link add cni0 type veth peer name eth0 netns {pod.Name}");
        Connect(machine, "cni0", network + ".1/24");
        Connect(pod, "eth0", network + ".2/24");
        pod.Ip($"route add default via {network}.1");
    }

    private void Listen(int port) => _sockets.Add(_server.Within(() =>
    {
        var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.Any, port));
        listener.Listen(2 * StorePortRules.Connections);
        return listener;
    }));

    // The connection stays open, and says nothing.
    private bool Reaches(NetworkNamespace from, int port) => from.Within(() =>
    {
        var client = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        _sockets.Add(client);
        try
        {
            client.Connect(s_server, port);
            return true;
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.ConnectionRefused)
        {
            return false;
        }
    });
}
