using System.Net.Sockets;
using System.Runtime.CompilerServices;
using Trireme.Primitives;

namespace Trireme.Ingress.Http1;

/// <summary>An HTTP/1.1 connection on which .NET's client does not resend a request that the backend has read.</summary>
/// <remarks>
/// When the stream ends without an answer, that client sends a request without a body up to three more times, even a
/// DELETE. It has no setting for this, but it does not resend after an exception.
/// </remarks>
internal sealed class ResendGuard(Stream stream, Socket socket) : UnseekableStream
{
    // Tells a request from an upload or a WebSocket frame, after which the stream may end normally.
    private static readonly AsyncLocal<bool> s_isGuarded = new();

    private readonly Lock _writing = new();
    private volatile bool _awaitsAnswer;
    private volatile bool _hasAnswered;
    private volatile Upload? _upload;

    public override bool CanRead => true;

    public override bool CanWrite => true;

    private static ReadOnlySpan<byte> CloseHeader => "Connection: close\r\n"u8;

    /// <summary>Guards what the calling async method sends from here on, which must have no body.</summary>
    public static void Enable() => s_isGuarded.Value = true;

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        int count;
        var mayInsert = !_hasAnswered && buffer.Length > 2 * CloseHeader.Length;
        try
        {
            count = await stream.ReadAsync(mayInsert ? buffer[..^CloseHeader.Length] : buffer, cancellationToken);
            count = mayInsert ? AnnounceCloseOfHttp10(buffer.Span, count) : count;
        }
        catch (IOException e) when (IsStale(e))
        {
            throw new StaleConnectionException(e);
        }

        if (count > 0)
        {
            (_awaitsAnswer, _hasAnswered) = (false, true);
            _upload?.IsAnswered = true;
        }
        else if (!buffer.IsEmpty && _awaitsAnswer && WasReceived())
        {
            throw new HttpIOException(HttpRequestError.ResponseEnded, "The backend closed the connection");
        }

        return count;
    }

    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer,
        CancellationToken cancellationToken = default
    )
    {
        try
        {
            ValueTask writing;
            lock (_writing)
            {
                (_awaitsAnswer, _upload) = (s_isGuarded.Value, Upload.Current);
                writing = stream.WriteAsync(buffer, cancellationToken);
            }

            await writing;
        }
        catch (IOException e) when (IsStale(e))
        {
            throw new StaleConnectionException(e);
        }
        catch (IOException e) when (IsRefusedUpload(e))
        {
            // The client goes on to read the refusal.
        }
    }

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override Task FlushAsync(CancellationToken cancellationToken) => stream.FlushAsync(cancellationToken);

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            stream.Dispose();
        }

        base.Dispose(disposing);
    }

    // An HTTP/1.0 server closes after its answer without saying so. .NET's client would send the next request into
    // that close, and it could not be told from one that the backend has read.
    private static int AnnounceCloseOfHttp10(Span<byte> buffer, int count)
    {
        var answer = buffer[..count];
        var headers = answer.IndexOf((byte)'\n') + 1;
        if (headers == 0 || !answer.StartsWith("HTTP/1.0 "u8))
        {
            return count;
        }

        answer[headers..].CopyTo(buffer[(headers + CloseHeader.Length)..]);
        CloseHeader.CopyTo(buffer[headers..]);
        return count + CloseHeader.Length;
    }

    private bool IsRefusedUpload(IOException error)
    {
        if (_upload is not { } upload || !ConnectionEnd.IsReset(error))
        {
            return false;
        }

        upload.IsAnswered = socket.Available > 0 || upload.IsAnswered;
        return upload.MayDiscard();
    }

    private bool IsStale(IOException error) => _awaitsAnswer && _hasAnswered && ConnectionEnd.IsReset(error);

    // A read is pending before the request is written, and must not ask the kernel about bytes that it lacks yet.
    private bool WasReceived()
    {
        lock (_writing)
        {
            return !ConnectionEnd.PrecededRequest(socket);
        }
    }
}
