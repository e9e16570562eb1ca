using System.Net.Sockets;

namespace Trireme.Component.Kernel;

/// <summary>What the kernel knows about a TCP socket. A fact that the kernel does not report is false.</summary>
/// <param name="IsClosed">Whether the connection was reset, or has ended in both directions.</param>
/// <param name="HasUnacknowledgedData">Whether the peer has not acknowledged all that an outgoing connection sent.</param>
public readonly record struct TcpInfo(bool IsClosed, bool HasUnacknowledgedData)
{
    // From linux/tcp.h: the option, a state, and the offsets of three counters in struct tcp_info.
    private const int Option = 11;
    private const byte ClosedState = 7;
    private const int BytesAcknowledged = 120;
    private const int BytesSent = 200;
    private const int BytesRetransmitted = 208;

    /// <summary>Reads <c>TCP_INFO</c>, which only Linux has in this form.</summary>
    public static TcpInfo Of(Socket socket)
    {
        if (!OperatingSystem.IsLinux())
        {
            return default;
        }

        Span<byte> info = stackalloc byte[BytesRetransmitted + sizeof(long)];
        try
        {
            var length = socket.GetRawSocketOption((int)SocketOptionLevel.Tcp, Option, info);
            var hasCounters = length == info.Length;
            return new(IsClosed: info[0] == ClosedState, hasCounters && UnacknowledgedBytes(info) > 0);
        }
        catch (ObjectDisposedException)
        {
            return new(IsClosed: true, HasUnacknowledgedData: false);
        }
        catch (SocketException)
        {
            // An emulated kernel may lack the option.
            return default;
        }
    }

    private static long UnacknowledgedBytes(ReadOnlySpan<byte> info)
    {
        var sent = BitConverter.ToInt64(info[BytesSent..]) - BitConverter.ToInt64(info[BytesRetransmitted..]);

        // The SYN counts as one acknowledged byte.
        return sent - (BitConverter.ToInt64(info[BytesAcknowledged..]) - 1);
    }
}
