using System.Net;
using System.Net.Sockets;
using Trireme.Api.Models.Core.V1;

namespace Trireme.Proxy.Tests.Overlay;

public sealed class DualStackTunnelTests
{
    [Fact]
    public async Task One_tunnel_carries_both_families_past_a_router_that_knows_no_IPv6()
    {
        await using var net = new TwoNetworks();
        foreach (var (n, machine) in new[] { (1, net.One), (2, net.Two) })
        {
            var node = net.Api.Peek<Node>(null, $"n{n}")!;
            net.Api.Remove<Node>(null, $"n{n}");
            var spec = new NodeSpec { PodCIDR = $"{machine.Range}", PodCIDRs = [$"{machine.Range}", $"fd00:201:0:{n}::/64"] };
            net.Api.Seed(new Node { Metadata = new() { Name = $"n{n}" }, Spec = spec, Status = node.Status });
            machine.Node.Inside("sysctl", "-w net.ipv6.conf.all.forwarding=1").Succeeded();
            machine.Node.Ip($"addr add fd00:201:0:{n}::1/64 dev cni0 nodad");
            machine.Pod.Inside("ip", "-batch -", $"addr add fd00:201:0:{n}::5/64 dev eth0 nodad\nroute add default via fd00:201:0:{n}::1").Succeeded();
        }

        await net.ConnectAsync();

        net.One.Reach();
        using var listener = net.Two.Pod.Within(() => new Socket(AddressFamily.InterNetworkV6, SocketType.Stream, ProtocolType.Tcp));
        listener.Bind(IPEndPoint.Parse("[fd00:201:0:2::5]:80"));
        listener.Listen();
        using var patience = new CancellationTokenSource(TimeSpan.FromSeconds(30));
        foreach (var from in new[] { net.One.Pod, net.One.Node })
        {
            using var client = from.Within(() => new Socket(AddressFamily.InterNetworkV6, SocketType.Stream, ProtocolType.Tcp));
            await client.ConnectAsync(listener.LocalEndPoint!, patience.Token);
        }
    }
}
