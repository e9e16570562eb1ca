using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Primitives;

namespace Trireme.Cluster.Preflight;

/// <summary>The ports and networks that a machine needs open, from which every firewall's rules are derived.</summary>
/// <remarks>
/// A firewall sees Service traffic after DNAT: as forwarded to a pod, or at the ingress's internal ports. Ports such
/// as 80 and 443 therefore need no rule.
/// </remarks>
internal static class FlowTable
{
    public static IReadOnlyList<Flow> Of(MachineConfig config, InterfaceAddress link, bool hasCeph)
    {
        var family = config.AdvertiseAddress.AddressFamily;
        var isIPv4 = family == AddressFamily.InterNetwork;
        var hasTunnels = config.IsNode && config.Overlay != "never";
        var ingress = Tcp("ingress", Ports.FirstOfIngress, Ports.FirstOfIngress + Ports.CountOfIngress - 1);
        var vrrp = new Flow("virtual IP (VRRP)", family)
        {
            Protocol = Flow.Vrrp,
            Destination = IPNetwork.Parse(isIPv4 ? "224.0.0.18/32" : "ff02::12/128"),
        };

        // Connection tracking does not relate an answer to the broadcast that asked for it.
        var searchAnswers = Udp("server discovery", 32768, 60999) with
        {
            SourcePort = Ports.Search,
            Source = new IPNetwork(link.Address, link.PrefixLength),
        };
        (bool IsNeeded, Flow Flow)[] table =
        [
            (config.IsServer, Tcp("Kubernetes API", Ports.ApiServer)),
            (config.HoldsStore, Tcp("etcd", Ports.EtcdClient)),
            (config.HoldsStore, Tcp("etcd", Ports.EtcdPeer)),
            (config.IsServer, Tcp("upgrades", Ports.Programs)),
            (true, Tcp("metrics and logs", Ports.SupervisorMetrics)),
            (config.IsServer, Tcp("fencing", Ports.Fencing)),
            (config.IsNode, Tcp("kubelet", Ports.Kubelet)),
            (config.IsNode && config.AnswersBalancers, Tcp("health checks", Ports.ProxyHealthz)),
            (config.IsNode, Tcp("NodePorts", 30000, 32767)),
            (hasCeph, Tcp("Ceph", Ports.CephMonitor)),
            (hasCeph, Tcp("Ceph", 6800, 7300)),
            (config.SpeaksBgp, Tcp("BGP", 179)),
            (config.SpeaksBgp, Udp("BFD", 3784)),
            (config.IsNode, Udp("failure detector", Ports.PeerProbes)),
            (hasTunnels, Udp("tunnels", Ports.Vxlan)),
            (hasTunnels, Udp("tunnels", Ports.WireGuard)),
            (isIPv4 && config.Role != MachineRole.Worker, Udp("server discovery", Ports.Search)),
            (isIPv4, searchAnswers),
            (config.SpeaksVrrp, vrrp),
            .. config.PodRanges.All.SelectMany(OfFamily),
        ];
        return [.. table.Where(row => row.IsNeeded).Select(row => row.Flow)];

        IEnumerable<(bool, Flow)> OfFamily(IPNetwork pods) =>
            [
                (config.IsServer && config.Runs(BuiltIn.Ingress), ingress with { Family = pods.Family() }),
                (
                    config.IsNode && config.Runs(BuiltIn.Ingress),
                    ingress with
                    {
                        Family = pods.Family(),
                        IsForwarded = true,
                    }
                ),
                (config.IsNode, new Flow("pod traffic", pods.Family()) { Source = pods }),
                (config.IsNode, new Flow("pod traffic", pods.Family()) { Source = pods, IsForwarded = true }),
                (config.IsNode, new Flow("pod traffic", pods.Family()) { Destination = pods, IsForwarded = true }),
            ];

        Flow Tcp(string purpose, int first, int? last = null) =>
            new(purpose, family) { Protocol = "tcp", Ports = new PortRange(first, last ?? first) };

        Flow Udp(string purpose, int first, int? last = null) => Tcp(purpose, first, last) with { Protocol = "udp" };
    }
}
