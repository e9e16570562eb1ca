using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Proxy.Detection;
using Trireme.Proxy.Overlay;
using Trireme.TestKit;
using Trireme.TestKit.Network;

namespace Trireme.Proxy.Tests.Overlay;

/// <summary>Tunnels in the real kernel.</summary>
public sealed class OverlayTests
{
    [Fact]
    public async Task Pods_reach_each_other_over_a_narrow_path_also_after_a_flush_and_a_start_without_api()
    {
        await using var net = new TwoNetworks();

        // It says nothing of what it drops.
        net.Router.Inside("nft", "-f -", "table ip test { chain forward { type filter hook forward priority 0; ip length > 1403 drop; }; }").Succeeded();
        await net.ConnectAsync();

        Assert.Equal((1353, 1353), (net.One.Keeper.PodMtu, net.Two.Keeper.PodMtu));
        Assert.Contains("mtu 1353", net.One.Pod.Inside("ip", "link show eth0").Succeeded(), StringComparison.Ordinal);
        net.One.Reach(1353);

        // Pods that believe in more are told less when they connect.
        Array.ForEach([net.One.Pod, net.Two.Pod], pod => pod.Ip("link set eth0 mtu 1500"));
        using (var listener = net.Two.Pod.Within(() => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp)))
        using (var client = net.One.Pod.Within(() => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp)))
        {
            listener.Bind(IPEndPoint.Parse("10.201.2.5:80"));
            listener.Listen();
            await client.ConnectAsync(listener.LocalEndPoint!, TestContext.Current.CancellationToken);
            var segment = new byte[4];
            client.GetRawSocketOption(6, 2, segment); // TCP_MAXSEG
            Assert.InRange(BitConverter.ToInt32(segment), 1200, 1353 - 40);
        }

        net.One.Node.Inside("ip", "-batch -", "route flush proto 85\nneigh flush dev trireme-vxlan nud permanent").Succeeded();
        await net.One.RoundAsync(isCheck: true);
        net.One.Reach();

        net.Two.Node.Ip("link del trireme-vxlan");
        net.Two.Node.Inside("nft", "flush ruleset").Succeeded();
        Assert.True(net.Two.Start().Carries(net.One.Range));
        await net.Two.RoundAsync(hasApi: false);
        net.Two.Reach(1353);
    }

    [Fact]
    public async Task A_subnet_that_never_carried_pods_gets_tunnels_until_they_are_switched_off()
    {
        await using var net = new TwoNetworks();
        net.JoinSubnets();

        // A route that once worked has a fault, which a tunnel would hide.
        net.One.Keeper.Report(new([(net.Two.Range, PathHealth.Broken)]));
        await net.UntilAsync(() => true, "both have looked");
        Assert.All(net.Api.PeekAll<Node>(), node => Assert.Null(OverlayOffer.Of(node)));

        // So would a tunnel to one neighbour while another works.
        net.Api.Seed(new Node { Metadata = new() { Name = "n3" }, Spec = new() { PodCIDR = "10.201.3.0/24" }, Status = new() { Addresses = [new() { Type = "InternalIP", Address = "10.99.3.2" }] } });
        net.One.Keeper.Report(new([(net.Two.Range, PathHealth.NeverAnswered), (IPNetwork.Parse("10.201.3.0/24"), PathHealth.Healthy)]));
        await net.One.RoundAsync();
        Assert.All(net.Api.PeekAll<Node>(), node => Assert.Null(OverlayOffer.Of(node)));

        net.One.Keeper.Report(new([(net.Two.Range, PathHealth.NeverAnswered)]));
        await net.ConnectAsync();
        net.Two.Reach();

        net.One.Start();
        await net.One.RoundAsync();
        Assert.True(net.One.Keeper.Carries(net.Two.Range), "a new process has no evidence, and keeps the tunnel");

        net.One.Start(OverlayMode.Never);
        await net.One.RoundAsync();
        net.One.Start();
        await net.UntilAsync(() => net.Api.PeekAll<Node>().All(node => OverlayOffer.Of(node) is null), "both route directly");
    }

    [Fact]
    public async Task Neither_strangers_nor_pods_send_into_a_tunnel()
    {
        await using var net = new TwoNetworks();
        await net.ConnectAsync();
        net.Two.Node.Inside("nft", "-f -", "table ip test { chain out { type nat hook postrouting priority 100; ip saddr 10.201.2.0/24 masquerade; }; }").Succeeded();
        net.One.Pod.Ip("addr add 10.99.2.2/32 dev lo");
        net.One.Node.Inside("nft", "-f -", """
            table ip test {
            counter attacks { }
            counter honest { }
            chain port { type nat hook prerouting priority -100; udp dport 30000 dnat to 10.99.1.2:8484; }
            chain input { type filter hook input priority 10; udp dport 8484 udp length 9 counter name attacks; udp length 10 counter name honest; }
            }
            """).Succeeded();

        await AttackAsync(1);
        Assert.Equal(0, Count("attacks"));

        // Without the rules every one of them arrives.
        Array.ForEach([net.One.Node, net.Two.Node], node => node.Inside("nft", "delete table inet trireme-overlay").Succeeded());
        await AttackAsync(2);
        await Eventually.HoldsAsync(() => Count("attacks") == 4, "all arrive");

        async Task AttackAsync(int round)
        {
            // A stranger; a pod under its node's address, straight and through a node port; a pod that pretends to be the other node. Behind each, on its way, one that may pass.
            foreach (var (from, address, port) in new[] { (net.Router, "10.99.1.1", 8484), (net.Two.Pod, "10.201.2.5", 8484), (net.Two.Pod, "10.201.2.5", 30000), (net.One.Pod, "10.99.2.2", 8484) })
            {
                using var socket = from.Within(() => new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp));
                socket.Bind(new IPEndPoint(IPAddress.Parse(address), 0));
                socket.SendTo([1], new IPEndPoint(IPAddress.Parse("10.99.1.2"), port));
                socket.SendTo([1, 2], IPEndPoint.Parse("10.99.1.2:9"));
            }

            await Eventually.HoldsAsync(() => Count("honest") == 4 * round, "what was sent behind them has arrived");
        }

        int Count(string counter) => int.Parse(net.One.Node.Inside("nft", "list counter ip test " + counter).Succeeded().Split("packets ")[1].Split(' ')[0], CultureInfo.InvariantCulture);
    }

    [Fact]
    public async Task No_pod_takes_the_tunnel_away_by_a_host_port()
    {
        await using var net = new TwoNetworks();
        GiveHostPort(net, Ports.Vxlan);

        await net.ConnectAsync();

        net.One.Reach();
    }

    [Fact]
    public async Task Where_a_firewall_keeps_the_tunnel_shut_pods_go_on_through_a_router_that_knows_them()
    {
        const string Shut = "table ip test { chain forward { type filter hook forward priority 0; udp dport 8484 drop; }; }";
        await using var net = new TwoNetworks();
        net.Router.Inside("ip", "-batch -", "route add 10.201.1.0/24 via 10.99.1.2\nroute add 10.201.2.0/24 via 10.99.2.2").Succeeded();
        net.Router.Inside("nft", "-f -", Shut).Succeeded();

        await net.UntilAsync(() => Has(net.One.Node) && Has(net.Two.Node), "both have tried");
        net.One.Reach(1500);

        net.Router.Inside("nft", "flush ruleset").Succeeded();
        await net.ConnectAsync();
        net.Router.Inside("nft", "-f -", Shut).Succeeded();
        await net.UntilAsync(() => !net.One.Keeper.Carries(net.Two.Range) && !net.Two.Keeper.Carries(net.One.Range), "the tunnel is given up");
        net.One.Reach(1500);

        net.One.Start(OverlayMode.Never);
        await net.UntilAsync(() => !Has(net.One.Node) && !Has(net.Two.Node), "both ends are gone");
        Assert.Null(net.Api.Peek<Node>(null, "n1")!.Metadata.Annotations?.GetValueOrDefault(OverlayOffer.Annotation));
        Assert.Equal("", net.One.Node.Inside("nft", "list tables").Succeeded());

        static bool Has(NetworkNamespace node) => node.Inside("ip", "link show trireme-vxlan").ExitCode == 0;
    }

    /// <summary>With wireguard-go, which takes the same configuration as the kernel and runs on every one.</summary>
    [Fact]
    public async Task Nodes_that_both_have_WireGuard_encrypt()
    {
        await using var net = new TwoNetworks(mayEncrypt: true);
        var daemons = new[] { net.One, net.Two }.Select(m => (Socket: $"/var/run/wireguard/{m.WireGuard}.sock", Process: Process.Start(
            new ProcessStartInfo("nsenter", ["--net=/run/netns/" + m.Node.Name, "wireguard-go", "-f", m.WireGuard]) { RedirectStandardError = true, RedirectStandardOutput = true })!)).ToList();
        try
        {
            await Eventually.HoldsAsync(() => daemons.TrueForAll(d => File.Exists(d.Socket)), "both listen");
            net.Router.Inside("nft", "-f -", "table ip test { chain forward { type filter hook forward priority 0; udp dport != 51884 drop; }; }").Succeeded();
            GiveHostPort(net, Ports.WireGuard);

            // One after the other: two that greet each other in the same moment try again after five seconds.
            await net.One.RoundAsync();
            await net.Two.RoundAsync();
            await net.ConnectAsync();

            Assert.Equal(1440, net.One.Keeper.PodMtu);
            net.One.Reach(1440);
            net.One.ReachFromHost();
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(net.One.State["proxy/wireguard.key"]));

            var offer = OverlayOffer.Of(net.Api.Peek<Node>(null, "n1")!);
            net.One.Start();
            await net.One.RoundAsync();
            Assert.Equal(offer, OverlayOffer.Of(net.Api.Peek<Node>(null, "n1")!));
            net.Two.Reach();
        }
        finally
        {
            foreach (var (socket, process) in daemons)
            {
                process.Kill();
                await process.WaitForExitAsync(CancellationToken.None);
                process.Dispose();
                File.Delete(socket);
            }
        }
    }

    /// <summary>As the runtime's plugin does for a pod that asks for it, on both nodes.</summary>
    private static void GiveHostPort(TwoNetworks net, int port)
    {
        foreach (var (node, pod) in new[] { (net.One.Node, "10.201.1.5"), (net.Two.Node, "10.201.2.5") })
        {
            node.Inside("nft", "-f -", $$"""table ip test { chain port { type nat hook prerouting priority -100; fib daddr type local udp dport {{port}} dnat to {{pod}}; }; }""").Succeeded();
        }
    }
}
