using System.Net;
using System.Net.Sockets;
using Trireme.Primitives;

namespace Trireme.Proxy.Detection;

/// <summary>Sends from a port that keeps changing, because many firewalls drop only new connections.</summary>
/// <remarks>Two sockets, both bound to port 0, take turns, so that late replies still arrive.</remarks>
internal sealed class RotatingSender(Socket first, Socket second)
{
    // Milliseconds on the detector's clock.
    private const int PortLifetime = 2000;

    private long _rotatedAt;

    public void Send(IPAddress? source, IPEndPoint target, ProbePacket packet, long now)
    {
        if (now - _rotatedAt >= PortLifetime)
        {
            (first, second, _rotatedAt) = (second, first, now);

            // Connecting to AF_UNSPEC releases a port that the kernel chose. The next datagram gets another.
            ReadOnlySpan<byte> unspecified = [0, 0];
            _ = Libc.Connect(first.SafeHandle, unspecified, unspecified.Length);
        }

        _ = SourcedDatagram.TrySend(first, source, target, packet.ToBytes());
    }
}
