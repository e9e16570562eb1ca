using System.Buffers;
using System.Buffers.Binary;
using System.Numerics;

namespace Trireme.ApiServer.Protobuf;

/// <summary>Writes the fields of a protobuf message into a borrowed buffer. Not thread-safe.</summary>
/// <remarks>https://protobuf.dev/programming-guides/encoding/</remarks>
internal sealed class WireWriter : IDisposable
{
    private const int VarintBytesMax = 10;

    private byte[] _buffer = ArrayPool<byte>.Shared.Rent(8 * 1024);

    /// <summary>How many bytes have been written.</summary>
    public int Length { get; private set; }

    /// <summary>What has been written; good until the next write.</summary>
    public ReadOnlySpan<byte> Written => _buffer.AsSpan(0, Length);

    /// <summary>Bytes that a field with a number below 16 takes when it holds <paramref name="length"/> bytes.</summary>
    public static long SizeOfField(long length) => 1 + SizeOfVarint((ulong)length) + length;

    /// <summary>Writes what comes before the bytes of a field: 15 bytes at most.</summary>
    /// <returns>How many were written.</returns>
    public static int WriteHead(Span<byte> into, int number, long length)
    {
        var tag = WriteVarint(into, ((ulong)number << 3) | 2);
        return tag + WriteVarint(into[tag..], (ulong)length);
    }

    /// <summary>Begins anew.</summary>
    public void Clear() => Length = 0;

    /// <summary>Writes an integer or a truth value; negative numbers take ten bytes, also those of 32 bits.</summary>
    public void Number(int number, long value)
    {
        Varint((ulong)number << 3);
        Varint((ulong)value);
    }

    /// <summary>Writes a floating-point number of 64 bits.</summary>
    public void Double(int number, double value)
    {
        Varint(((ulong)number << 3) | 1);
        BinaryPrimitives.WriteDoubleLittleEndian(Reserve(sizeof(double)), value);
        Length += sizeof(double);
    }

    /// <summary>Writes a string, bytes or a finished message.</summary>
    public void Bytes(int number, ReadOnlySpan<byte> value)
    {
        Head(number, value.Length);
        Raw(value);
    }

    /// <summary>Announces a field whose bytes follow.</summary>
    public void Head(int number, long length) => Advance(WriteHead(Reserve(2 * VarintBytesMax), number, length));

    /// <summary>Writes bytes that are no field.</summary>
    public void Raw(ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(Reserve(bytes.Length));
        Length += bytes.Length;
    }

    /// <summary>Begins a field whose length is not known yet.</summary>
    /// <returns>What <see cref="End"/> needs.</returns>
    public int Begin(int number)
    {
        Head(number, 0);
        return Length;
    }

    /// <summary>Ends a field. Most are shorter than 128 bytes; the others move to make room for their length.</summary>
    public void End(int begun)
    {
        var length = Length - begun;
        var more = SizeOfVarint((ulong)length) - 1;
        if (more > 0)
        {
            Reserve(more);
            _buffer.AsSpan(begun, length).CopyTo(_buffer.AsSpan(begun + more));
            Length += more;
        }

        WriteVarint(_buffer.AsSpan(begun - 1), (ulong)length);
    }

    /// <summary>Room for at least so many bytes; <see cref="Advance"/> says how many were used.</summary>
    public Span<byte> Reserve(int count)
    {
        if (_buffer.Length - Length < count)
        {
            var larger = ArrayPool<byte>.Shared.Rent(Math.Max(Length + count, 2 * _buffer.Length));
            Written.CopyTo(larger);
            ArrayPool<byte>.Shared.Return(_buffer);
            _buffer = larger;
        }

        return _buffer.AsSpan(Length);
    }

    /// <summary>Counts bytes that were put into the room of <see cref="Reserve"/>.</summary>
    public void Advance(int count) => Length += count;

    public void Dispose()
    {
        ArrayPool<byte>.Shared.Return(_buffer);
        (_buffer, Length) = ([], 0);
    }

    private void Varint(ulong value) => Advance(WriteVarint(Reserve(VarintBytesMax), value));

    private static int SizeOfVarint(ulong value) => (BitOperations.Log2(value) / 7) + 1;

    private static int WriteVarint(Span<byte> into, ulong value)
    {
        var count = 0;
        for (; value >= 0x80; value >>= 7)
        {
            into[count++] = (byte)(value | 0x80);
        }

        into[count++] = (byte)value;
        return count;
    }
}
