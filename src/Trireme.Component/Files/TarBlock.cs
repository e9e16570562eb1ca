namespace Trireme.Component.Files;

/// <summary>A header block of a POSIX tar archive, as it is read.</summary>
internal readonly ref struct TarBlock
{
    public const byte File = (byte)'0';
    public const byte HardLink = (byte)'1';
    public const byte SymbolicLink = (byte)'2';
    public const byte Directory = (byte)'5';
    public const byte Records = (byte)'x';

    private readonly ReadOnlySpan<byte> _bytes;

    /// <exception cref="UnsafeArchiveException">GNU tar might skip it, or read it as another format.</exception>
    public TarBlock(ReadOnlySpan<byte> bytes)
    {
        _bytes = bytes;
        var isPosix = bytes[257..].StartsWith("ustar\000"u8);
        var hasPrefix = bytes[345..].ContainsAnyExcept((byte)0);
        var isKnownType = Type is (>= File and <= (byte)'6') or Records;
        var checksum = Sum(bytes[..148]) + (8 * ' ') + Sum(bytes[156..345]);
        if (!isPosix || hasPrefix || !isKnownType || Octal(bytes[148..155]) != checksum)
        {
            throw Invalid();
        }

        Size = Octal(bytes[124..136]);
    }

    public byte Type => _bytes[156];

    public long Size { get; }

    public ReadOnlySpan<byte> Name => Text(_bytes[..100]);

    public ReadOnlySpan<byte> Target => Text(_bytes[157..257]);

    private static UnsafeArchiveException Invalid() => new("a header is damaged, or of an unsupported kind");

    private static ReadOnlySpan<byte> Text(ReadOnlySpan<byte> field) =>
        field.IndexOf((byte)0) is >= 0 and var end ? field[..end] : field;

    private static int Sum(ReadOnlySpan<byte> bytes)
    {
        var sum = 0;
        foreach (var value in bytes)
        {
            sum += value;
        }

        return sum;
    }

    private static long Octal(ReadOnlySpan<byte> field)
    {
        if (field[^1] != 0 || field[..^1].ContainsAnyExceptInRange((byte)'0', (byte)'7'))
        {
            throw Invalid();
        }

        var number = 0L;
        foreach (var digit in field[..^1])
        {
            number = (number * 8) + (digit - '0');
        }

        return number;
    }
}
