namespace Trireme.Proxy.Policies;

/// <summary>The table that holds pods to their own addresses: policies know pods by those, and a container may open raw sockets. Pure.</summary>
/// <remarks>Of the family bridge, where the port is seen by which a frame came. A table of its own: a kernel that lacks the family refuses only this one.</remarks>
internal static class SourceGuard
{
    public const string Family = "bridge";

    private static readonly Dictionary<string, string> s_sets = new(StringComparer.Ordinal)
    {
        ["ports"] = "set ports { type ifname; }",
        ["own4"] = "set own4 { type ifname . ipv4_addr; }",
        ["own6"] = "set own6 { type ifname . ipv6_addr; }",
    };

    // A frame with a VLAN tag crosses the bridge unseen by the rules for IP, and with the tag 0 a pod takes it as any other.
    // So does IPv6 on a node that is set up for IPv4 alone, where pods have link-local addresses all the same.
    private static readonly Dictionary<string, List<string>> s_chains = new(StringComparer.Ordinal)
    {
        ["sources"] =
        [
            "type filter hook prerouting priority -300",
            "iifname != @ports accept",
            "ether type != { ip, ip6, arp } drop",
            "iifname . ip saddr @own4 accept",
            "iifname . ip6 saddr @own6 accept",
            "iifname . arp saddr ip @own4 accept",
            "ip6 saddr { ::/128, fe80::/10 } icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert, mld-listener-report, mld2-listener-report } accept",
            "drop",
        ],
    };

    public static NftTable Of(IReadOnlyList<Sandbox> sandboxes) =>
        new(Family, s_sets, s_chains, sandboxes.SelectMany(s => s.Addresses.Select(a => ("own" + a.Family, $"\"{s.Port}\" . {a}")).Append(("ports", $"\"{s.Port}\""))).ToHashSet());
}
