namespace Trireme.ApiServer.Cacher;

/// <summary>A run of objects of a snapshot, in the order of their keys. Enumerating it allocates nothing.</summary>
public readonly struct ObjectRange
{
    private readonly ObjectSnapshot _snapshot;
    private readonly int _chunk;
    private readonly int _index;
    private readonly int _endChunk;
    private readonly int _endIndex;

    internal ObjectRange(ObjectSnapshot snapshot, int chunk, int index, int endChunk, int endIndex)
    {
        _snapshot = snapshot;
        _chunk = chunk;
        _index = index;
        _endChunk = endChunk;
        _endIndex = endIndex;
    }

    /// <summary>
    /// A selectable field, and the <see cref="ObjectSnapshot.Chunk.Fingerprint"/> of a value: enumerating passes over nearly all objects with another value, without touching them.
    /// <see cref="Measure"/> counts them still.
    /// </summary>
    internal (int Field, ushort Fingerprint)? Sieve { get; init; }

    /// <summary>Number of objects and the sum of their sizes in bytes.</summary>
    public (int Count, long Utf8Length) Measure()
    {
        var count = 0;
        long length = 0;
        var chunks = _snapshot.Chunks;
        for (var c = _chunk; c < chunks.Length && c <= _endChunk; c++)
        {
            var from = c == _chunk ? _index : 0;
            var to = c == _endChunk ? _endIndex : chunks[c].Items.Length;
            if (from == 0 && to == chunks[c].Items.Length)
            {
                count += to;
                length += chunks[c].Utf8Length;
                continue;
            }

            for (var i = from; i < to; i++)
            {
                count++;
                length += chunks[c].Items[i].Utf8.Length;
            }
        }

        return (count, length);
    }

    public Enumerator GetEnumerator() => new(this);

    /// <summary>Walks the range; may live across awaits.</summary>
    public struct Enumerator
    {
        private readonly ObjectRange _range;
        private int _chunk;
        private int _index;

        internal Enumerator(ObjectRange range)
        {
            _range = range;
            _chunk = range._chunk;
            _index = range._index - 1;
            Current = null!;
        }

        public CacheEntry Current { get; private set; }

        public bool MoveNext()
        {
            var chunks = _range._snapshot.Chunks;
            _index++;
            while (_chunk < chunks.Length && _chunk <= _range._endChunk)
            {
                var items = chunks[_chunk].Items;
                if (_range.Sieve is var (field, fingerprint))
                {
                    _index = chunks[_chunk].Fingerprints(field)[_index..].IndexOf(fingerprint) is >= 0 and var passed ? _index + passed : items.Length;
                }

                if (_index < (_chunk == _range._endChunk ? _range._endIndex : items.Length))
                {
                    Current = items[_index];
                    return true;
                }

                _chunk++;
                _index = 0;
            }

            return false;
        }
    }
}
