using System.Net;
using System.Net.Sockets;
using System.Text;
using Trireme.Api;
using Trireme.Api.Balancers;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Primitives;
using Trireme.Proxy.Nftables;
using Trireme.Proxy.Services;
using Trireme.Proxy.Tests.Services;
using Trireme.TestKit;
using Trireme.TestKit.Network;

namespace Trireme.Proxy.Tests.Nftables;

/// <summary>Who gets through to a load balancer's backend, packet by packet in the real kernel.</summary>
/// <remarks>On the node's link are two hosts and another machine of the cluster, on the node two pods. The backend is a third pod, or the node itself, as with the ingress.</remarks>
public sealed class SourceRangesTests : IDisposable
{
    private const int Door = 61000, NodePort = 30080, Open = 9;
    private const string Everybody = "host2 host3 machine pod2 pod3";

    private static readonly AddressRanges s_pods = AddressRanges.Parse("10.201.0.0/16,fd00:201::/48");
    private static readonly AddressRanges s_services = AddressRanges.Parse("10.96.0.0/16,fd00:96::/112");

    private readonly NetworkNamespace _node = new();
    private readonly NetworkNamespace _outside = new();
    private readonly NetworkNamespace _pod = new();
    private readonly NetworkNamespace _backend = new();
    private readonly Service _service = ServiceMapTests.Web();
    private readonly List<Socket> _sockets = [];
    private (string Link, string Pods, string Backends, string Cluster, string Balancer, int Bits) _family;
    private Socket _server = null!;
    private IPEndPoint _served = null!;
    private WantedRules? _applied;

    public void Dispose()
    {
        _sockets.ForEach(socket => socket.Dispose());
        Array.ForEach([_node, _outside, _pod, _backend], n => n.Dispose());
    }

    [Theory]
    [InlineData(false, "Cluster")]
    [InlineData(false, "Local")]
    [InlineData(true, "Cluster")]
    [InlineData(true, "Local")]
    public async Task Only_the_ranges_get_through_from_outside_and_from_pods_whatever_they_were_before(bool isIPv6, string policy)
    {
        Prepare(isIPv6, policy, isIngress: false);
        var (link, pods, _, cluster, balancer, bits) = _family;

        Apply($"{link}2/{bits}", $"{pods}3/{bits}");
        await ReachAsync(balancer, 80, "host2 pod3");
        await ReachAsync(link + "1", NodePort, Everybody); // as in Kubernetes
        await ReachAsync(cluster, 80, Everybody);

        Apply($"{link}3/{bits}", $"{pods}2/{bits}");
        await ReachAsync(balancer, 80, "host3 pod2");

        Apply(isIPv6 ? "0.0.0.0/0" : "::/0");
        await ReachAsync(balancer, 80, "");

        Apply(isIPv6 ? "::/0" : "0.0.0.0/0");
        await ReachAsync(balancer, 80, Everybody);

        _service.Metadata.Annotations = new() { ["service.beta.kubernetes.io/load-balancer-source-ranges"] = $"{link}2/{bits - 1}, {pods}2/{bits}" };
        Apply();
        await ReachAsync(balancer, 80, "host2 host3 pod2");

        _service.Metadata.Annotations = null;
        Apply();
        await ReachAsync(balancer, 80, Everybody);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task No_way_to_the_ingress_leads_past_its_ranges(bool isIPv6)
    {
        Prepare(isIPv6, "Local", isIngress: true);
        var (link, _, _, cluster, balancer, bits) = _family;
        Apply();
        await ReachAsync(link + "1", Door, Everybody);

        Apply($"{link}2/{bits}");
        await ReachAsync(balancer, 80, "host2");
        await ReachAsync(link + "1", NodePort, "host2");
        await ReachAsync(link + "1", Door, "machine");
        await ReachAsync(cluster, 80, Everybody);

        Apply();
        await ReachAsync(link + "1", Door, Everybody);
    }

    [Fact]
    public void No_slice_closes_a_port_of_the_cluster_or_one_that_only_a_pod_has()
    {
        var (machine, pod) = (IPAddress.Parse("10.9.0.1"), IPAddress.Parse("10.201.1.2"));
        ServiceBackend[] backends = [new(machine, Ports.ApiServer), new(machine, 443), new(machine, Door), new(pod, 8080)];
        var rule = new ServicePortRule { Name = "a/b/80", Protocol = ServiceProtocol.Tcp, Port = 80, ClusterAddress = IPAddress.Any, Backends = backends, ExternalBackends = backends };

        Assert.Equal([Door], BackDoors.Of([rule with { GuardsEveryWay = true }], new HashSet<IPAddress> { machine })!.Ports);
    }

    private void Prepare(bool isIPv6, string policy, bool isIngress)
    {
        _family = isIPv6 ? ("fd00:9::", "fd00:201:0:1::", "fd00:201:0:2::", "fd00:96::7", "2001:db8::7", 128) : ("10.9.0.", "10.201.1.", "10.201.2.", "10.96.0.7", "192.0.2.7", 32);
        Array.ForEach([_node, _outside, _pod, _backend], n => n.Inside("sysctl", "-w net.ipv6.conf.default.accept_dad=0 net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1").Succeeded());
        Connect("eth0", _outside, _family.Link, 2, 3, 4);
        Connect("cni0", _pod, _family.Pods, 2, 3);
        Connect("cni1", _backend, _family.Backends, 4);
        _served = new IPEndPoint(IPAddress.Parse(isIngress ? _family.Link + "1" : _family.Backends + "4"), Door);
        _server = Bind(isIngress ? _node : _backend, _served);
        Bind(isIngress ? _node : _backend, new IPEndPoint(_served.Address, Open));

        var spec = _service.Spec!;
        (spec.Type, spec.ExternalTrafficPolicy, spec.ClusterIP, spec.ClusterIPs) = ("LoadBalancer", policy, _family.Cluster, [_family.Cluster]);
        (spec.Ports![0].Protocol, spec.Ports[0].NodePort) = ("UDP", NodePort);
        _service.Metadata.Labels = isIngress ? new() { [WellKnownLabels.Ingress] = "true" } : null;
        _service.Status = new() { LoadBalancer = new() { Ingress = [new() { Ip = _family.Balancer }] }, Conditions = [new Condition { Type = LoadBalancers.Assigned, Status = "True" }] };

        void Connect(string device, NetworkNamespace other, string prefix, params int[] hosts)
        {
            var length = isIPv6 ? "64 nodad" : "24";
            _node.Inside("ip", "-batch -", $"link add {device} type veth peer name eth0 netns {other.Name}\naddr add {prefix}1/{length} dev {device}\nlink set {device} up").Succeeded();
            other.Inside("ip", "-batch -", $"link set eth0 up\n{string.Concat(hosts.Select(n => $"addr add {prefix}{n}/{length} dev eth0\n"))}route add default via {prefix}1").Succeeded();
        }
    }

    /// <summary>As the proxy does it: by the difference to what is in force.</summary>
    private void Apply(params string[] ranges)
    {
        _service.Spec!.LoadBalancerSourceRanges = [.. ranges];
        var slice = ServiceMapTests.Slice(ServiceMapTests.Pod($"{_served.Address}", node: "n1"));
        (slice.AddressType, slice.Ports![0].Protocol, slice.Ports[0].Port) = (_served.AddressFamily.Name(), "UDP", Door);
        HashSet<IPAddress> machines = [IPAddress.Parse(_family.Link + "1"), IPAddress.Parse(_family.Link + "4")];
        var rules = ServiceMap.Build([_service], [slice], "n1", new ReservedAddresses(s_pods, s_services, machines)).Rules;
        var wanted = new WantedRules(rules, some => Ruleset.Build(some, s_pods, s_services, null, BackDoors.Of(rules, machines)));
        _node.Inside("nft", "-f -", _applied is null ? wanted.Whole().ToScript() : wanted.ToScriptFrom(_applied)).Succeeded();
        _applied = wanted;
    }

    /// <summary>Everybody sends a packet from a new port. Those who are named must arrive; behind each other goes one on the same way that nothing holds back, and arrives alone.</summary>
    private async Task ReachAsync(string address, int port, string expected)
    {
        using var deadline = Eventually.Deadline();
        var (behind, buffer) = (_sockets[1], new byte[16]);
        var (link, pods) = (_family.Link, _family.Pods);
        foreach (var (name, own) in Everybody.Split(' ').Zip([link + "2", link + "3", link + "4", pods + "2", pods + "3"]))
        {
            var socket = Bind(own.StartsWith(link, StringComparison.Ordinal) ? _outside : _pod, new IPEndPoint(IPAddress.Parse(own), 20000 + _sockets.Count));
            socket.SendTo(Encoding.ASCII.GetBytes(name), new IPEndPoint(IPAddress.Parse(address), port));
            if (expected.Contains(name, StringComparison.Ordinal))
            {
                Assert.Equal(name, Encoding.ASCII.GetString(buffer, 0, await _server.ReceiveAsync(buffer, deadline.Token)));
                continue;
            }

            socket.SendTo([0], behind.LocalEndPoint!);
            await behind.ReceiveAsync(buffer, deadline.Token);
            Assert.True(_server.Available == 0, $"{name} has reached {address} at port {port}");
        }
    }

    private Socket Bind(NetworkNamespace where, IPEndPoint own)
    {
        _sockets.Add(where.Within(() => new Socket(own.AddressFamily, SocketType.Dgram, ProtocolType.Udp)));
        _sockets[^1].Bind(own);
        return _sockets[^1];
    }
}
