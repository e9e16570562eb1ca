using System.Buffers;
using System.Buffers.Binary;
using System.Text;

namespace Trireme.ApiServer.Tracing;

/// <summary>Writes one Protobuf message, with as little of the format as spans need.</summary>
/// <remarks>Numbers of fields: https://github.com/open-telemetry/opentelemetry-proto</remarks>
internal sealed class OtlpMessage
{
    private readonly ArrayBufferWriter<byte> _bytes = new();

    public ReadOnlySpan<byte> Written => _bytes.WrittenSpan;

    public OtlpMessage Bytes(int field, ReadOnlySpan<byte> value)
    {
        Varint((field << 3) | 2).Varint(value.Length)._bytes.Write(value);
        return this;
    }

    public OtlpMessage Text(int field, string value) => Bytes(field, Encoding.UTF8.GetBytes(value));

    public OtlpMessage Message(int field, OtlpMessage value) => Bytes(field, value.Written);

    /// <summary>A number that is not negative.</summary>
    public OtlpMessage Number(int field, int value) => Varint(field << 3).Varint(value);

    /// <summary>Nanoseconds since the epoch.</summary>
    public OtlpMessage Time(int field, DateTimeOffset value)
    {
        BinaryPrimitives.WriteInt64LittleEndian(Varint((field << 3) | 1)._bytes.GetSpan(sizeof(long)), (value - DateTimeOffset.UnixEpoch).Ticks * TimeSpan.NanosecondsPerTick);
        _bytes.Advance(sizeof(long));
        return this;
    }

    /// <summary>A KeyValue.</summary>
    public OtlpMessage Attribute(int field, string key, string value) => Message(field, new OtlpMessage().Text(1, key).Message(2, new OtlpMessage().Text(1, value)));

    /// <summary>A KeyValue.</summary>
    public OtlpMessage Attribute(int field, string key, int value) => Message(field, new OtlpMessage().Text(1, key).Message(2, new OtlpMessage().Number(3, value)));

    private OtlpMessage Varint(int value)
    {
        for (; value >= 0x80; value >>= 7)
        {
            _bytes.Write([(byte)(value | 0x80)]);
        }

        _bytes.Write([(byte)value]);
        return this;
    }
}
