using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Trireme.Primitives;

namespace Trireme.Proxy.Detection;

/// <summary>Sends from a chosen address on a socket that is bound to all of them. .NET has no call for that.</summary>
internal static unsafe class SourcedDatagram
{
    private const int IpPacketInfo = 8;
    private const int Ipv6PacketInfo = 50;
    private const int InvalidArgument = 22;
    private const int NetworkUnreachable = 101;

    /// <inheritdoc cref="IProbeNetwork.TrySend"/>
    public static bool TrySend(Socket socket, IPAddress? source, IPEndPoint target, ReadOnlySpan<byte> payload)
    {
        // in6_pktinfo starts with the source. In in_pktinfo it follows the interface index.
        var (level, type, size, offset) =
            target.AddressFamily == AddressFamily.InterNetworkV6
                ? (SocketOptionLevel.IPv6, Ipv6PacketInfo, 20, 0)
                : (SocketOptionLevel.IP, IpPacketInfo, 12, 4);
        var controlLength = sizeof(ControlHeader) + size;
        Span<byte> control = stackalloc byte[controlLength];
        control.Clear();
        MemoryMarshal.Write(control, new ControlHeader(controlLength, (int)level, type));
        source?.GetAddressBytes().CopyTo(control[(sizeof(ControlHeader) + offset)..]);

        var address = target.Serialize();
        fixed (
            byte* name = address.Buffer.Span,
                data = payload,
                options = control
        )
        {
            var vector = new IoVector((nint)data, payload.Length);
            var message = new Message((nint)name, address.Size, (nint)(&vector), 1, (nint)options, controlLength, 0);
            return Libc.SendMessage(socket.SafeHandle, &message, 0) >= 0
                || Marshal.GetLastPInvokeError() is not (InvalidArgument or NetworkUnreachable);
        }
    }

    private readonly record struct ControlHeader(nint Length, int Level, int Type);

    private readonly record struct IoVector(nint Start, nint Length);

    private readonly record struct Message(
        nint Name,
        int NameLength,
        nint Vectors,
        nint VectorCount,
        nint Control,
        nint ControlLength,
        int Flags
    );
}
