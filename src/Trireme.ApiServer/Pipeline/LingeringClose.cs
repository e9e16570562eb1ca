using System.IO.Pipelines;
using System.Net.Security;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Trireme.ApiServer.Pipeline;

/// <summary>Keeps an HTTP/2 connection that the server has ended with GOAWAY open until the client has read it to its end (as RFC 9112, section 9.6 has it for HTTP/1.1).</summary>
/// <remarks>
/// Kestrel closes the socket as soon as the kernel has the last answer. A client says while it reads that it has room for more; the kernel answers that with a reset,
/// and drops what it has not sent yet.
/// </remarks>
internal sealed class LingeringClose(TimeProvider time)
{
    // A client that says nothing causes no reset.
    private static readonly TimeSpan s_silence = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_longest = TimeSpan.FromSeconds(30);

    /// <summary>Has the connections of a listener linger.</summary>
    /// <param name="listen">The listener.</param>
    /// <param name="useTls">Adds TLS to it: the end is said within, and awaited without.</param>
    public void Around(ListenOptions listen, Action useTls)
    {
        listen.Use(next => async connection =>
        {
            await next(connection);
            if (connection.Features.Get<LingeringClose>() is not null)
            {
                await DiscardAsync(connection.Transport.Input);
            }
        });
        useTls();
        listen.Use(next => async connection =>
        {
            await next(connection);
            if (connection.Features.Get<IConnectionLifetimeNotificationFeature>() is { ConnectionClosedRequested.IsCancellationRequested: true }
                && !connection.ConnectionClosed.IsCancellationRequested
                && connection.Features.Get<ISslStreamFeature>()?.SslStream is { } tls && tls.NegotiatedApplicationProtocol == SslApplicationProtocol.Http2)
            {
                connection.Features.Set(this);
                await SayEndAsync(tls);
            }
        });
    }

    private static bool IsEnd(Exception e) => e is IOException or OperationCanceledException or TimeoutException or InvalidOperationException;

    // An idle client would not close by itself.
    private async Task SayEndAsync(SslStream tls)
    {
        try
        {
            await tls.ShutdownAsync().WaitAsync(s_silence, time);
        }
        catch (Exception e) when (IsEnd(e))
        {
            // It is gone, or does not read.
        }
    }

    private async Task DiscardAsync(PipeReader input)
    {
        var start = time.GetTimestamp();
        using var silence = new CancellationTokenSource(s_silence, time);
        try
        {
            ReadResult read;
            do
            {
                read = await input.ReadAsync(silence.Token);
                input.AdvanceTo(read.Buffer.End);
                silence.CancelAfter(s_silence);
            }
            while (!read.IsCompleted && time.GetElapsedTime(start) < s_longest);
        }
        catch (Exception e) when (IsEnd(e))
        {
            // It is gone, or silent.
        }
    }
}
