using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.TestKit;
using Trireme.TestKit.Network;

namespace Trireme.Proxy.Tests.Policies;

/// <summary>Somebody who sends and hears, with an address of each family.</summary>
internal sealed record End(string Name, string V4, string V6)
{
    public IPAddress In(bool v6) => IPAddress.Parse(v6 ? V6 : V4);

    public override string ToString() => Name;
}

/// <summary>The first packet of a connection; with <paramref name="Via"/> it is sent to that address, and is to arrive at <paramref name="To"/> all the same.</summary>
internal sealed record Probe(End From, End To, int Port = 80, string Protocol = "TCP", bool V6 = false, End? Via = null)
{
    public override string ToString() => $"{From} > {To} {Protocol}/{Port}{(V6 ? " IPv6" : "")}{(Via is null ? "" : $" via {Via}")}";
}

/// <summary>
/// A real node n1 with the pods a, b and c on its bridge, and a cable to all else: node n2, its pods d, e and a replica of DNS, and somebody outside.
/// </summary>
public sealed class PolicyNetwork : IAsyncLifetime
{
    internal static readonly End A = new("a", "10.201.1.2", "fd00:1::2");
    internal static readonly End B = new("b", "10.201.1.3", "fd00:1::3");
    internal static readonly End C = new("c", "10.201.1.4", "fd00:1::4");
    internal static readonly End D = new("d", "10.201.2.2", "fd00:2::2");
    internal static readonly End E = new("e", "10.201.2.3", "fd00:2::3");
    internal static readonly End Replica = new("replica", "10.201.2.4", "fd00:2::4");
    internal static readonly End N1 = new("n1", "192.0.2.1", "2001:db8::1");
    internal static readonly End N2 = new("n2", "192.0.2.2", "2001:db8::2");
    internal static readonly End Outside = new("outside", "198.51.100.7", "2001:db8:7::7");
    internal static readonly End N1OnBridge = new("n1-bridge", "10.201.1.1", "fd00:1::1");
    internal static readonly End N2OnOverlay = new("n2-overlay", "10.201.2.1", "fd00:2::1");
    internal static readonly End LocalDns = new("local-dns", $"{ClusterDefaults.NodeLocalDns}", $"{ClusterDefaults.NodeLocalDnsIPv6}");

    /// <summary>Its port 1 leads to port 80 of a, 2 to that of b, 3 to that of d.</summary>
    internal static readonly End Service = new("service", "10.96.0.9", "fd00:96::9");

    internal static readonly End[] OnBridge = [A, B, C];

    private static readonly End[] s_beyond = [D, E, Replica, N2, N2OnOverlay, Outside];

    private readonly Dictionary<End, NetworkNamespace> _pods = OnBridge.ToDictionary(p => p, _ => new NetworkNamespace());
    private readonly NetworkNamespace _beyond = new();
    private readonly Dictionary<(End, bool V6, string Protocol), Socket> _sockets = [];
    private int _serial;

    internal NetworkNamespace Node { get; } = new();

    internal static ProxyOptions Options => new() { NodeName = "n1", ClusterCidr = Primitives.AddressRanges.Parse("10.201.0.0/16,fd00::/16") };

    internal static Node[] Nodes => [NodeOf(N1, 1), NodeOf(N2, 2)];

    public async ValueTask InitializeAsync()
    {
        foreach (var machine in _pods.Values.Append(Node).Append(_beyond))
        {
            Set(machine, "0", "ipv6/conf/default/accept_dad", "ipv6/conf/all/accept_dad", "ipv4/conf/default/rp_filter", "ipv4/conf/all/rp_filter");
        }

        Batch(Node, [
            "link add cni0 address 02:00:00:00:01:01 type bridge mcast_snooping 0", "link set cni0 up", .. Give(N1OnBridge, "cni0", 24, 64),
            $"link add eth0 type veth peer name eth0 netns {_beyond.Name}", "link set eth0 up", .. Give(N1, "eth0", 24, 64), .. Give(LocalDns, "lo", 32, 128),
            .. _pods.SelectMany(p => new[]
            {
                $"link add veth{p.Key} type veth peer name eth0 address 02:00:00:00:00:0{p.Key} netns {p.Value.Name}", $"link set veth{p.Key} master cni0 up",
                $"link set veth{p.Key} type bridge_slave hairpin on",
            }),
            .. DefaultRoutes(N2)]);
        Batch(_beyond, ["link set eth0 up", .. Give(N2, "eth0", 24, 64), .. s_beyond.Except([N2]).SelectMany(e => Give(e, "lo", 32, 128)), .. DefaultRoutes(N1)]);
        foreach (var (pod, inside) in _pods)
        {
            Batch(inside, ["link set eth0 up", .. Give(pod, "eth0", 24, 64), .. DefaultRoutes(N1OnBridge)]);
        }

        Node.Inside("nft", "-f -", $$"""
            table inet test {
            chain raw { type filter hook prerouting priority -300; ip daddr {{LocalDns.V4}} udp dport 53 notrack; }
            chain services {
            type nat hook prerouting priority -100
            {{string.Join('\n', new[] { A, B, D }.Select((to, i) => $"ip daddr {Service.V4} tcp dport {i + 1} dnat ip to {to.V4}:80"))}}
            {{string.Join('\n', new[] { A, B, D }.Select((to, i) => $"ip6 daddr {Service.V6} tcp dport {i + 1} dnat ip6 to [{to.V6}]:80"))}}
            }
            chain hairpin { type nat hook postrouting priority 100; ip saddr {{A.V4}} ip daddr {{A.V4}} masquerade; ip6 saddr {{A.V6}} ip6 daddr {{A.V6}} masquerade; }
            }
            """).Succeeded();
        Node.Inside("sh", "-s", "modprobe br_netfilter");
        Set(Node, "1", "ipv4/ip_forward", "ipv6/conf/all/forwarding", "bridge/bridge-nf-call-iptables", "bridge/bridge-nf-call-ip6tables");

        // Probes have no checksums: they are tracked as any packet is, and nobody answers them.
        Set(Node, "0", "netfilter/nf_conntrack_checksum");
        var all = Between([.. OnBridge, N1, D], [80]).Where(p => p.Protocol == "UDP").ToList();
        await Eventually.HoldsAsync(() => Send(all)().Count == all.Count, "all reach each other");
    }

    public ValueTask DisposeAsync()
    {
        foreach (var owned in _sockets.Values.Concat<IDisposable>(_pods.Values).Append(Node).Append(_beyond))
        {
            owned.Dispose();
        }

        return ValueTask.CompletedTask;
    }

    /// <summary>All that there are between these, to or from a pod on the bridge.</summary>
    internal static IEnumerable<Probe> Between(End[] ends, int[] ports) =>
        from source in ends
        from target in ends
        where source != target && (OnBridge.Contains(source) || OnBridge.Contains(target))
        from v6 in new[] { false, true }
        from protocol in new[] { "TCP", "UDP", "SCTP" }
        from port in ports
        select new Probe(source, target, port, protocol, v6);

    internal static Pod PodOf(End end, string @namespace, Dictionary<string, string> labels, params ContainerPort[] ports) => new()
    {
        Metadata = new ObjectMeta { Namespace = @namespace, Name = end.Name, Labels = labels },
        Spec = new PodSpec { NodeName = OnBridge.Contains(end) ? "n1" : "n2", Containers = [new Container { Name = "c", Image = "c", Ports = [.. ports] }] },
        Status = new PodStatus { Phase = "Running", PodIP = end.V4, PodIPs = [new PodIP { Ip = end.V4 }, new PodIP { Ip = end.V6 }] },
    };

    internal NetworkNamespace NamespaceOf(End end) => _pods.GetValueOrDefault(end) ?? (s_beyond.Contains(end) ? _beyond : Node);

    /// <summary>Runs a program on the node.</summary>
    internal Task<(string? Complaint, string Output)> RunAsync(string program, string[] arguments, string? input, CancellationToken cancellationToken) => Task.Run(
        () => Node.Inside(program, string.Join(' ', arguments), input) is var result && result.ExitCode == 0 ? (null, result.Output) : ((string?)result.Errors, result.Output),
        cancellationToken);

    /// <summary>Sends each once, from a port of its own; the result says, whenever it is asked, which have arrived.</summary>
    internal Func<HashSet<Probe>> Send(IEnumerable<Probe> probes) => Send(probes, (probe, packet) =>
        SocketOf(probe.From, probe).SendTo(packet, new IPEndPoint((probe.Via ?? probe.To).In(probe.V6), 0)));

    /// <summary>The same, for who has another way to send the header of the transport protocol.</summary>
    internal Func<HashSet<Probe>> Send(IEnumerable<Probe> probes, Action<Probe, byte[]> send)
    {
        var (sent, arrived, buffer) = (new Dictionary<(Socket, int), Probe>(), new HashSet<Probe>(), new byte[2000]);
        foreach (var probe in probes)
        {
            var port = 1024 + (_serial++ % 64_000);
            sent[(SocketOf(probe.To, probe), port)] = probe;
            byte[] rest = probe.Protocol switch
            {
                "TCP" => [0, 0, 0, 1, 0, 0, 0, 0, 0x50, 0x02, 1, 0, 0, 0, 0, 0], // SYN
                "UDP" => [0, 8, 0, 1],
                _ => [0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 20, 0, 0, 0, 1, 0, 1, 0, 0, 0, 1, 0, 1, 0, 0, 0, 1], // INIT
            };
            send(probe, [(byte)(port >> 8), (byte)port, (byte)(probe.Port >> 8), (byte)probe.Port, .. rest]);
        }

        return () =>
        {
            foreach (var socket in _sockets.Values)
            {
                while (socket.Available > 0 && socket.Receive(buffer) > 0)
                {
                    var start = socket.AddressFamily == AddressFamily.InterNetwork ? 20 : 0;
                    if (sent.TryGetValue((socket, BinaryPrimitives.ReadUInt16BigEndian(buffer.AsSpan(start))), out var probe))
                    {
                        arrived.Add(probe);
                    }
                }
            }

            return arrived;
        };
    }

    private static Node NodeOf(End end, int number) => new()
    {
        Metadata = new ObjectMeta { Name = end.Name, Labels = new() { ["role"] = end.Name } },
        Spec = new NodeSpec { PodCIDR = $"10.201.{number}.0/24", PodCIDRs = [$"10.201.{number}.0/24", $"fd00:{number}::/64"] },
        Status = new NodeStatus { Addresses = [new NodeAddress { Type = "InternalIP", Address = end.V4 }, new NodeAddress { Type = "InternalIP", Address = end.V6 }] },
    };

    private static string[] Give(End end, string link, int v4, int v6) => [$"addr add {end.V4}/{v4} dev {link}", $"addr add {end.V6}/{v6} dev {link} nodad"];

    private static string[] DefaultRoutes(End gateway) => [$"route add 0.0.0.0/0 via {gateway.V4}", $"route add ::/0 via {gateway.V6}"];

    private static void Batch(NetworkNamespace inside, string[] commands) => inside.Inside("ip", "-batch -", string.Join('\n', commands) + "\n").Succeeded();

    private static void Set(NetworkNamespace inside, string value, params string[] settings) => inside.Within(() =>
    {
        Array.ForEach(settings, setting => File.WriteAllText("/proc/sys/net/" + setting, value));
        return true;
    });

    private Socket SocketOf(End end, Probe probe) => _sockets.TryGetValue((end, probe.V6, probe.Protocol), out var socket) ? socket
        : _sockets[(end, probe.V6, probe.Protocol)] = RawSocket.Open(NamespaceOf(end), end.In(probe.V6), probe.Protocol switch { "TCP" => 6, "UDP" => 17, _ => 132 });
}
