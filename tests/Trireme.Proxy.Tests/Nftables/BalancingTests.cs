using System.Net;
using System.Net.Sockets;
using Trireme.Proxy.Nftables;
using Trireme.Proxy.Services;
using Trireme.TestKit.Network;

namespace Trireme.Proxy.Tests.Nftables;

public sealed class BalancingTests
{
    /// <summary>Few are drawn one after the other, many from a map. The bounds are ten standard deviations wide.</summary>
    [Theory]
    [InlineData(3)]
    [InlineData(17)]
    public void Every_backend_gets_its_share_of_the_connections(int count)
    {
        const int Share = 400;
        using var node = new NetworkNamespace();
        node.Ip("addr add 10.201.1.1/24 dev lo");
        node.Ip("route add 10.96.0.0/16 dev lo src 10.201.1.1");
        var backends = Enumerable.Range(2, count).Select(i => new ServiceBackend(IPAddress.Parse($"10.201.1.{i}"), 8080)).ToList();
        var rule = new ServicePortRule { Name = "a", Protocol = ServiceProtocol.Udp, Port = 80, ClusterAddress = IPAddress.Parse("10.96.0.7"), Backends = backends, ExternalBackends = backends };
        node.Inside("nft", "-f -", Ruleset.Build([rule], IPNetwork.Parse("10.201.0.0/16"), IPNetwork.Parse("10.96.0.0/16"), null).ToScript()).Succeeded();

        var arrivals = node.Within(() =>
        {
            using var server = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp) { ReceiveTimeout = 60_000 };
            server.SetSocketOption(SocketOptionLevel.IP, SocketOptionName.PacketInformation, true);
            server.Bind(new IPEndPoint(IPAddress.Any, 8080));
            return Enumerable.Range(10_000, count * Share).Select(port =>
            {
                using var client = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
                client.Bind(new IPEndPoint(IPAddress.Any, port));
                client.SendTo([1], new IPEndPoint(rule.ClusterAddress, 80));
                var (flags, from) = (SocketFlags.None, (EndPoint)new IPEndPoint(IPAddress.Any, 0));
                server.ReceiveMessageFrom(new byte[1], ref flags, ref from, out var packet);
                return packet.Address;
            }).ToList();
        });

        Assert.All(backends, backend => Assert.InRange(arrivals.Count(backend.Address.Equals), Share / 2, Share * 3 / 2));
    }
}
