using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;

namespace Trireme.Primitives;

/// <summary>An address at which others can reach a network interface of this machine.</summary>
/// <param name="Device">Name of the interface.</param>
/// <param name="Address">The address.</param>
/// <param name="PrefixLength">Of its network.</param>
/// <param name="IsLearned">Whether it is one of IPv6 that has a lifetime, as those have that come of a router's advertisements.</param>
/// <param name="IsPassing">Whether it is there for privacy's sake, or no longer preferred.</param>
public sealed record InterfaceAddress(string Device, IPAddress Address, int PrefixLength, bool IsLearned = false, bool IsPassing = false)
{
    // IFA_F_ of linux/if_addr.h; .NET does not tell them.
    private const int Temporary = 0x01;
    private const int Duplicate = 0x08;
    private const int Deprecated = 0x20;
    private const int Permanent = 0x80;

    /// <summary>Whether it is outside the private and shared ranges (RFC 1918, 6598 and 4193).</summary>
    public bool IsPublic => Address.GetAddressBytes() switch
    {
        [10, _, _, _] or [172, >= 16 and < 32, _, _] or [192, 168, _, _] or [100, >= 64 and < 128, _, _] => false,
        [var first, _, _, _] => first is not (0 or 127 or >= 224),
        var bytes => bytes[0] >> 5 == 1, // 2000::/3
    };

    /// <summary>All that there are now; none when they cannot be told.</summary>
    public static IReadOnlyList<InterfaceAddress> All()
    {
        const string OfIPv6 = "/proc/thread-self/net/if_inet6";
        try
        {
            var four = NetworkDevice.IPv4Addresses().Where(own => own.Address.GetAddressBytes() is not ([127, ..] or [169, 254, ..]));
            return [.. four, .. ParseIPv6(File.Exists(OfIPv6) ? File.ReadAllLines(OfIPv6) : [])];
        }
        catch (Exception e) when (e is NetworkInformationException or IOException)
        {
            return []; // an interface that went while it was looked at
        }
    }

    /// <summary>Reads the kernel's <c>if_inet6</c>: address, number of the interface, prefix length, scope, flags, name.</summary>
    public static IEnumerable<InterfaceAddress> ParseIPv6(IEnumerable<string> lines)
    {
        foreach (var line in lines)
        {
            if (line.Split(' ', StringSplitOptions.RemoveEmptyEntries) is [var address, _, var length, "00", var text, var device] && Hex(text) is var flags && (flags & Duplicate) == 0)
            {
                yield return new(device, new IPAddress(Convert.FromHexString(address)), Hex(length), (flags & Permanent) == 0, (flags & (Temporary | Deprecated)) != 0);
            }
        }

        static int Hex(string text) => int.Parse(text, NumberStyles.HexNumber, CultureInfo.InvariantCulture);
    }

    /// <summary>The machine's address of the other family, on the interface that has the one; null when there is none.</summary>
    /// <param name="first">The one.</param>
    /// <param name="all">What the machine has.</param>
    /// <param name="former">What was found before: it stays as long as it can.</param>
    /// <remarks>An address without a network around it comes last: such are the ones that move between machines.</remarks>
    public static IPAddress? Beside(IPAddress first, IReadOnlyList<InterfaceAddress> all, IPAddress? former = null)
    {
        var device = all.FirstOrDefault(a => a.Address.Equals(first))?.Device;
        return all.Where(a => a.Device == device && a.Address.AddressFamily != first.AddressFamily && !a.IsPassing)
            .OrderBy(a => a.PrefixLength == a.Address.AddressFamily.Bits()).ThenBy(a => !a.Address.Equals(former)).ThenBy(a => a.IsLearned).ThenBy(a => a.Address.Number())
            .FirstOrDefault()?.Address;
    }
}
