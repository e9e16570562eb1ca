using System.Net;
using System.Net.Sockets;
using Trireme.Component.Links;
using Trireme.Primitives;

namespace Trireme.Cluster.VirtualIp;

/// <summary>Sends gratuitous ARP on one interface. It receives nothing, so it can stay open at no cost.</summary>
internal sealed class AnnouncementSocket(string device) : IDisposable
{
    private const ushort NoProtocol = 0;

    // From struct sockaddr_ll.
    private const int AddressLength = 20;
    private const int HardwareOffset = 12;
    private const int HardwareLength = 6;

    private Socket? _socket;

    /// <exception cref="SocketException">The frame was not sent. The next call opens a new socket.</exception>
    public void Announce(IPAddress address)
    {
        try
        {
            _socket ??= LinkSocket.Open(Libc.InterfaceIndex(device), NoProtocol);

            // Read each time, because a bond can change its hardware address.
            Span<byte> local = stackalloc byte[AddressLength];
            var length = local.Length;
            if (Libc.GetLocalAddress(_socket.SafeHandle, local, ref length) != 0)
            {
                throw new SocketException();
            }

            _socket.Send(NeighbourFrames.Announcement(local.Slice(HardwareOffset, HardwareLength), address));
        }
        catch (SocketException)
        {
            _socket?.Dispose();
            _socket = null;
            throw;
        }
    }

    public void Dispose() => _socket?.Dispose();
}
