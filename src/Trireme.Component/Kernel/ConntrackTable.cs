using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace Trireme.Component.Kernel;

/// <summary>Deletes flows from the kernel's connection tracking by their addresses.</summary>
/// <remarks><c>conntrack -D</c> lists the whole table for each deletion, and a failed node leaves hundreds.</remarks>
public static class ConntrackTable
{
    // From linux/netlink.h and netfilter/nfnetlink_conntrack.h.
    private const int NetlinkNetfilter = 12;
    private const ushort Delete = (1 << 8) | 2;
    private const ushort RequestAck = 0x1 | 0x4;
    private const ushort Nested = 0x8000;
    private const ushort OriginalTuple = Nested | 1;
    private const ushort TupleAddresses = Nested | 1;
    private const ushort TupleProtocol = Nested | 2;
    private const ushort ProtocolNumber = 1;
    private const ushort SourcePort = 2;
    private const ushort DestinationPort = 3;
    private const int NoEntry = 2;

    /// <summary>Returns the first error, if any. A flow that has already gone is none.</summary>
    public static string? DeleteTcp(IEnumerable<(IPEndPoint Source, IPEndPoint Destination)> flows)
    {
        try
        {
            using var socket = new NetlinkSubscription(NetlinkNetfilter, groups: 0, queueBytes: 8 << 10);
            var results = flows
                .Select(flow => socket.Request(Delete, RequestAck, RequestFor(flow.Source, flow.Destination)))
                .ToList();
            return results.Find(errno => errno is not (0 or NoEntry)) is not 0 and var failure
                ? Marshal.GetPInvokeErrorMessage(failure)
                : null;
        }
        catch (IOException error)
        {
            return error.Message;
        }
    }

    private static byte[] RequestFor(IPEndPoint source, IPEndPoint destination)
    {
        var (family, sourceType) = source.AddressFamily == AddressFamily.InterNetwork ? ((byte)2, 1) : ((byte)10, 3);
        byte[] addresses =
        [
            .. NetlinkSubscription.Attribute((ushort)sourceType, source.Address.GetAddressBytes()),
            .. NetlinkSubscription.Attribute((ushort)(sourceType + 1), destination.Address.GetAddressBytes()),
        ];
        byte[] protocol =
        [
            .. NetlinkSubscription.Attribute(ProtocolNumber, [(byte)ProtocolType.Tcp]),
            .. NetlinkSubscription.Attribute(SourcePort, [(byte)(source.Port >> 8), (byte)source.Port]),
            .. NetlinkSubscription.Attribute(DestinationPort, [(byte)(destination.Port >> 8), (byte)destination.Port]),
        ];
        byte[] tuple =
        [
            .. NetlinkSubscription.Attribute(TupleAddresses, addresses),
            .. NetlinkSubscription.Attribute(TupleProtocol, protocol),
        ];

        // A struct nfgenmsg comes first.
        return [family, 0, 0, 0, .. NetlinkSubscription.Attribute(OriginalTuple, tuple)];
    }
}
