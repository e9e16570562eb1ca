using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using Trireme.Primitives;

namespace Trireme.Cluster.VirtualIp;

/// <summary>Finds out whether VRRP passes between servers. All of them must run it at the same time.</summary>
/// <remarks>It advertises the router ID 0, which no router can have, so that every VRRP daemon ignores it.</remarks>
internal static partial class VrrpProbe
{
    private const int Protocol = 112;
    private const int HeaderLength = 8;
    private const int ChecksumOffset = 6;
    private const byte Version3Advertisement = 0x31;

    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(100);

    // The last server to be heard has only just begun to listen.
    private static readonly TimeSpan s_linger = TimeSpan.FromSeconds(3);

    /// <summary>Returns the peers that were not heard in time.</summary>
    /// <exception cref="SocketException">This machine lacks the address, or may not open a raw socket.</exception>
    public static async Task<List<IPAddress>> FindSilentAsync(
        IPAddress own,
        IEnumerable<IPAddress> peers,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        var isIPv4 = own.AddressFamily == AddressFamily.InterNetwork;
        var group = IPAddress.Parse(isIPv4 ? "224.0.0.18" : "ff02::12");
        using var socket = Open(own, group);
        var (silent, advertisement, buffer) = (peers.Except([own]).ToList(), Advertisement(own), new byte[256]);
        for (var started = time.GetTimestamp(); time.GetElapsedTime(started) < timeout; )
        {
            // A firewall that drops the packet makes the call fail, and the peers will report that.
            _ = TrySend(socket, advertisement, group);
            await Task.Delay(s_interval, time, cancellationToken);
            for (var left = buffer.Length; left > 0 && socket.Available > 0; left--)
            {
                if (SenderOf(buffer.AsSpan(0, socket.Receive(buffer)), isIPv4) is { } sender && silent.Remove(sender))
                {
                    timeout = silent.Count == 0 ? time.GetElapsedTime(started) + s_linger : timeout;
                }
            }
        }

        return silent;
    }

    private static bool TrySend(Socket socket, byte[] packet, IPAddress group)
    {
        try
        {
            return socket.SendTo(packet, new IPEndPoint(group, 0)) > 0;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    // Only IPv4 sockets also return the IP header.
    private static IPAddress? SenderOf(ReadOnlySpan<byte> packet, bool isIPv4)
    {
        var start = isIPv4 && packet.Length > 0 ? (packet[0] & 15) * 4 : 0;
        var isProbe =
            packet.Length == start + HeaderLength + (isIPv4 ? 4 : 16)
            && packet[start..] is [Version3Advertisement, 0, ..];
        return isProbe ? new IPAddress(packet[(start + HeaderLength)..]) : null;
    }

    // RFC 9568: version and type, router ID, priority, address count, interval, checksum, address.
    private static byte[] Advertisement(IPAddress own)
    {
        byte[] packet = [Version3Advertisement, 0, 1, 1, 0, 100, 0, 0, .. own.GetAddressBytes()];
        var sum = packet.Chunk(2).Sum(pair => BinaryPrimitives.ReadUInt16BigEndian(pair));
        sum = (sum & 0xffff) + (sum >> 16);
        BinaryPrimitives.WriteUInt16BigEndian(packet.AsSpan(ChecksumOffset), (ushort)~(sum + (sum >> 16)));
        return packet;
    }

    private static Socket Open(IPAddress own, IPAddress group)
    {
        const int RawCloseOnExec = 3 | 0x80000;
        const int IPv6Level = 41;
        const int IPv6Checksum = 7;
        var isIPv4 = own.AddressFamily == AddressFamily.InterNetwork;
        var device = KeepalivedConfig.InterfaceOf(own)
            ?? throw new SocketException((int)SocketError.AddressNotAvailable);

        // .NET opens raw sockets only for the protocols that it knows.
        var descriptor = Libc.Socket(isIPv4 ? 2 : 10, RawCloseOnExec, Protocol);
        var socket = descriptor >= 0 ? new Socket(new SafeSocketHandle(descriptor, true)) : throw new SocketException();
        try
        {
            var level = isIPv4 ? SocketOptionLevel.IP : SocketOptionLevel.IPv6;
            socket.SetSocketOption(level, SocketOptionName.MulticastTimeToLive, 255);
            if (isIPv4)
            {
                socket.SetSocketOption(level, SocketOptionName.AddMembership, new MulticastOption(group, own));
                socket.SetSocketOption(level, SocketOptionName.MulticastInterface, own.GetAddressBytes());
            }
            else
            {
                var index = IndexOf(device);
                socket.SetSocketOption(level, SocketOptionName.AddMembership, new IPv6MulticastOption(group, index));
                socket.SetSocketOption(level, SocketOptionName.MulticastInterface, index);
                socket.SetRawSocketOption(IPv6Level, IPv6Checksum, BitConverter.GetBytes(ChecksumOffset));
            }

            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private static int IndexOf(string device) =>
        Libc.InterfaceIndex(device) is > 0 and var index
            ? index
            : throw new SocketException((int)SocketError.AddressNotAvailable);
}
