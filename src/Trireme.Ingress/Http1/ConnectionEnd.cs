using System.Net.Sockets;

namespace Trireme.Ingress.Http1;

/// <summary>A reused connection was reset before any answer.</summary>
/// <remarks>A kernel does this when a server closes an idle connection with the next request still unread.</remarks>
internal sealed class StaleConnectionException(IOException cause) : IOException(cause.Message, cause);

/// <summary>Tells from the way a connection ended whether the backend can have read its last request.</summary>
internal static class ConnectionEnd
{
    // TCP_INFO, and the offsets of three counters in its result.
    private const int TcpInfo = 11;
    private const int BytesAcknowledged = 120;
    private const int BytesSent = 200;
    private const int BytesRetransmitted = 208;

    public static bool IsReset(IOException error) =>
        error.GetBaseException()
            is SocketException { SocketErrorCode: SocketError.ConnectionReset or SocketError.Shutdown };

    /// <summary>After the end of the stream: whether the backend closed it before the whole request had arrived.</summary>
    /// <remarks>A FIN acknowledges all that its sender has received.</remarks>
    public static bool PrecededRequest(Socket socket)
    {
        Span<byte> info = stackalloc byte[BytesRetransmitted + sizeof(long)];
        try
        {
            if (socket.GetRawSocketOption((int)SocketOptionLevel.Tcp, TcpInfo, info) < info.Length)
            {
                return false;
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            return false;
        }

        var sent = BitConverter.ToInt64(info[BytesSent..]) - BitConverter.ToInt64(info[BytesRetransmitted..]);

        // The SYN counts as one acknowledged byte.
        return BitConverter.ToInt64(info[BytesAcknowledged..]) - 1 < sent;
    }
}
