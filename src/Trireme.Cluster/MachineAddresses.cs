using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Trireme.Primitives;

namespace Trireme.Cluster;

/// <summary>The addresses of this machine, as the kernel knows them.</summary>
public static class MachineAddresses
{
    private static readonly IPEndPoint s_elsewhere = new(IPAddress.Parse("192.0.2.1"), 9);
    private static readonly IPEndPoint s_elsewhereIPv6 = new(IPAddress.Parse("2001:db8::1"), 9);

    /// <summary>All that its interfaces have now.</summary>
    public static IReadOnlyList<IPAddress> All()
    {
        try
        {
            return [.. NetworkDevice.AllAddresses().Select(a => a.Address)];
        }
        catch (NetworkInformationException)
        {
            return []; // an interface that went while it was looked at
        }
    }

    /// <summary>The address of IPv6 that lasts, on the interface of the default route or else on any; null when there is none.</summary>
    public static IPAddress? OfIPv6()
    {
        var (all, used) = (InterfaceAddress.All(), Towards(s_elsewhereIPv6));
        var device = all.FirstOrDefault(a => a.Address.Equals(used))?.Device;
        return all.Where(a => a.Address.AddressFamily == AddressFamily.InterNetworkV6 && !a.IsPassing)
            .OrderBy(a => a.Device != device).ThenBy(a => !a.Address.Equals(used)).FirstOrDefault()?.Address;
    }

    /// <summary>Source address of a family's default route; null without one.</summary>
    internal static IPAddress? OfDefaultRoute(AddressFamily family) =>
        Towards(family == AddressFamily.InterNetworkV6 ? s_elsewhereIPv6 : s_elsewhere);

    /// <summary>The one from which the machine speaks to another.</summary>
    /// <param name="other">The other one; null for any far away.</param>
    /// <returns>Null when there is no way to it.</returns>
    public static IPAddress? Towards(IPEndPoint? other)
    {
        other ??= s_elsewhere;
        try
        {
            // Connecting a datagram socket sends nothing; it only asks the routing table.
            using var socket = new Socket(other.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(other);
            return socket.LocalEndPoint is IPEndPoint { Address: var address } && !IPAddress.IsLoopback(address) ? address : null;
        }
        catch (SocketException)
        {
            return null;
        }
    }
}
