using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Primitives;
using Trireme.Proxy.Nftables;
using Trireme.Proxy.PodNetwork;
using Trireme.Proxy.Services;
using Trireme.Proxy.Tests.Services;
using Trireme.TestKit.Network;

namespace Trireme.Proxy.Tests.Nftables;

/// <summary>A node of two families in the real kernel, between a pod and a client outside.</summary>
public sealed class DualStackTests : IDisposable
{
    private static readonly AddressRanges s_pods = AddressRanges.Parse("10.201.0.0/16,fd00:201::/48");
    private static readonly AddressRanges s_services = AddressRanges.Parse("10.96.0.0/16,fd00:96::/112");

    private readonly NetworkNamespace _node = new();
    private readonly NetworkNamespace _pod = new();
    private readonly NetworkNamespace _client = new();
    private readonly HostTools _host = new(NullLogger<HostTools>.Instance) { Families = [.. s_pods.Families] };
    private readonly Socket _server;

    public DualStackTests()
    {
        foreach (var machine in new[] { _node, _pod, _client })
        {
            machine.Inside("sysctl", "-w net.ipv6.conf.default.accept_dad=0 net.ipv6.conf.default.accept_ra=1").Succeeded();
        }

        Connect("cni0", _pod, "10.201.1.", "fd00:201:0:1::");
        Connect("eth0", _client, "10.9.0.", "fd00:9::");
        _node.Inside("ip", "-batch -", "route add default via 10.9.0.2\nroute add default via fd00:9::2").Succeeded();
        _server = Listen(_pod);
    }

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("None")]
    [InlineData("ClientIP")]
    public async Task Every_way_to_a_service_is_open_in_both_families(string affinity)
    {
        var service = Web();
        service.Spec!.SessionAffinity = affinity;
        await _node.RunWithinAsync(() => _host.EnableForwardingAsync(Cancelled));
        Apply(Rules(service).ToScript());

        foreach (var (cluster, balancer, node, gateway) in new[] { ("10.96.0.7", "192.0.2.7", "10.9.0.1", "10.201.1.1"), ("fd00:96::7", "2001:db8::7", "fd00:9::1", "fd00:201:0:1::1") })
        {
            Assert.Equal(node, await SeenAsAsync(_node, cluster, 80));
            Assert.Equal(gateway, await SeenAsAsync(_client, node, 30080));
            Assert.Equal(gateway, await SeenAsAsync(_client, balancer, 80));
            Assert.Equal(SocketError.ConnectionRefused, (await Assert.ThrowsAsync<SocketException>(() => SeenAsAsync(_pod, cluster, 81))).SocketErrorCode);
        }

        // A pod that is sent to itself must not answer itself directly.
        Apply(Ruleset.Build(RulesOf(service, "TCP", "fd00:201:0:1::2"), s_pods, s_services, IPNetwork.Parse("fd00:201:0:1::/64")).ToScript());
        Assert.Equal("fd00:201:0:1::1", await SeenAsAsync(_pod, "fd00:96::7", 80));
        using var outside = Listen(_client);
        Assert.Equal("fd00:9::1", await SeenAsAsync(_pod, "fd00:9::2", 8080, outside));
    }

    [Fact]
    public async Task A_client_keeps_its_address_under_the_local_policy()
    {
        var service = Web();
        (service.Spec!.ExternalTrafficPolicy, service.Spec.LoadBalancerSourceRanges) = ("Local", ["10.9.0.0/24", "fd00:9::/64", "fd00:9::/80"]);
        await _node.RunWithinAsync(() => _host.EnableForwardingAsync(Cancelled));
        Apply(Rules(service).ToScript());

        Assert.Equal("fd00:9::2", await SeenAsAsync(_client, "2001:db8::7", 80));
        Assert.Equal("10.9.0.2", await SeenAsAsync(_client, "192.0.2.7", 80));
        Assert.Contains("ip6 saddr != fd00:9::/64 drop", Listing().Replace("{ ", "", StringComparison.Ordinal).Replace(" }", "", StringComparison.Ordinal), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Both_tables_follow_changes_and_are_taken_over_from_an_earlier_process()
    {
        var single = Web();
        single.Spec!.ClusterIPs = ["10.96.0.7"];
        var (both, one) = (Rules(Web()), Rules(single));
        Apply(one.ToScript());

        Apply(both.ToScriptFrom(one));
        Assert.Equal("fd00:9::1", await SeenAsAsync(_node, "fd00:96::7", 80));

        await _node.RunWithinAsync(async () => Apply(one.ToScriptOver(await _host.ReadDefinitionsAsync(Cancelled))));
        Assert.DoesNotContain("svc-", Listing(), StringComparison.Ordinal);
        Assert.Equal("10.9.0.1", await SeenAsAsync(_node, "10.96.0.7", 80));

        await _node.RunWithinAsync(async () => Assert.True(await _host.HasRulesAsync(Cancelled)));
        Apply($"flush table ip6 {Ruleset.Table}");
        await _node.RunWithinAsync(async () => Assert.False(await _host.HasRulesAsync(Cancelled)));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(17)]
    public void No_address_that_a_tenant_names_makes_the_kernel_refuse_the_rules(int backends)
    {
        var service = Web();
        (service.Spec!.ClusterIPs![1], service.Spec.ExternalIPs) = ("fd00:96::5efe:1:7", ["2001:db8::5efe:1:7"]);
        service.Spec.LoadBalancerSourceRanges = ["::ffff:0:1:0/112"];

        Apply(Ruleset.Build(RulesOf(service, "TCP", [.. Enumerable.Range(1, backends).Select(i => $"fd00:201::5efe:1:{i}")]), s_pods, s_services, null).ToScript());

        Assert.Contains("fd00:201::5efe:1:1", Listing(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Only_flows_to_a_backend_that_is_gone_are_forgotten()
    {
        var service = Web();
        service.Spec!.Ports![0].Protocol = "UDP";
        var (before, after) = (RulesOf(service, "UDP", "fd00:201:0:1::2"), RulesOf(service, "UDP", "fd00:201:0:1::3"));
        Apply(Ruleset.Build(before, s_pods, s_services, null).ToScript());
        foreach (var node in new[] { "10.9.0.1", "fd00:9::1" })
        {
            using var socket = _node.Within(() => new Socket(SocketType.Dgram, ProtocolType.Udp));
            await socket.SendToAsync(new byte[1], new IPEndPoint(IPAddress.Parse(node), 30080), Cancelled);
        }

        await _node.RunWithinAsync(async () =>
        {
            var flows = await _host.ReadFlowsAsync(Cancelled);
            Assert.Equal(2, flows.Count);
            await _host.ForgetFlowsAsync(Assert.Single(StaleFlows.Of(flows, before, after)), Cancelled);
            Assert.Equal("10.201.1.2", Assert.Single(await _host.ReadFlowsAsync(Cancelled)).Backend.ToString());
        });
    }

    [Fact]
    public async Task Each_range_of_another_node_is_routed_to_its_address_of_that_family()
    {
        Node[] nodes =
        [
            NodeOf("n1", "10.201.1.0/24 fd00:201:0:1::/64", "10.9.0.1 fd00:9::1"), NodeOf("n2", "10.201.2.0/24 fd00:201:0:2::/64", "10.9.0.2 fd00:9::2"),
            NodeOf("n3", "10.201.3.0/24 fd00:201:0:3::/64", "10.9.0.3"), NodeOf("thief", "10.201.4.0/24 fd00:201:0:2:8000::/65", "10.9.0.4 fd00:9::4"),
        ];
        var ranges = PodRanges.Of(nodes, "n1", s_pods);
        Assert.Equal(("10.201.1.0/24,fd00:201:0:1::/64", "thief"), (ranges.Own?.ToString(), Assert.Single(ranges.Refusals).About.Metadata.Name));

        await _node.RunWithinAsync(async () =>
        {
            Assert.Null(await _host.ApplyRoutesAsync(NodeRoutes.ToBatch(NodeRoutes.Build(ranges.Others)), Cancelled));
            Assert.Equal(
                ["10.201.2.0/24 10.9.0.2", "10.201.3.0/24 10.9.0.3", "10.201.4.0/24 10.9.0.4", "fd00:201:0:2::/64 fd00:9::2"],
                (await _host.ReadRoutesAsync(Cancelled))!.Select(r => $"{r.Key} {r.Value}").Order(StringComparer.Ordinal));
        });

        static Node NodeOf(string name, string ranges, string addresses) => new()
        {
            Metadata = new() { Name = name },
            Spec = new() { PodCIDR = ranges.Split(' ')[0], PodCIDRs = [.. ranges.Split(' ')] },
            Status = new() { Addresses = [.. addresses.Split(' ').Select(a => new NodeAddress { Type = "InternalIP", Address = a })] },
        };
    }

    [Fact]
    public async Task A_node_that_forwards_goes_on_listening_to_its_routers_and_never_to_pods()
    {
        await _node.RunWithinAsync(() => _host.EnableForwardingAsync(Cancelled));

        var settings = _node.Inside("sysctl", "-n net.ipv6.conf.eth0.forwarding net.ipv6.conf.eth0.accept_ra net.ipv6.conf.cni0.accept_ra net.ipv6.conf.default.accept_ra");
        Assert.Equal("1\n2\n1\n1\n", settings.Succeeded());
    }

    [Theory]
    [InlineData("ipv4.ip_forward")]
    [InlineData("ipv6.conf.all.forwarding")]
    [InlineData("bridge.bridge-nf-call-iptables")]
    [InlineData("bridge.bridge-nf-call-ip6tables")]
    public Task A_setting_that_somebody_switches_off_is_missed_and_made_again(string setting) => _node.RunWithinAsync(async () =>
    {
        await _host.EnableForwardingAsync(Cancelled);
        Assert.True(_host.IsForwarding());

        _node.Inside("sysctl", $"-w net.{setting}=0").Succeeded();
        Assert.False(_host.IsForwarding());

        await _host.EnableForwardingAsync(Cancelled);
        Assert.Equal("1\n", _node.Inside("sysctl", $"-n net.{setting}").Succeeded());
    });

    public void Dispose()
    {
        _server.Dispose();
        _node.Dispose();
        _pod.Dispose();
        _client.Dispose();
    }

    private static Service Web()
    {
        var service = ServiceMapTests.Web();
        (service.Spec!.Type, service.Spec.ClusterIPs, service.Spec.Ports![0].NodePort) = ("LoadBalancer", ["10.96.0.7", "fd00:96::7"], 30080);
        service.Status = new() { LoadBalancer = new() { Ingress = [new() { Ip = "192.0.2.7" }, new() { Ip = "2001:db8::7" }] } };
        return service;
    }

    // Two backends for IPv6, which are one pod: a choice is written otherwise than a single one.
    private static Ruleset Rules(Service service) =>
        Ruleset.Build(RulesOf(service, "TCP", "fd00:201:0:1::2", "fd00:201:0:1::12"), s_pods, s_services, AddressRanges.Parse("10.201.1.0/24,fd00:201:0:1::/64"));

    private static IReadOnlyList<ServicePortRule> RulesOf(Service service, string protocol, params string[] ofIPv6)
    {
        EndpointSlice[] slices = [ServiceMapTests.Slice(ServiceMapTests.Pod("10.201.1.2")), ServiceMapTests.Slice([.. ofIPv6.Select(a => ServiceMapTests.Pod(a))])];
        (slices[1].AddressType, slices[0].Ports![0].Protocol, slices[1].Ports![0].Protocol) = ("IPv6", protocol, protocol);
        var (rules, refusals) = ServiceMap.Build([service], slices, "n1", new ReservedAddresses(s_pods, s_services, new HashSet<IPAddress>()));
        Assert.Empty(refusals);
        return rules;
    }

    private static Socket Listen(NetworkNamespace machine)
    {
        var socket = machine.Within(() => new Socket(SocketType.Stream, ProtocolType.Tcp));
        socket.Bind(new IPEndPoint(IPAddress.IPv6Any, 8080));
        socket.Listen();
        return socket;
    }

    private void Connect(string device, NetworkNamespace other, string four, string six)
    {
        _node.Inside("ip", "-batch -", $"""
            link add {device} type veth peer name eth0 netns {other.Name}
            addr add {four}1/24 dev {device}
            addr add {six}1/64 dev {device} nodad
            link set {device} up
            """).Succeeded();
        other.Inside("ip", "-batch -", $"""
            link set eth0 up
            addr add {four}2/24 dev eth0
            addr add {six}2/64 dev eth0 nodad
            addr add {six}12/64 dev eth0 nodad preferred_lft 0
            route add default via {four}1
            route add default via {six}1
            """).Succeeded();
    }

    /// <summary>Connects, and tells whom the server takes the client for.</summary>
    private async Task<string> SeenAsAsync(NetworkNamespace from, string address, int port, Socket? server = null)
    {
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(Cancelled);
        patience.CancelAfter(TimeSpan.FromSeconds(30));
        using var client = from.Within(() => new Socket(SocketType.Stream, ProtocolType.Tcp));
        await client.ConnectAsync(IPAddress.Parse(address), port, patience.Token);
        using var accepted = await (server ?? _server).AcceptAsync(patience.Token);
        var seen = ((IPEndPoint)accepted.RemoteEndPoint!).Address;
        return (seen.IsIPv4MappedToIPv6 ? seen.MapToIPv4() : seen).ToString();
    }

    private void Apply(string script) => _node.Inside("nft", "-f -", script).Succeeded();

    private string Listing() => _node.Inside("nft", $"list table ip6 {Ruleset.Table}").Succeeded();
}
