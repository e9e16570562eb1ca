using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Primitives;
using Trireme.Proxy.Overlay;
using Trireme.TestKit;
using Trireme.TestKit.Client;
using Trireme.TestKit.Network;

namespace Trireme.Proxy.Tests.Overlay;

/// <summary>Two nodes with a pod each, and between them a router that knows nothing of pods. Node N is 10.99.N.2, its pod 10.201.N.5.</summary>
internal sealed class TwoNetworks : IAsyncDisposable
{
    private static readonly AddressRanges s_pods = AddressRanges.Parse("10.201.0.0/16,fd00:201::/48");

    public TwoNetworks(bool mayEncrypt = false)
    {
        Prepare(Router);
        (One, Two) = (new Machine(this, 1, mayEncrypt), new Machine(this, 2, mayEncrypt));
    }

    public TestApi Api { get; } = new();

    public NetworkNamespace Router { get; } = new();

    public Machine One { get; }

    public Machine Two { get; }

    /// <summary>Makes both believe that they share a subnet. The router still knows no pods, as in a cloud.</summary>
    public void JoinSubnets()
    {
        Router.Inside("sysctl", "-w net.ipv4.conf.all.proxy_arp=1 net.ipv4.neigh.to1.proxy_delay=0 net.ipv4.neigh.to2.proxy_delay=0").Succeeded();
        foreach (var (node, n) in new[] { (One.Node, 1), (Two.Node, 2) })
        {
            node.Inside("ip", "-batch -", $"addr flush dev eth0\naddr add 10.99.{n}.2/16 dev eth0\nroute replace default via 10.99.{n}.1").Succeeded();
        }
    }

    /// <summary>Both do rounds until something holds.</summary>
    public Task UntilAsync(Func<bool> holds, string what) => Eventually.HoldsAsync(
        async () =>
        {
            await Task.WhenAll(One.RoundAsync(), Two.RoundAsync());
            return holds();
        },
        what);

    public Task ConnectAsync() => UntilAsync(() => One.Keeper.Carries(Two.Range) && Two.Keeper.Carries(One.Range), "both use the tunnel");

    public async ValueTask DisposeAsync()
    {
        await Api.DisposeAsync();
        One.Dispose();
        Two.Dispose();
        Router.Dispose();
    }

    // A new namespace has the host's settings.
    private static void Prepare(NetworkNamespace machine) =>
        machine.Inside("sysctl", "-w net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0").Succeeded();

    internal sealed class Machine : IDisposable
    {
        private readonly TwoNetworks _all;
        private readonly int _number;
        private readonly bool _mayEncrypt;

        public Machine(TwoNetworks all, int n, bool mayEncrypt)
        {
            (_all, _number, _mayEncrypt) = (all, n, mayEncrypt);
            Prepare(Node);
            Node.Inside("ip", "-batch -", $"""
                link add eth0 type veth peer name to{n} netns {all.Router.Name}
                addr add 10.99.{n}.2/24 dev eth0
                link set eth0 up
                route add default via 10.99.{n}.1
                link add cni0 type bridge
                addr add 10.201.{n}.1/24 dev cni0
                link add veth0 master cni0 type veth peer name eth0 netns {Pod.Name}
                link set veth0 up
                link set cni0 up
                """).Succeeded();
            all.Router.Inside("ip", "-batch -", $"addr add 10.99.{n}.1/24 dev to{n}\nlink set to{n} up").Succeeded();
            Pod.Inside("ip", "-batch -", $"addr add 10.201.{n}.5/24 dev eth0\nlink set eth0 up\nroute add default via 10.201.{n}.1").Succeeded();
            all.Api.Seed(new Node
            {
                Metadata = new ObjectMeta { Name = $"n{n}" },
                Spec = new NodeSpec { PodCIDR = Range.ToString() },
                Status = new NodeStatus { Addresses = [new NodeAddress { Type = "InternalIP", Address = $"10.99.{n}.2" }] },
            });
            Keeper = Start();
        }

        public NetworkNamespace Node { get; } = new();

        public NetworkNamespace Pod { get; } = new();

        public TempDirectory State { get; } = new();

        /// <summary>One of its own: the sockets of wireguard-go are in one folder for all namespaces.</summary>
        public string WireGuard { get; } = "wg" + Guid.NewGuid().ToString("n")[..10];

        public IPNetwork Range => IPNetwork.Parse($"10.201.{_number}.0/24");

        public OverlayKeeper Keeper { get; private set; }

        /// <summary>As a new process does.</summary>
        public OverlayKeeper Start(OverlayMode mode = OverlayMode.Auto)
        {
            var options = new ProxyOptions { NodeName = $"n{_number}", ClusterCidr = s_pods, StateFolder = State["proxy"], CniConfigFolder = State["cni"], Overlay = mode };
            return Keeper = new OverlayKeeper(options, _all.Api, WireGuard, TimeSpan.FromMilliseconds(300), TimeProvider.System, NullLogger.Instance) { MayEncrypt = _mayEncrypt };
        }

        /// <summary>Again when the API was too slow for it, as the proxy would.</summary>
        public Task RoundAsync(bool isCheck = false, bool hasApi = true) => Node.RunWithinAsync(async () =>
        {
            string? complaint = null;
            await Eventually.HoldsAsync(
                async () => (complaint = await Keeper.RoundAsync(hasApi ? _all.Api.PeekAll<Node>() : null, isCheck, CancellationToken.None))
                    ?.StartsWith("failed to publish the tunnel settings", StringComparison.Ordinal) != true,
                "the API takes the node's word");
            Assert.Null(complaint);
        });

        /// <summary>Fails unless a packet of this size gets from this node's pod to the other's and back.</summary>
        public void Reach(int size = 100) => Pod.Inside("ping", $"-c 1 -i 0.2 -w 30 -M do -s {size - 28} 10.201.{3 - _number}.5").Succeeded();

        /// <summary>The same from the node's own address, with which its connections to services begin.</summary>
        public void ReachFromHost() => Node.Inside("ping", $"-c 1 -i 0.2 -w 30 -I 10.99.{_number}.2 10.201.{3 - _number}.5").Succeeded();

        public void Dispose()
        {
            Pod.Dispose();
            Node.Dispose();
            State.Dispose();
        }
    }
}
