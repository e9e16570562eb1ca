using System.Buffers;
using System.Buffers.Binary;
using System.Security.Cryptography;
using Trireme.Primitives;

namespace Trireme.Cluster.Snapshots;

/// <summary>How a long text is encrypted in pieces, so that neither end has to hold it as a whole.</summary>
/// <remarks>
/// Each piece is sealed by AES-256-GCM with its number as nonce, and the last one says that it is the last: none can be changed, moved, repeated or left out. The key
/// must be used for one text only. The construction is STREAM (<see href="https://eprint.iacr.org/2015/189"/>).
/// </remarks>
internal static class Sealing
{
    public const int Piece = 1 << 20;
    public const int TagLength = 16;

    private const int NonceLength = 12;

    public static byte[] Nonce(long number, bool isLast)
    {
        var nonce = new byte[NonceLength];
        BinaryPrimitives.WriteInt64BigEndian(nonce.AsSpan(3), number);
        nonce[^1] = isLast ? (byte)1 : (byte)0;
        return nonce;
    }

    public static ArraySegment<byte> Rent(int length) => new(ArrayPool<byte>.Shared.Rent(length), 0, length);

    /// <summary>Only for a stream that reached its end. After a failure, an abandoned call may still use the buffer.</summary>
    public static void Return(ref ArraySegment<byte> buffer)
    {
        if (buffer.Array is { } array)
        {
            buffer = default;
            ArrayPool<byte>.Shared.Return(array);
        }
    }
}

/// <summary>
/// Encrypts what is written to it. Only <see cref="FinishAsync"/> makes it whole; the stream below stays open. Neither this nor its counterpart blocks a thread: they have the asynchronous calls only.
/// </summary>
internal sealed class SealingStream(Stream target, byte[] key) : WriteOnlyStream
{
    private readonly AesGcm _aes = new(key, Sealing.TagLength);
    private ArraySegment<byte> _plain = Sealing.Rent(Sealing.Piece);
    private ArraySegment<byte> _sealed = Sealing.Rent(Sealing.Piece + Sealing.TagLength);
    private int _length;
    private long _number;

    public override void Write(ReadOnlySpan<byte> buffer) => throw new NotSupportedException();

    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        while (buffer.Length > 0)
        {
            // A full piece waits for the next byte: it may be the last one.
            if (_length == _plain.Count)
            {
                await target.WriteAsync(Seal(isLast: false), cancellationToken);
            }

            var part = Math.Min(buffer.Length, _plain.Count - _length);
            buffer[..part].CopyTo(_plain.AsMemory(_length));
            _length += part;
            buffer = buffer[part..];
        }
    }

    /// <summary>Writes the last piece.</summary>
    public async Task FinishAsync(CancellationToken cancellationToken)
    {
        await target.WriteAsync(Seal(isLast: true), cancellationToken);
        Sealing.Return(ref _plain);
        Sealing.Return(ref _sealed);
    }

    protected override void Dispose(bool disposing)
    {
        _aes.Dispose();
        base.Dispose(disposing);
    }

    private ReadOnlyMemory<byte> Seal(bool isLast)
    {
        _aes.Encrypt(Sealing.Nonce(_number++, isLast), _plain.AsSpan(0, _length), _sealed.AsSpan(0, _length), _sealed.AsSpan(_length, Sealing.TagLength));
        var length = _length + Sealing.TagLength;
        _length = 0;
        return _sealed.AsMemory(0, length);
    }
}

/// <summary>Decrypts what a <see cref="SealingStream"/> has written. What is read is genuine, and the end comes only where it was.</summary>
/// <exception cref="SnapshotException">It was changed, cut off, or sealed with another key.</exception>
internal sealed class OpeningStream(Stream source, byte[] key) : UnseekableStream
{
    private readonly AesGcm _aes = new(key, Sealing.TagLength);

    // One byte more than a piece tells whether another one follows.
    private ArraySegment<byte> _sealed = Sealing.Rent(Sealing.Piece + Sealing.TagLength + 1);
    private ArraySegment<byte> _plain = Sealing.Rent(Sealing.Piece);
    private int _ahead;
    private int _position;
    private int _length;
    private long _number;
    private bool _isAtEnd;

    public override bool CanRead => true;

    public override bool CanWrite => false;

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        while (_position == _length)
        {
            if (_isAtEnd)
            {
                Sealing.Return(ref _plain);
                Sealing.Return(ref _sealed);
                return 0;
            }

            Open(_ahead + await source.ReadAtLeastAsync(_sealed.AsMemory(_ahead), _sealed.Count - _ahead, throwOnEndOfStream: false, cancellationToken));
        }

        var count = Math.Min(buffer.Length, _length - _position);
        _plain.AsMemory(_position, count).CopyTo(buffer);
        _position += count;
        return count;
    }

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        _aes.Dispose();
        base.Dispose(disposing);
    }

    private void Open(int available)
    {
        _isAtEnd = available < _sealed.Count;
        var length = (_isAtEnd ? available : available - 1) - Sealing.TagLength;
        if (length < 0)
        {
            throw new SnapshotException("The snapshot is truncated: copy it again, or use another snapshot") { IsDamage = true };
        }

        try
        {
            _aes.Decrypt(Sealing.Nonce(_number++, _isAtEnd), _sealed.AsSpan(0, length), _sealed.AsSpan(length, Sealing.TagLength), _plain.AsSpan(0, length));
        }
        catch (AuthenticationTagMismatchException e)
        {
            throw new SnapshotException(
                _isAtEnd ? "The snapshot is truncated or damaged: copy it again, or use another snapshot" : "The snapshot is damaged: copy it again, or use another snapshot",
                e) { IsDamage = true };
        }

        (_position, _length) = (0, length);
        if (!_isAtEnd)
        {
            _sealed[0] = _sealed[^1];
            _ahead = 1;
        }
    }
}
