using System.Buffers;

namespace Trireme.Component.Files;

/// <summary>Follows a tar archive as it streams by, and refuses entries that could reach outside its directory.</summary>
/// <remarks>
/// Another node may have written the archive, and root extracts it. Only what Trireme writes is accepted, so that GNU
/// tar cannot see an entry where this sees data. System.Formats.Tar cannot do this: it takes names as text, and does
/// not know this format of sparse files.
/// </remarks>
public sealed class TarCheck
{
    /// <summary>The most files, directories and links that a volume may have.</summary>
    public const int MaxEntries = 10_000_000;

    internal const int MaxRecordBytes = 8 << 20;

    private readonly ArrayBufferWriter<byte> _pending = new();
    private readonly TarPaths _paths = new();
    private Part _part = Part.Header;
    private int _recordBytes;
    private long _dataBytes;
    private long _entries;
    private TarRecords? _records;
    private TarSparseMap? _map;

    private enum Part
    {
        Header,
        Records,
        SparseMap,
        End,
    }

    /// <summary>Whether an entry has just ended, and the archive has not.</summary>
    public bool IsBetweenEntries =>
        _part == Part.Header && _records is null && _dataBytes == 0 && _pending.WrittenCount == 0;

    /// <summary>Call it before the bytes are passed on.</summary>
    /// <exception cref="UnsafeArchiveException">They must not be extracted.</exception>
    public void Inspect(ReadOnlySpan<byte> bytes)
    {
        while (bytes.Length > 0)
        {
            var count = _dataBytes > 0 ? SkipData(bytes.Length) : Collect(bytes);
            bytes = bytes[count..];
        }
    }

    private int SkipData(int available)
    {
        var count = (int)Math.Min(available, _dataBytes);
        _dataBytes -= count;
        return count;
    }

    private int Collect(ReadOnlySpan<byte> bytes)
    {
        var wanted = _part == Part.Records ? _recordBytes + TarHeader.PaddingOf(_recordBytes) : TarHeader.BlockLength;
        var count = Math.Min(bytes.Length, wanted - _pending.WrittenCount);
        _pending.Write(bytes[..count]);
        if (_pending.WrittenCount == wanted)
        {
            _part = Read(_pending.WrittenSpan);
            _pending.ResetWrittenCount();
        }

        return count;
    }

    /// <returns>What follows, after any data.</returns>
    private Part Read(ReadOnlySpan<byte> bytes)
    {
        switch (_part)
        {
            case Part.Records:
                _records = TarRecords.Parse(bytes[.._recordBytes]);
                return Part.Header;
            case Part.SparseMap:
                var dataBytes = _map!.Read(bytes);
                ExpectData(dataBytes ?? 0);
                return dataBytes is null ? Part.SparseMap : Part.Header;
            case Part.Header or Part.End when !bytes.ContainsAnyExcept((byte)0):
                return Part.End;
            case Part.Header:
                return ReadHeader(new TarBlock(bytes));
            default:
                throw new UnsafeArchiveException("it continues after its end");
        }
    }

    private Part ReadHeader(TarBlock block)
    {
        if (block.Type != TarBlock.Records)
        {
            var records = _records ?? new();
            _records = null;
            return ReadEntry(block, records);
        }

        if (_records is not null || block.Size is 0 or > MaxRecordBytes)
        {
            throw new UnsafeArchiveException("an extended header is repeated, empty or too long");
        }

        _recordBytes = (int)block.Size;
        return Part.Records;
    }

    private Part ReadEntry(TarBlock block, TarRecords records)
    {
        if (++_entries > MaxEntries)
        {
            throw new UnsafeArchiveException($"it has more than {MaxEntries} entries");
        }

        var size = records.Size ?? block.Size;
        if (block.Type != TarBlock.File && (size > 0 || block.Size > 0 || records.IsSparse))
        {
            throw new UnsafeArchiveException("an entry that is not a file has data");
        }

        _paths.Add(block.Type, records.Path ?? block.Name, records.Target ?? block.Target);
        _map = records.IsSparse ? new(size) : null;
        ExpectData(records.IsSparse ? 0 : size);
        return records.IsSparse ? Part.SparseMap : Part.Header;
    }

    private void ExpectData(long length) => _dataBytes = length + TarHeader.PaddingOf(length);
}
