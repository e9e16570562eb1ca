namespace Trireme.Component.Files;

/// <summary>Reads the map before a sparse file's data: a count, then each extent's offset and length, one a line.</summary>
/// <remarks>GNU tar reads as much data as the map says, so the map must agree with the size in the header.</remarks>
/// <param name="size">Of the map and the data together.</param>
internal sealed class TarSparseMap(long size)
{
    private readonly byte[] _digits = new byte[19];
    private int _digitCount;
    private long? _unreadNumbers;
    private long _mapBytes;
    private long _dataBytes;

    /// <returns>The length of the data, or null if the map continues in the next block.</returns>
    /// <exception cref="UnsafeArchiveException">The map is invalid.</exception>
    public long? Read(ReadOnlySpan<byte> block)
    {
        _mapBytes += block.Length;
        foreach (var value in block)
        {
            if (value != '\n')
            {
                Require(_digitCount < _digits.Length);
                _digits[_digitCount++] = value;
                continue;
            }

            Add(TarRecords.Number(_digits.AsSpan(0, _digitCount)));
            _digitCount = 0;
            if (_unreadNumbers == 0)
            {
                Require(_mapBytes + _dataBytes == size);
                return _dataBytes;
            }
        }

        Require(_mapBytes < size);
        return null;
    }

    private static void Require(bool isValid)
    {
        if (!isValid)
        {
            throw new UnsafeArchiveException("the map of a sparse file does not match its data");
        }
    }

    private void Add(long number)
    {
        var isLength = _unreadNumbers % 2 == 1;
        _unreadNumbers = _unreadNumbers is null ? 2 * number : _unreadNumbers - 1;
        if (isLength && number > 0)
        {
            // GNU tar begins each extent in a new block.
            Require(TarHeader.PaddingOf(_dataBytes) == 0 && number <= size - _dataBytes);
            _dataBytes += number;
        }
    }
}
