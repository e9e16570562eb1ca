using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Proxy.Detection;
using Trireme.Proxy.Health;
using Trireme.Proxy.Policies;
using Trireme.Proxy.Tests.Overlay;
using Trireme.TestKit;
using Trireme.TestKit.Client;
using Trireme.TestKit.Network;
using Verdict = Trireme.Component.Reachability.Verdict;

namespace Trireme.Proxy.Tests.Health;

/// <summary>Three dual-stack nodes on a switch, in the real kernel. The first has a pod, and gets the faults.</summary>
public sealed class PodPathTests : IAsyncDisposable
{
    private static readonly IPAddress s_pod = IPAddress.Parse("10.201.1.5");

    private readonly TestApi _api = new();
    private readonly NetworkNamespace _switch = new();
    private readonly NetworkNamespace _pod = new();
    private readonly List<ProbingNode> _nodes = [];

    private ProbingNode Ill => _nodes[0];

    private ProbingNode Other => _nodes[1];

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _nodes)
        {
            await node.DisposeAsync();
            node.Network.Dispose();
        }

        _pod.Dispose();
        _switch.Dispose();
        await _api.DisposeAsync();
    }

    [Fact]
    public async Task A_firewall_that_keeps_established_flows_is_named_on_its_node_despite_network_policies()
    {
        await StartAsync(deniesAll: true);

        // More than one for each peer, so the source port has changed.
        await UntilAsync(() => EstablishedProbeFlows() > 2);

        Filter(Ill.Network, "ip", "policy drop; ct state established,related accept");

        await UntilAsync(() => Ill.Problem?.Reason == NetworkDiagnosis.ForwardingBlocked);
        await UntilAsync(() => Other.View.Addresses.ToString() == "10.201.1.0/24=Unreachable" && Other.Problem is null);
        Ill.Network.Inside("nft", "delete table ip test").Succeeded();
        await UntilAsync(() => _nodes.TrueForAll(node => node.IsHealthy));

        Ill.Network.Inside("sysctl", "-w net.ipv6.conf.all.forwarding=0").Succeeded();
        await UntilAsync(() => Ill.Problem?.Reason == NetworkDiagnosis.ForwardingDisabled);
    }

    [Fact]
    public async Task Lost_large_packets_are_named_and_TCP_passes_until_the_repair_is_undone()
    {
        await StartAsync();

        Filter(_switch, "bridge", "iifname port1 meta length > 1000 drop");

        await UntilAsync(() => Ill.Problem?.Reason == NetworkDiagnosis.LargePacketsDropped && HasRepairs(Other));
        await UntilAsync(() => Other.View.Addresses.UnreachableHosts.Count() == 2);
        await DownloadFromPodAsync();
        Assert.Equal("1", MtuProbing());

        _switch.Inside("nft", "delete table bridge test").Succeeded();
        await UntilAsync(() => Ill.IsHealthy && !HasRepairs(Ill));
        Assert.Equal("0", MtuProbing());

        string MtuProbing() => Ill.Network.Inside("sysctl", "-n net.ipv4.tcp_mtu_probing").Succeeded().Trim();
    }

    [Fact]
    public async Task A_pod_behind_a_cut_link_is_reached_through_the_third_node()
    {
        await StartAsync();

        Filter(_switch, "bridge", "iifname { port1, port2 } oifname { port1, port2 } drop");

        await UntilAsync(() =>
            _nodes[..2].TrueForAll(node => node.Problem?.Reason == NodeProblems.DependencyFailing && HasRepairs(node))
        );
        _nodes.ForEach(node => node.ApplyRoutes());
        await DownloadFromPodAsync();
        Other.Network.Inside("ping", "-c 1 -w 30 fd00:201:0:1::1").Succeeded();
        Assert.Equal(Verdict.Unreachable, Other.View.Addresses.Of(s_pod));
    }

    [Fact]
    public async Task A_probe_pod_works_through_a_tunnel_is_restored_and_yields_its_address_to_a_pod()
    {
        await using var net = new TwoNetworks();
        await net.ConnectAsync();

        // Larger than the tunnel's MTU, which ICMP reports. That is no fault.
        await using var one = new ProbingNode("n1", net.One.Node, net.Api, mtu: 1500);
        await using var two = new ProbingNode("n2", net.Two.Node, net.Api, mtu: 1500);
        await UntilAsync(() => one.IsHealthy && two.IsHealthy);

        one.Network.Ip("link delete veth-probe");
        await UntilAsync(() => HasLink() && one.IsHealthy && two.IsHealthy);

        one.Lease("10.201.1.254");
        Filter(net.Router, "ip", "ip length > 1400 drop");
        await UntilAsync(() => !HasLink() && one.View.NetworksWith(PathHealth.LargePacketsDropped).Any());

        bool HasLink() => one.Network.Inside("ip", "link show veth-probe").ExitCode == 0;
    }

    private static void Filter(NetworkNamespace network, string family, string rules) =>
        network
            .Inside(
                "nft",
                "-f -",
                $"table {family} test {{ chain forward {{ type filter hook forward priority 0; {rules}; }}; }}"
            )
            .Succeeded();

    private static bool HasRepairs(ProbingNode node) =>
        node.Network.Inside("nft", "list table inet trireme-repair").ExitCode == 0;

    private static Node NodeOf(int n) =>
        new()
        {
            Metadata = new() { Name = $"n{n}" },
            Spec = new() { PodCIDR = $"10.201.{n}.0/24", PodCIDRs = [$"10.201.{n}.0/24", $"fd00:201:0:{n}::/64"] },
            Status = new()
            {
                Addresses =
                [
                    new() { Type = "InternalIP", Address = $"10.99.1.{n}" },
                    new() { Type = "InternalIP", Address = $"fd00:99::{n}" },
                ],
            },
        };

    private int EstablishedProbeFlows() =>
        Ill
            .Network.Inside("conntrack", "-L -p udp -s 10.201.1.254 --dport 7447 -u SEEN_REPLY")
            .Succeeded()
            .Count(character => character == '\n');

    private async Task UntilAsync(Func<bool> condition)
    {
        try
        {
            await Eventually.HoldsAsync(condition, "the nodes reach the expected state");
        }
        catch (TimeoutException e)
        {
            var states = _nodes.Select(node =>
                $"{node.Sockets.PodMtu} {node.Problem} {string.Join(' ', node.View.Peers.SelectMany(peer => peer.Paths))}"
            );
            throw new TimeoutException(string.Join('\n', states), e);
        }
    }

    private async Task StartAsync(bool deniesAll = false)
    {
        int[] numbers = [1, 2, 3];
        _switch.Ip("link add br0 up type bridge mcast_snooping 0");
        Array.ForEach(numbers, n => _api.Seed(NodeOf(n)));
        _nodes.AddRange(numbers.Select(n => new ProbingNode($"n{n}", Connect(n), _api)));
        Ill.Network.Ip($"link add veth0 up master cni0 type veth peer name eth0 netns {_pod.Name}");

        // Without segmentation offload, so that the switch sees packets of their real size.
        _pod.Inside(
                "ip",
                "-batch -",
                $"addr add {s_pod}/24 dev eth0\nlink set eth0 up gso_max_segs 1\nroute add default via 10.201.1.1"
            )
            .Succeeded();
        NetworkPolicy denyAll = new()
        {
            Metadata = new() { Namespace = "x", Name = "deny" },
            Spec = new() { PolicyTypes = ["Ingress", "Egress"] },
        };
        foreach (var node in _nodes)
        {
            var world = new PolicyWorld(node.Options, [], [], _api.PeekAll<Node>());
            var plan = deniesAll ? PolicyPlanner.Plan(world, [denyAll], []).Plan : PolicyPlan.None;
            node.Network.Inside("nft", "-f -", NftTable.Of(plan, []).ToScript()).Succeeded();
            node.ApplyRoutes();
        }

        await UntilAsync(() => _nodes.TrueForAll(node => node.IsHealthy));
    }

    private NetworkNamespace Connect(int n)
    {
        var node = new NetworkNamespace();
        node.Inside(
                "sysctl",
                "-w net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0"
            )
            .Succeeded();
        _switch.Ip($"link add port{n} up master br0 type veth peer name eth0 netns {node.Name}");
        var commands = $"""
            link set eth0 up
            addr add 10.99.1.{n}/24 dev eth0
            addr add fd00:99::{n}/64 dev eth0 nodad
            link add cni0 address 02:00:00:00:00:01 up type bridge
            addr add 10.201.{n}.1/24 dev cni0
            addr add fd00:201:0:{n}::1/64 dev cni0 nodad
            """;
        node.Inside("ip", "-batch -", commands).Succeeded();
        return node;
    }

    private async Task DownloadFromPodAsync()
    {
        using var deadline = Eventually.Deadline();
        using var listener = _pod.Within(() => new Socket(SocketType.Stream, ProtocolType.Tcp));
        using var client = Other.Network.Within(() => new Socket(SocketType.Stream, ProtocolType.Tcp));
        listener.Bind(new IPEndPoint(s_pod, 80));
        listener.Listen();
        await client.ConnectAsync(s_pod, 80, deadline.Token);
        using var server = await listener.AcceptAsync(deadline.Token);
        await server.SendAsync(new byte[20_000], deadline.Token);
        await using var stream = new NetworkStream(client);
        await stream.ReadExactlyAsync(new byte[20_000], deadline.Token);
    }
}
