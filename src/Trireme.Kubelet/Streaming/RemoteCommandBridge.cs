using System.Buffers;
using System.Text;
using Trireme.Api.Models;

namespace Trireme.Kubelet.Streaming;

/// <summary>Which streams a remote command has.</summary>
internal readonly record struct RemoteCommandStreams(bool Stdin, bool Stdout, bool Stderr, bool Tty);

/// <summary>Joins a client that multiplexes a remote command over WebSocket messages to a runtime that wants SPDY streams.</summary>
/// <remarks>
/// A message's first byte is its channel: 0 standard input, 1 output, 2 error output, 3 the final Status, 4 terminal size; since <c>v5</c> also 255, whose
/// second byte names a channel that the client closes (KEP-4006). The session ends when the runtime has ended output and status; a client that goes
/// away ends it at once.
/// </remarks>
internal static class RemoteCommandBridge
{
    private const byte Stdin = 0;
    private const byte Stdout = 1;
    private const byte Stderr = 2;
    private const byte Error = 3;
    private const byte Resize = 4;
    private const byte Close = 255;

    /// <summary>Runs the session to its end; the WebSocket is closed then.</summary>
    /// <param name="client">The client.</param>
    /// <param name="runtime">The runtime, which speaks <c>v4</c>: its Status is JSON.</param>
    /// <param name="streams">What the client wants.</param>
    /// <param name="isPlain">Whether the client speaks a version before <c>v4</c>: it gets the error as text, and nothing when there is none.</param>
    /// <param name="cancellationToken">Ends the session.</param>
    public static async Task RunAsync(ChannelSocket client, Stream runtime, RemoteCommandStreams streams, bool isPlain, CancellationToken cancellationToken)
    {
        await using var spdy = new SpdyClient(runtime);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var receiving = spdy.RunAsync(stop.Token);

        // The order in which the streams are opened is free; the runtime waits until it has all that the request named.
        var error = await OpenAsync(spdy, "error", stop.Token);
        int? stdin = streams.Stdin ? await OpenAsync(spdy, "stdin", stop.Token) : null;
        int? stdout = streams.Stdout ? await OpenAsync(spdy, "stdout", stop.Token) : null;
        int? stderr = streams is { Stderr: true, Tty: false } ? await OpenAsync(spdy, "stderr", stop.Token) : null;
        int? resize = streams.Tty ? await OpenAsync(spdy, "resize", stop.Token) : null;

        var fromClient = FromClientAsync(client, spdy, stdin, resize, stop.Token);
        var fromRuntime = FromRuntimeAsync();
        await Task.WhenAny(fromClient, fromRuntime);
        if (fromRuntime.IsCompletedSuccessfully && client.IsOpen)
        {
            await client.CloseAsync(fromClient, cancellationToken);
        }

        await stop.CancelAsync();
        await Task.WhenAll(fromClient, fromRuntime, receiving).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // The status comes last: clients take it for the end of the output.
        async Task FromRuntimeAsync()
        {
            await Task.WhenAll(
                stdout is { } o ? client.SendAllAsync(Stdout, spdy.ReadAllAsync(o, stop.Token), stop.Token) : Task.CompletedTask,
                stderr is { } e ? client.SendAllAsync(Stderr, spdy.ReadAllAsync(e, stop.Token), stop.Token) : Task.CompletedTask);
            await (isPlain ? TellErrorAsync(client, spdy, error, stop.Token) : client.SendAllAsync(Error, spdy.ReadAllAsync(error, stop.Token), stop.Token));
        }
    }

    private static Task<int> OpenAsync(SpdyClient spdy, string streamType, CancellationToken cancellationToken) =>
        spdy.OpenAsync([new("streamtype", streamType)], cancellationToken);

    private static async Task FromClientAsync(ChannelSocket client, SpdyClient spdy, int? stdin, int? resize, CancellationToken cancellationToken)
    {
        while (await client.ReceiveAsync(cancellationToken) is var (channel, data))
        {
            if (channel == Close && data.Length > 0 && data.Span[0] == Stdin && stdin is { } closing)
            {
                await spdy.CloseSendAsync(closing, cancellationToken);
            }
            else if (data.Length > 0 && (channel == Stdin ? stdin : channel == Resize ? resize : null) is { } target)
            {
                await spdy.SendAsync(target, data, cancellationToken);
            }
        }
    }

    private static async Task TellErrorAsync(ChannelSocket client, SpdyClient spdy, int error, CancellationToken cancellationToken)
    {
        var status = new ArrayBufferWriter<byte>();
        await foreach (var data in spdy.ReadAllAsync(error, cancellationToken))
        {
            status.Write(data.Span);
        }

        if (status.WrittenCount > 0 && ModelJson.Read<Api.Models.Meta.V1.Status>(status.WrittenSpan) is { StatusValue: not "Success", Message: { Length: > 0 } message })
        {
            await client.SendAsync(Error, Encoding.UTF8.GetBytes(message), cancellationToken);
        }
    }
}
