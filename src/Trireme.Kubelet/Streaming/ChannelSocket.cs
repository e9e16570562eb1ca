using System.Buffers;
using System.Net.WebSockets;
using System.Text;
using Trireme.Primitives;

namespace Trireme.Kubelet.Streaming;

/// <summary>Several streams over one WebSocket: each message begins with the number of its stream. One may receive while several send.</summary>
/// <param name="socket">The connection; who gave it closes it.</param>
/// <param name="isText">Whether the client wants text: a digit for the stream, the rest in base64 (<c>base64.channel.k8s.io</c> and its like).</param>
/// <param name="time">Bounds the wait for the client's last word.</param>
internal sealed class ChannelSocket(WebSocket socket, bool isText, TimeProvider time) : IDisposable
{
    private const int BufferSize = 32 * 1024;

    /// <summary>Text is decoded whole, so that its length has a bound.</summary>
    private const int MaxText = 1 << 20;

    private static readonly TimeSpan s_closeTimeout = TimeSpan.FromSeconds(2);

    private readonly SemaphoreSlim _sending = new(1);
    private readonly byte[] _received = new byte[BufferSize];
    private int _channel = -1;

    /// <summary>Whether the client can still be told something.</summary>
    public bool IsOpen => socket.State == WebSocketState.Open;

    public void Dispose() => _sending.Dispose();

    /// <summary>Sends on a stream, in messages that every client takes.</summary>
    public async Task SendAsync(byte channel, ReadOnlyMemory<byte> data, CancellationToken cancellationToken)
    {
        for (var rest = data; rest.Length > 0;)
        {
            var piece = rest[..Math.Min(rest.Length, BufferSize)];
            rest = rest[piece.Length..];
            await _sending.WaitAsync(cancellationToken);
            try
            {
                if (isText)
                {
                    var text = Encoding.ASCII.GetBytes((char)('0' + channel) + Convert.ToBase64String(piece.Span));
                    await socket.SendAsync(text.AsMemory(), WebSocketMessageType.Text, endOfMessage: true, cancellationToken);
                }
                else
                {
                    await SendBytesAsync(channel, piece, cancellationToken);
                }
            }
            finally
            {
                _sending.Release();
            }
        }
    }

    /// <summary>Sends on a stream what comes, until it ends.</summary>
    public async Task SendAllAsync(byte channel, IAsyncEnumerable<ReadOnlyMemory<byte>> stream, CancellationToken cancellationToken)
    {
        await foreach (var data in stream)
        {
            await SendAsync(channel, data, cancellationToken);
        }
    }

    /// <summary>The next data of any stream, good until the next call; null when the client has closed the connection.</summary>
    /// <exception cref="WebSocketException">The client is gone, or sent what is no such message.</exception>
    public async Task<(int Channel, ReadOnlyMemory<byte> Data)?> ReceiveAsync(CancellationToken cancellationToken)
    {
        if (isText)
        {
            return await ReceiveTextAsync(cancellationToken);
        }

        var result = await socket.ReceiveAsync(_received.AsMemory(), cancellationToken);
        if (result.MessageType == WebSocketMessageType.Close)
        {
            return null;
        }

        // A message may come in pieces; only its first carries the channel.
        ReadOnlyMemory<byte> data = _received.AsMemory(0, result.Count);
        if (_channel < 0 && data.Length > 0)
        {
            _channel = data.Span[0];
            data = data[1..];
        }

        var channel = _channel;
        if (result.EndOfMessage)
        {
            _channel = -1;
        }

        return (channel, data);
    }

    /// <summary>Closes in order: what was sent last is safe only once the client has answered, as cutting the connection before could overtake it.</summary>
    /// <param name="receiving">Ends with the client's answer.</param>
    /// <param name="cancellationToken">Cuts it short.</param>
    public async Task CloseAsync(Task receiving, CancellationToken cancellationToken)
    {
        try
        {
            await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, cancellationToken);
        }
        catch (WebSocketException)
        {
            // The client was faster.
        }

        await Task.WhenAny(receiving, Task.Delay(s_closeTimeout, time, cancellationToken));
    }

    private async Task SendBytesAsync(byte channel, ReadOnlyMemory<byte> data, CancellationToken cancellationToken)
    {
        var message = ArrayPool<byte>.Shared.Rent(data.Length + 1);
        try
        {
            message[0] = channel;
            data.CopyTo(message.AsMemory(1));
            await socket.SendAsync(message.AsMemory(0, data.Length + 1), WebSocketMessageType.Binary, endOfMessage: true, cancellationToken);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(message);
        }
    }

    private async Task<(int Channel, ReadOnlyMemory<byte> Data)?> ReceiveTextAsync(CancellationToken cancellationToken)
    {
        var text = new ArrayBufferWriter<byte>();
        ValueWebSocketReceiveResult result;
        do
        {
            result = await socket.ReceiveAsync(text.GetMemory(4096), cancellationToken);
            if (result.MessageType == WebSocketMessageType.Close)
            {
                return null;
            }

            text.Advance(result.Count);
            if (text.WrittenCount > MaxText)
            {
                throw new WebSocketException(WebSocketError.InvalidMessageType, "the message is too long");
            }
        }
        while (!result.EndOfMessage);

        if (text.WrittenCount == 0)
        {
            return (-1, default);
        }

        try
        {
            return (text.WrittenSpan[0] - '0', Base64Text.Decode(Encoding.ASCII.GetString(text.WrittenSpan[1..])));
        }
        catch (FormatException e)
        {
            throw new WebSocketException(WebSocketError.InvalidMessageType, "the message is not valid base64", e);
        }
    }
}
