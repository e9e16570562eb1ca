using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace Trireme.Cluster.Backups;

/// <summary>
/// Splits a stream where a rolling hash of its content says so. An insertion therefore changes only the chunks around it.
/// </summary>
/// <param name="key">Seeds the hash, so that the boundaries differ from volume to volume.</param>
/// <param name="buffers">Lends a buffer for each chunk.</param>
internal sealed class Chunker(byte[] key, ChunkBuffers buffers)
{
    // What is read beyond a boundary must be copied to the next buffer.
    private const int ReadLength = 256 << 10;

    private readonly ulong[] _table = MemoryMarshal
        .Cast<byte, ulong>(HKDF.Expand(HashAlgorithmName.SHA256, key, 256 * sizeof(ulong)).AsSpan())
        .ToArray();

    /// <param name="stream">The content.</param>
    /// <param name="shape">The length of the chunks.</param>
    /// <param name="cuts">Ascending positions at which a chunk must end. Each is added before it is read past.</param>
    /// <param name="cancellationToken">Stops reading.</param>
    /// <returns>Buffers that the caller disposes of, each with the length of its chunk.</returns>
    public async IAsyncEnumerable<(ChunkBuffer Buffer, int Length)> SplitAsync(
        Stream stream,
        ChunkShape shape,
        Queue<long> cuts,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var threshold = (ulong)((UInt128.One << 64) / (uint)shape.Spacing);
        var buffer = buffers.Take(shape.MaxLength);
        var (start, filled, scanned, hash) = (0L, 0, shape.MinLength, 0UL);
        try
        {
            while (true)
            {
                var limit = cuts.TryPeek(out var cut) ? (int)Math.Min(cut - start, shape.MaxLength) : shape.MaxLength;
                var end = Math.Min(filled, limit);
                var length = FindBoundary(buffer.Bytes.AsSpan(0, end), threshold, ref scanned, ref hash) ?? limit;
                if (length > filled)
                {
                    var free = buffer.Bytes.AsMemory(filled, Math.Min(ReadLength, shape.MaxLength - filled));
                    var count = await stream.ReadAtLeastAsync(free, free.Length, false, cancellationToken);
                    filled += count;
                    if (count > 0)
                    {
                        continue;
                    }

                    length = filled;
                }

                if (length == 0)
                {
                    buffer.Recycle();
                    yield break;
                }

                var chunk = buffer;
                buffer = buffers.Take(shape.MaxLength);
                chunk.Bytes.AsSpan(length..filled).CopyTo(buffer.Bytes);
                (start, filled, scanned, hash) = (start + length, filled - length, shape.MinLength, 0);
                while (cuts.TryPeek(out cut) && cut <= start)
                {
                    cuts.Dequeue();
                }

                yield return (chunk, length);
            }
        }
        finally
        {
            buffer.Dispose();
        }
    }

    /// <summary>Continues the search where the last call has stopped.</summary>
    private int? FindBoundary(ReadOnlySpan<byte> data, ulong threshold, ref int scanned, ref ulong state)
    {
        if (scanned >= data.Length)
        {
            return null;
        }

        // With these spans, the loop needs no bounds checks.
        var table = _table.AsSpan(0, 256);
        var rest = data[scanned..];
        var hash = state;
        for (var i = 0; i < rest.Length; i++)
        {
            hash = (hash << 1) + table[rest[i]];
            if (hash < threshold)
            {
                return scanned + i + 1;
            }
        }

        (scanned, state) = (data.Length, hash);
        return null;
    }
}
