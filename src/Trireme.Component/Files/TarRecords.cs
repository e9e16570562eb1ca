using System.Globalization;

namespace Trireme.Component.Files;

/// <summary>What an extended header says about the name and extent of the next entry.</summary>
internal sealed class TarRecords
{
    private byte[]? _path;
    private byte[]? _sparseName;
    private SparseKeys _sparseKeys;

    [Flags]
    private enum SparseKeys
    {
        None = 0,
        Major = 1,
        Minor = 2,
        Name = 4,
        RealSize = 8,
        All = Major | Minor | Name | RealSize,
    }

    public byte[]? Path => _sparseName ?? _path;

    public byte[]? Target { get; private set; }

    public long? Size { get; private set; }

    public bool IsSparse => _sparseKeys == SparseKeys.All;

    /// <param name="bytes">Records of the form "LENGTH KEY=VALUE\n", where the length counts the whole record.</param>
    /// <exception cref="UnsafeArchiveException">One is invalid or unsupported.</exception>
    public static TarRecords Parse(ReadOnlySpan<byte> bytes)
    {
        var records = new TarRecords();
        while (bytes.Length > 0)
        {
            var space = bytes.IndexOf((byte)' ');
            var length = space > 0 ? Number(bytes[..space]) : 0;
            if (length <= space + 1 || length > bytes.Length || bytes[(int)length - 1] != '\n')
            {
                throw Invalid();
            }

            var pair = bytes[(space + 1)..((int)length - 1)];
            var equals = pair.IndexOf((byte)'=');

            // GNU tar skips blanks before a key, and ends it at a zero.
            if (equals <= 0 || pair[0] <= ' ' || pair[..equals].Contains((byte)0))
            {
                throw Invalid();
            }

            records.Add(pair[..equals], pair[(equals + 1)..]);
            bytes = bytes[(int)length..];
        }

        return records._sparseKeys is SparseKeys.None or SparseKeys.All ? records : throw Invalid();
    }

    /// <summary>A decimal number that is small enough to add two of them.</summary>
    public static long Number(ReadOnlySpan<byte> digits) =>
        !digits.Contains((byte)0)
        && long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        && number < long.MaxValue / 2
            ? number
            : throw new UnsafeArchiveException("a length is invalid");

    private static UnsafeArchiveException Invalid() => new("an extended header is invalid or unsupported");

    private void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        if (key.SequenceEqual("path"u8))
        {
            _path = value.ToArray();
        }
        else if (key.SequenceEqual("linkpath"u8))
        {
            Target = value.Length > 0 ? value.ToArray() : throw Invalid();
        }
        else if (key.SequenceEqual("size"u8))
        {
            Size = Number(value);
        }
        else if (key.StartsWith("GNU."u8))
        {
            _sparseKeys |= ReadSparseKey(key, value);
        }
    }

    // GNU's other keys select formats in which the data has another extent.
    private SparseKeys ReadSparseKey(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        if (key.SequenceEqual("GNU.sparse.name"u8))
        {
            _sparseName = value.ToArray();
            return SparseKeys.Name;
        }

        return value switch
        {
            [(byte)'1'] when key.SequenceEqual("GNU.sparse.major"u8) => SparseKeys.Major,
            [(byte)'0'] when key.SequenceEqual("GNU.sparse.minor"u8) => SparseKeys.Minor,
            _ when key.SequenceEqual("GNU.sparse.realsize"u8) => SparseKeys.RealSize,
            _ => throw Invalid(),
        };
    }
}
