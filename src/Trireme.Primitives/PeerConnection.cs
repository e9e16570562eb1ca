using System.Net.Sockets;

namespace Trireme.Primitives;

/// <summary>TCP connections that fail quickly when a machine is gone, and stay open when a process is slow.</summary>
/// <remarks>
/// A kernel acknowledges data however busy its processes are. Reconnecting to a slow process instead costs both
/// sides a TLS handshake, and enough of those keep an overloaded cluster from ever recovering.
/// </remarks>
public static class PeerConnection
{
    private const int TcpUserTimeout = 18;

    /// <summary>How long a process may take over a handshake or a ping before its connection is closed.</summary>
    public static TimeSpan ProcessTimeout { get; } = TimeSpan.FromSeconds(10);

    /// <summary>Gives the peer's kernel <paramref name="timeout"/> to accept, and twice that to acknowledge.</summary>
    public static void Configure(SocketsHttpHandler handler, TimeSpan timeout)
    {
        handler.ConnectTimeout = timeout + ProcessTimeout;
        handler.ConnectCallback = (context, cancellationToken) => ConnectAsync(context, timeout, cancellationToken);
    }

    private static async ValueTask<Stream> ConnectAsync(
        SocketsHttpConnectionContext context,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(timeout);
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(context.DnsEndPoint, deadline.Token);
            if (OperatingSystem.IsLinux())
            {
                var milliseconds = BitConverter.GetBytes((int)(2 * timeout.TotalMilliseconds));
                socket.SetRawSocketOption((int)SocketOptionLevel.Tcp, TcpUserTimeout, milliseconds);
            }

            return new NetworkStream(socket, ownsSocket: true);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            socket.Dispose();
            throw new SocketException((int)SocketError.TimedOut);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
