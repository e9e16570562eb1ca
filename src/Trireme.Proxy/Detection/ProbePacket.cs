using System.Buffers.Binary;

namespace Trireme.Proxy.Detection;

internal enum PacketKind : byte
{
    /// <summary>Asks the subject for a reply with the same nonce.</summary>
    Probe = 1,

    Reply = 2,

    /// <summary>A reply from a node whose published endpoints may be from before its reboot.</summary>
    StartingReply = 3,

    /// <summary>Asks the receiver to probe the subject. It carries no verdict.</summary>
    Hint = 4,

    /// <summary>Asks whether the receiver reaches the subject and its pods.</summary>
    RelayRequest = 5,

    /// <summary>Says that it does, with the request's nonce.</summary>
    RelayOffer = 6,
}

/// <summary>A datagram of the failure detector. A reply is as long as its request, so it amplifies nothing.</summary>
internal readonly record struct ProbePacket(PacketKind Kind, ulong Subject, ulong Nonce)
{
    public const int Size = 23;

    /// <summary>The largest probe in bytes, with its IP and UDP headers.</summary>
    public const int MaxMtu = 1500;

    // As sent by 0.3.0 and earlier.
    private const int SizeWithoutMtu = 21;

    /// <summary>In a reply, the MTU of the sender's probe pod; 0 if it has none.</summary>
    public int PodMtu { get; init; }

    /// <summary>In bytes, with padding.</summary>
    public int Length { get; init; } = Size;

    private static ReadOnlySpan<byte> Magic => "TRFD"u8;

    /// <summary>Null for another program's datagram. Later versions may append fields and add kinds.</summary>
    public static ProbePacket? Parse(ReadOnlySpan<byte> bytes) =>
        bytes.Length is SizeWithoutMtu or >= Size && bytes.StartsWith(Magic)
            ? new ProbePacket(
                (PacketKind)bytes[4],
                BinaryPrimitives.ReadUInt64BigEndian(bytes[5..]),
                BinaryPrimitives.ReadUInt64BigEndian(bytes[13..])
            )
            {
                Length = bytes.Length,
                PodMtu = bytes.Length >= Size ? BinaryPrimitives.ReadUInt16BigEndian(bytes[SizeWithoutMtu..]) : 0,
            }
            : null;

    public byte[] ToBytes()
    {
        var bytes = new byte[Length];
        Magic.CopyTo(bytes);
        bytes[4] = (byte)Kind;
        BinaryPrimitives.WriteUInt64BigEndian(bytes.AsSpan(5), Subject);
        BinaryPrimitives.WriteUInt64BigEndian(bytes.AsSpan(13), Nonce);
        if (Length >= Size)
        {
            BinaryPrimitives.WriteUInt16BigEndian(bytes.AsSpan(SizeWithoutMtu), (ushort)PodMtu);
        }

        return bytes;
    }
}
