using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Primitives;
using Trireme.Proxy.Services;
using Trireme.TestKit;
using Trireme.TestKit.Network;

namespace Trireme.Proxy.Tests.Services;

public sealed class NodeLocalDnsTests
{
    [Fact]
    public async Task A_server_that_hangs_is_bypassed_until_it_answers_and_for_longer_the_next_time()
    {
        var services = IPNetwork.Parse("10.96.0.0/16");
        var address = new IPEndPoint(ClusterDefaults.NodeLocalDnsFor(services), 53);
        using var deadline = Eventually.Deadline();
        using var node = new NetworkNamespace();
        using var pod = new NetworkNamespace();
        node.Connect("10.201.1.1/24", pod, "10.201.1.5/24");
        node.Ip(NodeLocalDns.Route(services));
        pod.Ip("route add default via 10.201.1.1");
        const string ToReplica =
            "table ip test { chain dns { type nat hook prerouting priority -100; udp dport 53 dnat to 10.201.1.1:54; }; }";
        node.Inside("nft", "-f -", NodeLocalDns.Script(AddressRanges.Parse("10.201.0.0/16"), services) + ToReplica)
            .Succeeded();
        node.Inside(
                "nft",
                "-f -",
                NodeLocalDns.Script(AddressRanges.Parse("fd00:201::/48"), IPNetwork.Parse("fd00:96::/112"))
            )
            .Succeeded();
        using var local = node.Within(() => new UdpClient(address));
        using var replica = node.Within(() => new UdpClient(54));
        using var client = pod.Within(() => new UdpClient(0));

        await client.SendAsync(new byte[1], address, deadline.Token);
        var first = await local.ReceiveAsync(deadline.Token);
        await Eventually.HoldsAsync(() => client.Send([1], address) > 0 && replica.Available > 0, "a replica is asked");

        while (local.Available > 0)
        {
            await local.ReceiveAsync(deadline.Token);
        }

        await local.SendAsync(first.Buffer, first.RemoteEndPoint, deadline.Token);
        Assert.DoesNotContain(
            "elements",
            node.Inside("nft", "list set ip trireme-dns silent").Succeeded(),
            StringComparison.Ordinal
        );
        await client.SendAsync(new byte[2], address, deadline.Token);
        Assert.Equal(2, (await local.ReceiveAsync(deadline.Token)).Buffer.Length);

        while (replica.Available > 0)
        {
            await replica.ReceiveAsync(deadline.Token);
        }

        await Eventually.HoldsAsync(() => client.Send([1], address) > 0 && replica.Available > 0, "it fails again");
        await local.SendAsync(first.Buffer, first.RemoteEndPoint, deadline.Token);
        await client.SendAsync(new byte[3], address, deadline.Token);
        while ((await replica.ReceiveAsync(deadline.Token)).Buffer.Length != 3)
        {
            // An earlier query.
        }
    }
}
