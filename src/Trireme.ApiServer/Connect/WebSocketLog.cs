using System.Net.WebSockets;
using System.Text;
using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.ApiServer.Requests;
using Trireme.Component.Http;

namespace Trireme.ApiServer.Connect;

/// <summary>Sends a log to clients that want it over a WebSocket: browsers, which cannot read an answer while it grows.</summary>
/// <remarks>Each message is a piece of the log as it came. Subprotocols: <c>binary.k8s.io</c>, and <c>base64.binary.k8s.io</c> in text messages.</remarks>
internal static class WebSocketLog
{
    private const string Binary = "binary.k8s.io";
    private const string Base64 = "base64.binary.k8s.io";

    private static readonly TimeSpan s_farewell = TimeSpan.FromSeconds(2);

    /// <summary>Sends until the log or the client ends, or the server drains.</summary>
    /// <exception cref="ApiStatusException">The client speaks another protocol.</exception>
    public static async Task SendAsync(Stream log, HttpContext http, TimeProvider time, CancellationToken draining)
    {
        var offered = WebSocketHandshake.Offered(http.Request);
        var protocol = offered.FirstOrDefault(p => p is Binary or Base64);
        if (protocol is null && offered.Count > 0)
        {
            throw new ApiStatusException(ApiStatus.BadRequest($"unable to negotiate protocol: client supports [{string.Join(' ', offered)}], server accepts [{Binary} {Base64}]"));
        }

        using var socket = await WebSocketHandshake.AcceptAsync(http, protocol);
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, draining);
        var gone = AwaitEndOfClientAsync(socket, ends);
        try
        {
            await CopyAsync(log, socket, protocol == Base64, ends.Token);
        }
        catch (Exception e) when (e is OperationCanceledException or WebSocketException or IOException)
        {
            // The client has left, this server ends, or the kubelet is gone. Whoever is still there gets an orderly end, and may ask again.
        }

        try
        {
            // What was sent last is safe only once the client has answered.
            await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, http.RequestAborted);
            await gone.WaitAsync(s_farewell, time, http.RequestAborted);
        }
        catch (Exception e) when (e is OperationCanceledException or WebSocketException or TimeoutException)
        {
            // It went without a word.
        }

        socket.Abort();
        await gone;
    }

    private static async Task CopyAsync(Stream log, WebSocket socket, bool encode, CancellationToken ends)
    {
        var buffer = new byte[16 * 1024];
        int read;
        while ((read = await log.ReadAsync(buffer, ends)) > 0)
        {
            // Not cancelled: half a message would cut the connection.
            await (encode
                ? socket.SendAsync(Encoding.ASCII.GetBytes(Convert.ToBase64String(buffer, 0, read)), WebSocketMessageType.Text, endOfMessage: true, CancellationToken.None)
                : socket.SendAsync(buffer.AsMemory(0, read), WebSocketMessageType.Binary, endOfMessage: true, CancellationToken.None).AsTask());
        }
    }

    /// <summary>Completes when the client has closed or gone, and then ends what waits for the log.</summary>
    private static async Task AwaitEndOfClientAsync(WebSocket socket, CancellationTokenSource ends)
    {
        var ignored = new byte[128];
        try
        {
            while ((await socket.ReceiveAsync(ignored.AsMemory(), CancellationToken.None)).MessageType != WebSocketMessageType.Close)
            {
                // What a client says means nothing here.
            }
        }
        catch (Exception e) when (e is OperationCanceledException or WebSocketException)
        {
            // Gone without a word.
        }

        await ends.CancelAsync();
    }
}
