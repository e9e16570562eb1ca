using System.Net.Sockets;
using Trireme.Component.Kernel;

namespace Trireme.Ingress.Http1;

/// <summary>A reused connection was reset before any answer.</summary>
/// <remarks>A kernel does this when a server closes an idle connection with the next request still unread.</remarks>
internal sealed class StaleConnectionException(IOException cause) : IOException(cause.Message, cause);

/// <summary>Tells from the way a connection ended whether the backend can have read its last request.</summary>
internal static class ConnectionEnd
{
    public static bool IsReset(IOException error) =>
        error.GetBaseException()
            is SocketException { SocketErrorCode: SocketError.ConnectionReset or SocketError.Shutdown };

    /// <summary>After the end of the stream: whether the backend closed it before the whole request had arrived.</summary>
    /// <remarks>A FIN acknowledges all that its sender has received.</remarks>
    public static bool PrecededRequest(Socket socket) => TcpInfo.Of(socket).HasUnacknowledgedData;
}
