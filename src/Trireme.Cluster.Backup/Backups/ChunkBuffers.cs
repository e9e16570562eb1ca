namespace Trireme.Cluster.Backups;

/// <summary>Lends buffers for chunks, within one budget for all volumes of a repository.</summary>
/// <remarks>
/// New buffers would pile up faster than a busy machine collects them, and the shared array pool keeps one for every
/// thread. Nobody waits for the budget: a volume beyond it runs one transfer at a time, so a stalled one stops no other.
/// </remarks>
internal sealed class ChunkBuffers(long budgetBytes = 192 << 20)
{
    // Data that does not compress grows a little when it is sealed.
    private const int Slack = 64 << 10;

    private readonly Lock _lock = new();
    private readonly List<byte[]> _free = [];
    private long _lentBytes;
    private long _freeBytes;

    public long LentBytes => Volatile.Read(ref _lentBytes);

    public bool IsExhausted => LentBytes >= budgetBytes;

    /// <summary>What was written, without a copy.</summary>
    public static ArraySegment<byte> ContentOf(MemoryStream buffer) => new(buffer.GetBuffer(), 0, (int)buffer.Length);

    /// <summary>A buffer that holds a chunk of this length, also when it is sealed.</summary>
    public ChunkBuffer Take(int length)
    {
        // With only two sizes, a free buffer usually fits. Pages that are never written take no memory.
        var capacity = (length <= ChunkShape.Files.MaxLength ? ChunkShape.Files.MaxLength : ChunkShape.Longest) + Slack;
        lock (_lock)
        {
            _lentBytes += capacity;
            if (_free.FindLastIndex(bytes => bytes.Length == capacity) is >= 0 and var index)
            {
                return new(this, RemoveFree(index));
            }

            while (_free.Count > 0 && _lentBytes + _freeBytes > budgetBytes)
            {
                RemoveFree(0);
            }
        }

        return new(this, GC.AllocateUninitializedArray<byte>(capacity));
    }

    internal void Return(byte[] bytes, bool isReusable)
    {
        lock (_lock)
        {
            _lentBytes -= bytes.Length;
            if (isReusable)
            {
                _free.Add(bytes);
                _freeBytes += bytes.Length;
            }
        }
    }

    private byte[] RemoveFree(int index)
    {
        var bytes = _free[index];
        _free.RemoveAt(index);
        _freeBytes -= bytes.Length;
        return bytes;
    }
}
