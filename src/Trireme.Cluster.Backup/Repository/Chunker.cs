using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace Trireme.Cluster.Backups;

/// <summary>
/// Splits a stream where a rolling hash of its content says so, into chunks of about 4 MiB. An insertion therefore
/// changes only the chunks around it.
/// </summary>
/// <param name="key">Seeds the hash, so that the boundaries differ from volume to volume.</param>
/// <param name="buffers">Lends its buffer.</param>
internal sealed class Chunker(byte[] key, ChunkBuffers buffers)
{
    public const int MinLength = 2 << 20;
    public const int MaxLength = 16 << 20;

    private const ulong BoundaryMask = ulong.MaxValue << (64 - 21);

    private readonly ulong[] _table = MemoryMarshal
        .Cast<byte, ulong>(HKDF.Expand(HashAlgorithmName.SHA256, key, 256 * sizeof(ulong)).AsSpan())
        .ToArray();

    /// <summary>Each chunk is valid until the next one is requested.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> SplitAsync(
        Stream stream,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var borrowed = buffers.Take();
        var (buffer, filled) = (borrowed.GetBuffer(), 0);
        while (true)
        {
            var free = buffer.AsMemory(filled..MaxLength);
            filled += await stream.ReadAtLeastAsync(free, free.Length, throwOnEndOfStream: false, cancellationToken);
            if (filled == 0)
            {
                buffers.Return(borrowed);
                yield break;
            }

            var length = FindBoundary(buffer, filled);
            yield return buffer.AsMemory(0, length);
            filled -= length;
            Buffer.BlockCopy(buffer, length, buffer, 0, filled);
        }
    }

    private int FindBoundary(byte[] data, int length)
    {
        var hash = 0UL;
        for (var i = MinLength; i < length; i++)
        {
            hash = (hash << 1) + _table[data[i]];
            if ((hash & BoundaryMask) == 0)
            {
                return i + 1;
            }
        }

        return length;
    }
}
