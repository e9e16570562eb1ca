using System.IO.Compression;
using System.IO.Pipelines;
using Trireme.Primitives;

namespace Trireme.ApiServer.Cacher;

/// <summary>
/// Body of an answer: bytes are copied into the connection's own buffers, compressed on the way if wanted, and sent about every 256 KB.
/// </summary>
/// <remarks>Awaiting each flush is what gives back-pressure: without it a large list would pile up in the server's memory.</remarks>
internal sealed class ResponseBody : IAsyncDisposable
{
    private const int FlushBytes = 256 * 1024;
    private static readonly TimeSpan s_patience = TimeSpan.FromMinutes(1);

    private readonly PipeWriter _writer;
    private readonly GZipStream? _gzip;
    private readonly CancellationToken _cancelled;
    private long _unflushed;
    private Memory<byte> _buffer; // the connection's, of which the first _filled bytes are written
    private int _filled;

    /// <summary>Whom to call when the client has taken nothing for a minute, and by which clock. What waits for it holds memory: versions of objects that everybody else has forgotten.</summary>
    public (TimeProvider Time, Action Call)? Stalled { get; init; }

    /// <param name="writer">The connection.</param>
    /// <param name="compress">Whether what is written is compressed.</param>
    /// <param name="cancelled">Ends the request: what is left then is not sent, since a client that reads nothing would be waited for.</param>
    public ResponseBody(PipeWriter writer, bool compress, CancellationToken cancelled)
    {
        _writer = writer;
        _cancelled = cancelled;
        _gzip = compress ? new GZipStream(new Sink(this), CompressionLevel.Fastest) : null;
    }

    /// <summary>Copies bytes; sends nothing yet.</summary>
    public void Write(ReadOnlySpan<byte> bytes)
    {
        if (_gzip is null)
        {
            Append(bytes);
        }
        else
        {
            _gzip.Write(bytes);
        }
    }

    /// <summary>Sends what has been written if it has become much.</summary>
    /// <returns>False when the client is gone.</returns>
    public ValueTask<bool> FlushIfDueAsync(CancellationToken cancellationToken) =>
        _unflushed < FlushBytes ? ValueTask.FromResult(true) : FlushAsync(cancellationToken);

    /// <summary>Sends what has been written.</summary>
    /// <returns>False when the client is gone.</returns>
    public async ValueTask<bool> FlushAsync(CancellationToken cancellationToken)
    {
        _unflushed = 0;
        HandOver();
        var flush = _writer.FlushAsync(cancellationToken);
        if (flush.IsCompleted || Stalled is not { } stalled)
        {
            return IsGoingOn(await flush);
        }

        using var patience = stalled.Time.CreateTimer(static call => ((Action)call!)(), stalled.Call, s_patience, Timeout.InfiniteTimeSpan);
        return IsGoingOn(await flush);
    }

    private static bool IsGoingOn(FlushResult result) => !result.IsCompleted && !result.IsCanceled;

    public async ValueTask DisposeAsync()
    {
        if (_gzip is not null)
        {
            await _gzip.DisposeAsync();
        }

        // Over HTTP/1.1 the server sends what is left only when it is told to: without this a client would wait for the end of a list for minutes.
        await FlushAsync(_cancelled);
    }

    // Kestrel takes a lock for each call, and an event is written in three pieces to each of hundreds of watchers.
    private void Append(ReadOnlySpan<byte> bytes)
    {
        _unflushed += bytes.Length;
        while (!bytes.IsEmpty)
        {
            if (_filled == _buffer.Length)
            {
                HandOver();
                _buffer = _writer.GetMemory();
            }

            var length = Math.Min(bytes.Length, _buffer.Length - _filled);
            bytes[..length].CopyTo(_buffer.Span[_filled..]);
            _filled += length;
            bytes = bytes[length..];
        }
    }

    private void HandOver()
    {
        if (_filled > 0)
        {
            _writer.Advance(_filled);
        }

        (_buffer, _filled) = (default, 0);
    }

    /// <summary>Where the compressor puts its output.</summary>
    private sealed class Sink(ResponseBody body) : WriteOnlyStream
    {
        public override void Write(ReadOnlySpan<byte> buffer) => body.Append(buffer);
    }
}
