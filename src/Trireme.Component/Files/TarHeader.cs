using System.Globalization;
using System.Text;
using Trireme.Component.Resources;

namespace Trireme.Component.Files;

/// <summary>The header of one entry in a POSIX tar archive, as GNU tar extracts it.</summary>
/// <remarks>System.Formats.Tar takes names and attributes as text, but a volume's are arbitrary bytes.</remarks>
/// <param name="Path">Relative to the root of the archive.</param>
/// <param name="Status">Its kind, owner, mode and time.</param>
internal sealed record TarHeader(byte[] Path, FileStatus Status)
{
    public const int BlockLength = 512;

    private const long MaxOctalSize = (1L << 33) - 1;

    /// <summary>What a symbolic link holds, or the earlier entry that this is a hard link to.</summary>
    public byte[]? Target { get; init; }

    public bool IsHardLink { get; init; }

    public List<(byte[] Name, byte[] Value)> Attributes { get; init; } = [];

    /// <summary>The parts of a regular file that follow the header.</summary>
    public List<(long Offset, long Length)> Extents { get; init; } = [];

    public long DataLength => Extents.Sum(extent => extent.Length);

    private FileKind Kind => (FileKind)(Status.Mode & 0xF000);

    public static int PaddingOf(long length) => (int)(-length & (BlockLength - 1));

    public byte[] ToBytes()
    {
        var isSparse = Kind == FileKind.Regular && !IsHardLink && DataLength < Status.Length;
        var map = isSparse ? SparseMap() : [];
        var size = map.Length + DataLength;
        var records = ExtendedRecords(isSparse, size);
        return [.. Block('x', records.Length), .. Padded(records), .. Block(TypeFlag(), size), .. map];
    }

    private static byte[] Ascii(FormattableString text) =>
        Encoding.ASCII.GetBytes(text.ToString(CultureInfo.InvariantCulture));

    private static byte[] Padded(byte[] data) => [.. data, .. new byte[PaddingOf(data.Length)]];

    private static byte[] EscapedName(byte[] name) =>
        [.. name.SelectMany(value => value is (byte)'%' or (byte)'=' ? Ascii($"%{value:X2}") : [value])];

    private static void WriteOctal(Span<byte> field, long value) =>
        Encoding.ASCII.GetBytes(Convert.ToString(value, 8).PadLeft(field.Length - 1, '0'), field);

    // GNU's sparse format 1.0. The last pair gives the length of a file that ends in a hole.
    private byte[] SparseMap()
    {
        var pairs = Extents.Append((Offset: Status.Length, Length: 0)).ToList();
        return Padded([
            .. Ascii($"{pairs.Count}\n"),
            .. pairs.SelectMany(pair => Ascii($"{pair.Offset}\n{pair.Length}\n")),
        ]);
    }

    private byte[] ExtendedRecords(bool isSparse, long size)
    {
        using var records = new MemoryStream();
        if (isSparse)
        {
            Add("GNU.sparse.major"u8, "1"u8);
            Add("GNU.sparse.minor"u8, "0"u8);
            Add("GNU.sparse.realsize"u8, Ascii($"{Status.Length}"));
        }

        Add(isSparse ? "GNU.sparse.name"u8 : "path"u8, Path);
        if (Target is not null)
        {
            Add("linkpath"u8, Target);
        }

        if (size > MaxOctalSize)
        {
            Add("size"u8, Ascii($"{size}"));
        }

        var (seconds, nanoseconds) = Status.Modified;
        Add("mtime"u8, Ascii($"{seconds}.{(seconds < 0 ? 0 : nanoseconds):D9}"));
        Add("uid"u8, Ascii($"{Status.User}"));
        Add("gid"u8, Ascii($"{Status.Group}"));
        foreach (var (name, value) in Attributes)
        {
            Add([.. "SCHILY.xattr."u8, .. EscapedName(name)], value);
        }

        return records.ToArray();

        // "LENGTH KEY=VALUE\n", where the length counts its own digits.
        void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
        {
            var rest = key.Length + value.Length + 3;
            var length = rest + Ascii($"{rest + Ascii($"{rest}").Length}").Length;
            records.Write([.. Ascii($"{length} "), .. key, (byte)'=', .. value, (byte)'\n']);
        }
    }

    private char TypeFlag() =>
        Kind switch
        {
            _ when IsHardLink => '1',
            FileKind.Link => '2',
            FileKind.CharacterDevice => '3',
            FileKind.BlockDevice => '4',
            FileKind.Directory => '5',
            FileKind.Pipe => '6',
            _ => '0',
        };

    // The extended records override the name, owner and time.
    private byte[] Block(char type, long size)
    {
        var block = new byte[BlockLength];
        block[0] = (byte)'_';
        WriteOctal(block.AsSpan(100, 8), Status.Mode & 0xFFF);
        WriteOctal(block.AsSpan(108, 8), 0);
        WriteOctal(block.AsSpan(116, 8), 0);
        WriteOctal(block.AsSpan(124, 12), size > MaxOctalSize ? 0 : size);
        WriteOctal(block.AsSpan(136, 12), 0);
        block.AsSpan(148, 8).Fill((byte)' ');
        block[156] = (byte)type;
        "ustar\000"u8.CopyTo(block.AsSpan(257));
        WriteOctal(block.AsSpan(329, 8), (uint)Status.SpecialDevice);
        WriteOctal(block.AsSpan(337, 8), (long)(Status.SpecialDevice >> 32));
        var checksum = 0;
        foreach (var value in block)
        {
            checksum += value;
        }

        WriteOctal(block.AsSpan(148, 7), checksum);
        block[154] = 0;
        return block;
    }
}
