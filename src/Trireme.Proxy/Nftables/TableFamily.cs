using System.Net.Sockets;

namespace Trireme.Proxy.Nftables;

/// <summary>The words in which rules for IPv4 and for IPv6 differ.</summary>
/// <param name="Ip">Family of the table, and the header whose addresses rules look at.</param>
/// <param name="AddressType">Type of addresses in sets and maps.</param>
/// <param name="Icmp">Protocol of refusals.</param>
/// <param name="Loopback">The addresses that mean the machine itself.</param>
internal sealed record TableFamily(string Ip, string AddressType, string Icmp, string Loopback)
{
    public static TableFamily IPv4 { get; } = new("ip", "ipv4_addr", "icmp", "127.0.0.0/8");

    public static TableFamily IPv6 { get; } = new("ip6", "ipv6_addr", "icmpv6", "::1");

    public static TableFamily Of(AddressFamily family) => family == AddressFamily.InterNetworkV6 ? IPv6 : IPv4;
}
