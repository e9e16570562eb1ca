using System.Net;
using System.Net.Sockets;

namespace Trireme.Primitives;

/// <summary>Addresses as nft reads them.</summary>
/// <remarks>.NET ends some of IPv6 with four decimal numbers (<c>2001:db8::5efe:1.2.3.4</c>). nft refuses the whole script then, and any tenant may name such an address.</remarks>
public static class NftText
{
    public static string ForNft(this IPAddress address) =>
        address.ToString() is var text
        && address.AddressFamily == AddressFamily.InterNetworkV6
        && text.Contains('.', StringComparison.Ordinal)
            ? string.Join(':', address.GetAddressBytes().Chunk(2).Select(group => Convert.ToHexStringLower(group)))
            : text;

    /// <summary>The header in which addresses of a family stand.</summary>
    public static string ForNft(this AddressFamily family) => family == AddressFamily.InterNetwork ? "ip" : "ip6";

    public static string ForNft(this IPNetwork range) => $"{range.BaseAddress.ForNft()}/{range.PrefixLength}";
}
