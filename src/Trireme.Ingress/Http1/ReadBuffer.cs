using System.Buffers;

namespace Trireme.Ingress.Http1;

/// <summary>The bytes that a connection has received and not yet parsed.</summary>
/// <remarks>It borrows a large array only for long lines and bulk data, so quiet connections stay small.</remarks>
internal sealed class ReadBuffer
{
    /// <summary>The limit for all headers of a response, for its trailers, and for any line.</summary>
    public const int MaxBytes = 64 << 10;

    private const int SmallBytes = 4 << 10;

    private readonly byte[] _small = new byte[SmallBytes];
    private byte[]? _large;
    private int _start;
    private int _end;

    public int Length => _end - _start;

    public Memory<byte> Unread => (_large ?? _small).AsMemory(_start, Length);

    /// <summary>Room for the next read. It invalidates all memory that was handed out.</summary>
    public Memory<byte> MakeRoom()
    {
        if (Length >= MaxBytes)
        {
            throw new HttpIOException(HttpRequestError.InvalidResponse, "A line of the response is too long");
        }

        var next = _end < SmallBytes ? _small : _large ?? ArrayPool<byte>.Shared.Rent(MaxBytes);
        var length = Length;
        Unread.CopyTo(next);
        if (next == _small)
        {
            Clear();
        }
        else
        {
            _large = next;
        }

        (_start, _end) = (0, length);
        return next.AsMemory(length);
    }

    public void Commit(int received) => _end += received;

    public Span<byte> Take(int count)
    {
        _start += count;
        return (_large ?? _small).AsSpan(_start - count, count);
    }

    /// <summary>Takes a line without its LF or CRLF, if all of it has arrived.</summary>
    public bool TryTakeLine(out Span<byte> line)
    {
        var taken = Take(Unread.Span.IndexOf((byte)'\n') + 1);
        line = WithoutLineEnd(taken);
        return !taken.IsEmpty;
    }

    /// <summary>Takes a header with its continuation lines, or the empty line after the last header.</summary>
    public bool TryTakeField(out Span<byte> line)
    {
        var unread = Unread.Span;
        var length = 0;
        while (unread[length..].IndexOf((byte)'\n') is >= 0 and var end)
        {
            length += end + 1;
            line = WithoutLineEnd(unread[..length]);
            if (line.IsEmpty || unread[length..] is [not ((byte)' ' or (byte)'\t'), ..])
            {
                _start += length;
                return true;
            }

            if (length < unread.Length)
            {
                unread[line.Length..length].Fill((byte)' ');
            }
        }

        line = default;
        return false;
    }

    /// <summary>No read into the large array may be pending.</summary>
    public void Clear()
    {
        if (_large is not null)
        {
            ArrayPool<byte>.Shared.Return(_large);
        }

        (_large, _start, _end) = (null, 0, 0);
    }

    private static Span<byte> WithoutLineEnd(Span<byte> line) =>
        line switch
        {
            [.. var text, (byte)'\r', _] => text,
            [.. var text, _] => text,
            _ => line,
        };
}
