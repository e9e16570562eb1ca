using System.Buffers.Binary;

namespace Trireme.Component.Files;

public enum FrameKind : byte
{
    /// <summary>The export is complete.</summary>
    End,

    /// <summary>An entry that can be extracted in any order.</summary>
    Entry,

    /// <summary>A hard link or directory, which is extracted after all other entries.</summary>
    LateEntry,

    /// <summary>The export has failed. The reason follows as text.</summary>
    Error,
}

/// <summary>Precedes each entry in the output of a <see cref="TreeExport"/>.</summary>
/// <param name="Kind">What follows.</param>
/// <param name="Stamp">Changes whenever the entry's path, metadata or content does.</param>
/// <param name="Length">The bytes that follow, which are the entry in tar format. Zero if the reader has it.</param>
public readonly record struct TreeFrame(FrameKind Kind, UInt128 Stamp, long Length)
{
    public const int Size = 25;

    public static TreeFrame Parse(ReadOnlySpan<byte> bytes) =>
        new(
            (FrameKind)bytes[0],
            BinaryPrimitives.ReadUInt128LittleEndian(bytes[1..]),
            BinaryPrimitives.ReadInt64LittleEndian(bytes[17..])
        );

    public byte[] ToBytes()
    {
        var bytes = new byte[Size];
        bytes[0] = (byte)Kind;
        BinaryPrimitives.WriteUInt128LittleEndian(bytes.AsSpan(1), Stamp);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(17), Length);
        return bytes;
    }
}
