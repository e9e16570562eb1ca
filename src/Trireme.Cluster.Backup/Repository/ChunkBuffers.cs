using System.Collections.Concurrent;

namespace Trireme.Cluster.Backups;

/// <summary>Lends buffers that hold any chunk. New ones would pile up faster than a busy machine collects them.</summary>
/// <remarks>The shared array pool is no help, because it keeps a buffer for every thread.</remarks>
internal sealed class ChunkBuffers
{
    // Data that does not compress grows a little when it is sealed.
    private const int Capacity = Chunker.MaxLength + (64 << 10);

    private readonly ConcurrentStack<MemoryStream> _free = new();

    /// <summary>What was written, without a copy.</summary>
    public static ArraySegment<byte> ContentOf(MemoryStream buffer) => new(buffer.GetBuffer(), 0, (int)buffer.Length);

    public MemoryStream Take() => _free.TryPop(out var buffer) ? buffer : new(Capacity);

    /// <summary>Not after a failure: a call that was abandoned may still use the buffer.</summary>
    public void Return(MemoryStream buffer)
    {
        buffer.SetLength(0);
        _free.Push(buffer);
    }
}
