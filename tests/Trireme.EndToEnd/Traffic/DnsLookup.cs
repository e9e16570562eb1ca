using System.Net;
using System.Net.Sockets;

namespace Trireme.EndToEnd.Traffic;

/// <summary>One lookup of the API's Service in cluster DNS, without a retry.</summary>
internal static class DnsLookup
{
    private const byte Id = 7;

    private static readonly byte[] s_header = [0, Id, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
    private static readonly byte[] s_name = [.. "\u000akubernetes\u0007default\u0003svc\u0007cluster\u0005local\0"u8];
    private static readonly byte[] s_query = [.. s_header, .. s_name, 0, 1, 0, 1];

    /// <summary>A socket in the calling thread's network namespace.</summary>
    public static Socket CreateSocket() => new(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);

    /// <summary>Fails unless the server answers with the right address.</summary>
    /// <exception cref="OperationCanceledException">No answer came in time.</exception>
    public static async Task CheckAsync(Socket socket, IPEndPoint server, TimeSpan timeout)
    {
        using var deadline = new CancellationTokenSource(timeout);
        await socket.ConnectAsync(server, deadline.Token);
        await socket.SendAsync(s_query, deadline.Token);
        var buffer = new byte[512];
        var length = await socket.ReceiveAsync(buffer, deadline.Token);
        var answer = buffer[..length];

        var (id, errorCode, records) = (answer[1], answer[3] & 15, answer[7]);
        var isCorrect = id == Id && errorCode == 0 && records == 1 && answer is [.., 10, 96, 0, 1];
        Assert.True(isCorrect, $"wrong DNS answer: {Convert.ToHexString(answer)}");
    }
}
