using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Trireme.Component.Kernel;

/// <summary>Does what <c>ip address replace</c> does on the loopback interface, without starting a process.</summary>
public static class LoopbackAddress
{
    // From linux/netlink.h, rtnetlink.h and if_addr.h.
    private const int NetlinkRoute = 0;
    private const ushort NewAddress = 20;
    private const ushort RequestAckReplaceCreate = 0x1 | 0x4 | 0x100 | 0x400;
    private const ushort LocalAttribute = 2;
    private const ushort LifetimeAttribute = 6;
    private const int LoopbackIndex = 1;

    /// <summary>Adds or renews an address that the kernel removes after a time. Returns the error, if any.</summary>
    public static string? Renew(IPAddress address, uint seconds)
    {
        var bytes = address.GetAddressBytes();
        var family = address.AddressFamily == AddressFamily.InterNetwork ? (byte)2 : (byte)10;

        // A struct ifaddrmsg, the address, and a struct ifa_cacheinfo.
        byte[] request =
        [
            .. (byte[])[family, (byte)(bytes.Length * 8), 0, 0],
            .. BitConverter.GetBytes(LoopbackIndex),
            .. NetlinkSubscription.Attribute(LocalAttribute, bytes),
            .. NetlinkSubscription.Attribute(LifetimeAttribute, MemoryMarshal.AsBytes<uint>([seconds, seconds, 0, 0])),
        ];
        try
        {
            using var socket = new NetlinkSubscription(NetlinkRoute, groups: 0, queueBytes: 8 << 10);
            var errno = socket.Request(NewAddress, RequestAckReplaceCreate, request);
            return errno == 0 ? null : Marshal.GetPInvokeErrorMessage(errno);
        }
        catch (IOException error)
        {
            return error.Message;
        }
    }
}
