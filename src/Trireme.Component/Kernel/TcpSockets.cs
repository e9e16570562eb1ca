using System.Buffers.Binary;
using System.Net;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using Trireme.Primitives;

namespace Trireme.Component.Kernel;

/// <summary>An established TCP connection.</summary>
/// <param name="Own">The local end.</param>
/// <param name="Peer">The remote end.</param>
/// <param name="Silence">The time since it last received data.</param>
/// <param name="SegmentsIn">Segments with data that it has received.</param>
/// <param name="SegmentsOut">Segments with data that it has sent.</param>
public sealed record TcpConnection(IPEndPoint Own, IPEndPoint Peer, TimeSpan Silence, long SegmentsIn, long SegmentsOut)
{
    /// <summary>The time since it last sent data.</summary>
    public TimeSpan SinceSent { get; init; }

    /// <summary>Whether it has received data since it last sent any, or has data left to send.</summary>
    public bool OwesAnswer { get; init; }
}

/// <summary>Lists the TCP sockets of this network namespace through sock_diag(7), as <c>ss</c> does.</summary>
public static partial class TcpSockets
{
    // From linux/netlink.h, sock_diag.h and inet_diag.h.
    private const int AfNetlink = 16;
    private const int RawNonBlockingCloseOnExec = 3 | 0x800 | 0x80000;
    private const int NetlinkSockDiag = 4;
    private const ushort GetTcpSockets = 18;
    private const ushort DumpRequest = 0x301;
    private const byte Inet = 2;
    private const int Established = 1 << 1;
    private const int Connecting = 1 << 2;
    private const int Closing = 1 << 4;
    private const int Listening = 1 << 10;
    private const byte RetransmissionTimer = 1;
    private const int InfoAttribute = 2;
    private const int HeaderLength = 16;
    private const int RequestLength = HeaderLength + 60;

    // Offsets in struct inet_diag_msg.
    private const int Timer = 2;
    private const int Retransmissions = 3;
    private const int OwnPort = 4;
    private const int PeerPort = 6;
    private const int OwnAddress = 8;
    private const int PeerAddress = 24;
    private const int ReceiveQueue = 56;
    private const int SendQueue = 60;
    private const int Attributes = 72;

    // Offsets in struct tcp_info.
    private const int LastDataSent = 44;
    private const int LastDataReceived = 52;
    private const int DataSegmentsIn = 152;
    private const int DataSegmentsOut = 156;

    /// <summary>The connections to a port of any host; none if the kernel does not tell.</summary>
    public static List<TcpConnection> ConnectionsTo(int port) =>
        [
            .. Dump(Established, ownPort: 0, peerPort: port)
                .Select(ToConnection)
                .OfType<TcpConnection>()
                .Where(connection => connection.Peer.Port == port),
        ];

    /// <summary>The connections that clients have opened to any listening port.</summary>
    public static List<TcpConnection> Inbound()
    {
        var ports = Dump(Listening, ownPort: 0, peerPort: 0)
            .Select(listener => (int)BinaryPrimitives.ReadUInt16BigEndian(listener.AsSpan(OwnPort)))
            .ToHashSet();
        return
        [
            .. Dump(Established, ownPort: 0, peerPort: 0)
                .Select(ToConnection)
                .OfType<TcpConnection>()
                .Where(connection => ports.Contains(connection.Own.Port)),
        ];
    }

    /// <summary>The connections on which a segment was sent again this many times, without an acknowledgement.</summary>
    public static List<(IPEndPoint Own, IPEndPoint Peer)> Unacknowledged(int retransmissions) =>
        [
            .. from message in Dump(Established | Connecting | Closing, ownPort: 0, peerPort: 0)
            where message[Timer] == RetransmissionTimer && message[Retransmissions] >= retransmissions
            select (EndPointAt(message, OwnAddress, OwnPort), EndPointAt(message, PeerAddress, PeerPort)),
        ];

    /// <summary>Whether something listens at a port and has accepted every connection.</summary>
    public static bool HasAcceptedAll(int port) =>
        Dump(Listening, ownPort: port, peerPort: 0) is [_, ..] listeners
        && listeners.TrueForAll(listener => BitConverter.ToUInt32(listener, ReceiveQueue) == 0);

    private static TcpConnection? ToConnection(byte[] message)
    {
        for (var at = Attributes; at + 4 <= message.Length; )
        {
            var length = Math.Clamp(BitConverter.ToUInt16(message, at), 4, message.Length - at);
            var info = message.AsSpan(at + 4, length - 4);
            if (BitConverter.ToUInt16(message, at + 2) == InfoAttribute && info.Length >= DataSegmentsOut + 4)
            {
                var silence = BitConverter.ToUInt32(info[LastDataReceived..]);
                var received = BitConverter.ToUInt32(info[DataSegmentsIn..]);
                var sent = BitConverter.ToUInt32(info[DataSegmentsOut..]);
                var sinceSent = BitConverter.ToUInt32(info[LastDataSent..]);
                var isUnanswered = received > 0 && (sent == 0 || sinceSent > silence);
                return new(
                    EndPointAt(message, OwnAddress, OwnPort),
                    EndPointAt(message, PeerAddress, PeerPort),
                    TimeSpan.FromMilliseconds(silence),
                    received,
                    sent
                )
                {
                    SinceSent = TimeSpan.FromMilliseconds(sinceSent),
                    OwesAnswer = isUnanswered || BitConverter.ToUInt32(message, SendQueue) > 0,
                };
            }

            at += Align(length);
        }

        return null;
    }

    private static IPEndPoint EndPointAt(byte[] message, int address, int port) =>
        new(
            new IPAddress(message.AsSpan(address, message[0] == Inet ? 4 : 16)),
            BinaryPrimitives.ReadUInt16BigEndian(message.AsSpan(port))
        );

    // The kernel filters by each port that is not zero.
    private static List<byte[]> Dump(int states, int ownPort, int peerPort)
    {
        List<byte[]> messages = [];
        var descriptor = Libc.Socket(AfNetlink, RawNonBlockingCloseOnExec, NetlinkSockDiag);
        if (descriptor < 0)
        {
            return messages;
        }

        // A struct nlmsghdr, then a struct inet_diag_req. Unlike its successor, this request covers both IP families in
        // one walk over the kernel's table, whose size grows with the machine's memory.
        using var socket = new SafeFileHandle(descriptor, ownsHandle: true);
        var request = new byte[RequestLength];
        MemoryMarshal.Write(request, RequestLength);
        MemoryMarshal.Write(request.AsSpan(4), GetTcpSockets);
        MemoryMarshal.Write(request.AsSpan(6), DumpRequest);
        request[HeaderLength + 3] = 1 << (InfoAttribute - 1);
        BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(HeaderLength + 4), (ushort)ownPort);
        BinaryPrimitives.WriteUInt16BigEndian(request.AsSpan(HeaderLength + 6), (ushort)peerPort);
        MemoryMarshal.Write(request.AsSpan(HeaderLength + 52), states);
        if (Libc.Send(socket, request, request.Length, 0) > 0)
        {
            ReadAll(socket, messages);
        }

        return messages;
    }

    // The kernel queues each part of a dump while the previous one is read, so an empty queue is the end.
    private static void ReadAll(SafeFileHandle socket, List<byte[]> messages)
    {
        Span<byte> buffer = stackalloc byte[8 << 10];
        while ((int)Libc.Receive(socket, buffer, buffer.Length, 0) is > 0 and var received)
        {
            for (var at = 0; at + HeaderLength <= received; )
            {
                var length = Math.Clamp(BitConverter.ToInt32(buffer[at..]), HeaderLength, received - at);
                if (BitConverter.ToUInt16(buffer[(at + 4)..]) == GetTcpSockets && length >= HeaderLength + Attributes)
                {
                    messages.Add(buffer[(at + HeaderLength)..(at + length)].ToArray());
                }

                at += Align(length);
            }
        }
    }

    private static int Align(int length) => (length + 3) & ~3;
}
