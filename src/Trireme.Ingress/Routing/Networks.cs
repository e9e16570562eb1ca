using System.Net;

namespace Trireme.Ingress.Routing;

internal static class Networks
{
    /// <summary>Whether an address is in one of the ranges.</summary>
    public static bool Cover(this IPNetwork[] ranges, IPAddress? address)
    {
        foreach (var range in ranges)
        {
            if (address is not null && range.Contains(address))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Turns <c>::ffff:192.0.2.1</c> into <c>192.0.2.1</c>, and drops a zone.</summary>
    public static IPAddress Canonical(this IPAddress address) =>
        address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : new IPAddress(address.GetAddressBytes());
}
