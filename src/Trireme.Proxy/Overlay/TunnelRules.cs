using System.Net;
using Trireme.Api;
using Trireme.Primitives;
using Trireme.Proxy.PodNetwork;

namespace Trireme.Proxy.Overlay;

/// <summary>Who may send into the tunnels, and that TCP fits through them. Pure.</summary>
/// <remarks>
/// VXLAN believes whatever arrives at its port, so only peers may send there. What a pod sends to another machine leaves with its node's address, and would pass for
/// that node's: so no node forwards anything to that port of a machine, and none takes what a node port or host port has led there.
/// All that goes in comes from the node's pod range, or is made to: the answer must come back this way. The node's own connections to services begin with another address.
/// The tunnel's own packets are kept from connection tracking: they carry the marks of what is inside, and would be translated for them; and a pod with their port as its host port would get them.
/// </remarks>
internal static class TunnelRules
{
    public const string Table = "trireme-overlay";

    /// <summary>For <c>nft -f</c>: takes the rules away, if there are any.</summary>
    public const string Removal = $"table inet {Table}\ndelete table inet {Table}\n";

    /// <summary>For <c>nft -f</c>: the rules, whatever there was.</summary>
    public static string Script(OverlayPlan plan, string vxlan, string wireGuard)
    {
        var ip = FamilyOf(plan.Address);
        var type = ip == "ip" ? "ipv4_addr" : "ipv6_addr";
        return Removal + $$"""
            table inet {{Table}} {
            set peers { type {{type}}; {{Elements(plan.Peers.Where(p => p.Way == Way.Vxlan).Select(p => p.Address))}} }
            set machines { type {{type}}; {{Elements(plan.Peers.Select(p => p.Address))}} }
            chain arrival {
            iifname { "{{CniConfig.Bridge}}", "{{vxlan}}", "{{wireGuard}}" } drop
            ct status dnat drop
            {{ip}} saddr @peers {{ip}} daddr {{plan.Address}} accept
            drop
            }
            chain prerouting {
            type filter hook prerouting priority -300
            udp dport {{Ports.Vxlan}} {{ip}} saddr @peers {{ip}} daddr {{plan.Address}} notrack
            udp sport {{Ports.WireGuard}} udp dport {{Ports.WireGuard}} {{ip}} saddr @machines {{ip}} daddr {{plan.Address}} notrack
            }
            chain input {
            type filter hook input priority -5
            udp dport {{Ports.Vxlan}} goto arrival
            }
            chain forward {
            type filter hook forward priority -5
            udp dport {{Ports.Vxlan}} {{ip}} daddr @machines drop
            oifname { "{{vxlan}}", "{{wireGuard}}" } tcp flags & (syn | rst) == syn tcp option maxseg size set rt mtu
            }
            chain postrouting {
            type nat hook postrouting priority 99
            {{string.Join('\n', plan.Ranges.Select(r => $$"""oifname { "{{vxlan}}", "{{wireGuard}}" } {{FamilyOf(r.BaseAddress)}} saddr != {{r}} masquerade fully-random"""))}}
            }
            chain output {
            type filter hook output priority -300
            udp dport {{Ports.Vxlan}} {{ip}} daddr @peers notrack
            udp sport {{Ports.WireGuard}} udp dport {{Ports.WireGuard}} {{ip}} daddr @machines notrack
            }
            }

            """;
    }

    private static string FamilyOf(IPAddress address) => address.AddressFamily.ForNft();

    private static string Elements(IEnumerable<IPAddress> addresses) => string.Join(", ", addresses.Distinct().Select(a => a.ForNft())) is { Length: > 0 } list ? $"elements = {{ {list} }};" : "";
}
