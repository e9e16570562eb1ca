using System.Net;
using System.Net.Sockets;

namespace Trireme.Cluster.Sides;

internal enum PortState
{
    /// <summary>No answer, or an ICMP error.</summary>
    Silent,

    /// <summary>A reset, from the machine's kernel or from a firewall.</summary>
    Closed,
    Open,
}

/// <summary>Tries one TCP connection.</summary>
internal static class PortProbe
{
    public static async Task<PortState> TestAsync(
        IPEndPoint source,
        IPEndPoint peer,
        TimeSpan timeout,
        TimeProvider time
    )
    {
        using var deadline = new CancellationTokenSource(timeout, time);
        using var socket = new Socket(peer.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            // .NET sets SO_REUSEADDR, so probes can share a source port. A reset frees it at once.
            socket.LingerState = new(enable: true, seconds: 0);
            KeepIcmpErrors(socket);
            socket.Bind(source);
            await socket.ConnectAsync(peer, deadline.Token);
            return PortState.Open;
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException)
        {
            // An ICMP rejection is a refusal too, but it leaves an error behind.
            var isReset =
                error is SocketException { SocketErrorCode: SocketError.ConnectionRefused }
                && !socket.Poll(0, SelectMode.SelectError);
            return isReset ? PortState.Closed : PortState.Silent;
        }
    }

    // IP_RECVERR and IPV6_RECVERR of ip(7) and ipv6(7).
    private static void KeepIcmpErrors(Socket socket)
    {
        var (level, option) = socket.AddressFamily == AddressFamily.InterNetwork ? (0, 11) : (41, 25);
        socket.SetRawSocketOption(level, option, BitConverter.GetBytes(1));
    }
}
