using System.Buffers.Text;

namespace Trireme.Ingress.Http1;

/// <summary>Decodes the body of one response.</summary>
internal sealed class ResponseBody(Framing framing)
{
    private Part _next = framing.IsChunked ? Part.ChunkSize : Part.Data;
    private long _remaining = framing.Length ?? long.MaxValue;
    private int _trailerBytes;

    private enum Part
    {
        ChunkSize,
        Data,
        ChunkEnd,
        Trailer,
        Nothing,
    }

    public Framing Framing => framing;

    public bool IsComplete => _next == Part.Nothing;

    public List<HeaderField>? Trailers { get; private set; }

    /// <summary>Consumes what has arrived and returns its content, which is valid until the next read.</summary>
    /// <exception cref="HttpIOException">A chunk or trailer is malformed.</exception>
    public ReadOnlyMemory<byte> Decode(ReadBuffer input)
    {
        // Chunks are joined in place, so that many small ones cost one write.
        var content = input.Unread;
        var length = 0;
        while (TryReachData(input))
        {
            var data = input.Take((int)Math.Min(_remaining, input.Length));
            data.CopyTo(content.Span[length..]);
            length += data.Length;
            _remaining -= data.Length;
            if (_remaining > 0)
            {
                break;
            }

            _next = framing.IsChunked ? Part.ChunkEnd : Part.Nothing;
        }

        return content[..length];
    }

    /// <exception cref="HttpIOException">The body is truncated.</exception>
    public void EndWithConnection() =>
        _next = framing is { IsChunked: false, Length: null }
            ? Part.Nothing
            : throw new HttpIOException(HttpRequestError.ResponseEnded, "The response body is truncated");

    private bool TryReachData(ReadBuffer input)
    {
        while (_next is not (Part.Data or Part.Nothing))
        {
            if (!(_next == Part.Trailer ? input.TryTakeField(out var line) : input.TryTakeLine(out line)))
            {
                return false;
            }

            _next = _next switch
            {
                Part.ChunkSize => ReadSize(line),
                Part.ChunkEnd when line.IsEmpty => Part.ChunkSize,
                Part.Trailer => line.IsEmpty ? Part.Nothing : ReadTrailer(line),
                _ => throw new HttpIOException(HttpRequestError.InvalidResponse, "A chunk is longer than its size"),
            };
        }

        return _next == Part.Data;
    }

    private Part ReadSize(ReadOnlySpan<byte> line)
    {
        var isNumber = Utf8Parser.TryParse(line, out _remaining, out var digits, 'X') && _remaining >= 0;
        if (!isNumber || line[digits..].TrimStart(" \t"u8) is not ([] or [(byte)';', ..]))
        {
            throw new HttpIOException(HttpRequestError.InvalidResponse, "A chunk size is invalid");
        }

        return _remaining == 0 ? Part.Trailer : Part.Data;
    }

    private Part ReadTrailer(ReadOnlySpan<byte> line)
    {
        _trailerBytes += line.Length + "\r\n".Length;
        (Trailers ??= []).Add(HeaderField.Parse(line, likely: null));
        return _trailerBytes <= ReadBuffer.MaxBytes
            ? Part.Trailer
            : throw new HttpIOException(HttpRequestError.InvalidResponse, "The trailers are too large");
    }
}
