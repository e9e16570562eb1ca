using System.Net;
using System.Net.Sockets;

namespace Trireme.Cluster.Balancing;

/// <summary>Socket options without which a dead peer goes unnoticed for a quarter of an hour.</summary>
internal static class SocketOptions
{
    private const int SolIp = 0;
    private const int IpFreebind = 15;
    private const int IpTransparent = 19;
    private const int SolTcp = 6;
    private const int TcpUserTimeout = 18;

    /// <summary>
    /// Sent data that is not taken within this ends the connection. It must not be short: it also ends a peer that lives and reads slowly (a log that is being
    /// paged through). Servers that hang are found by probes, see <see cref="BackendProber"/>.
    /// </summary>
    private const int UserTimeoutMs = 60_000;

    /// <summary>Lets small writes go at once and notices a vanished peer of an idle connection within about ten seconds.</summary>
    public static void Tune(Socket socket)
    {
        socket.NoDelay = true;
        KeepAlive(socket, idleSeconds: 4, intervalSeconds: 2);
        socket.SetRawSocketOption(SolTcp, TcpUserTimeout, BitConverter.GetBytes(UserTimeoutMs));
    }

    /// <summary>Makes the kernel probe the peer of an idle connection.</summary>
    public static void KeepAlive(Socket socket, int idleSeconds, int intervalSeconds)
    {
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, idleSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, intervalSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, 3);
    }

    /// <summary>Lets the socket listen on an address that this machine does not have yet, such as a virtual IP that is elsewhere.</summary>
    public static void AllowForeignAddress(Socket socket) => socket.SetRawSocketOption(SolIp, IpFreebind, BitConverter.GetBytes(1));

    /// <summary>
    /// Lets the connections of a listening socket speak on when the machine has lost the address at which they were made. Without it the kernel sends nothing more of
    /// them, not even their end, and clients that wait for an answer wait for nothing. Needs CAP_NET_ADMIN.
    /// </summary>
    public static void OutliveAddress(Socket socket) => socket.SetRawSocketOption(SolIp, IpTransparent, BitConverter.GetBytes(1));

    /// <summary>Whether this machine has an address.</summary>
    public static bool IsOwn(IPAddress address)
    {
        using var socket = new Socket(address.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
        try
        {
            socket.Bind(new IPEndPoint(address, 0));
            return true;
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.AddressNotAvailable)
        {
            return false;
        }
    }
}
