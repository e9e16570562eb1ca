using System.Buffers.Binary;
using System.IO.Pipelines;
using Microsoft.Win32.SafeHandles;

namespace Trireme.Cluster.Backups;

/// <summary>Applies the output of <c>rbd export-diff</c> to a file, without Ceph.</summary>
/// <remarks>The format is version 1 in <see href="https://docs.ceph.com/en/latest/dev/rbd-diff/"/>.</remarks>
internal static class RbdDiff
{
    private const int BlockLength = 1 << 20;

    private static ReadOnlySpan<byte> Header => "rbd diff v1\n"u8;

    public static async Task ApplyAsync(
        IAsyncEnumerable<ReadOnlyMemory<byte>> blocks,
        SafeFileHandle image,
        CancellationToken cancellationToken
    )
    {
        var pipe = new Pipe(new(pauseWriterThreshold: 4 * BlockLength, resumeWriterThreshold: 2 * BlockLength));
        var writing = WriteAsync();
        try
        {
            await ApplyAsync(pipe.Reader.AsStream(), image, cancellationToken);
        }
        catch (EndOfStreamException error)
        {
            throw new BackupException("The image's data ends early", error);
        }
        finally
        {
            await pipe.Reader.CompleteAsync();
            await writing;
        }

        async Task WriteAsync()
        {
            try
            {
                await foreach (var block in blocks.WithCancellation(cancellationToken))
                {
                    if ((await pipe.Writer.WriteAsync(block, cancellationToken)).IsCompleted)
                    {
                        break;
                    }
                }
            }
            finally
            {
                await pipe.Writer.CompleteAsync();
            }
        }
    }

    private static async Task ApplyAsync(Stream diff, SafeFileHandle image, CancellationToken cancellationToken)
    {
        var (buffer, present) = (new byte[BlockLength], new byte[BlockLength]);
        if (!(await ReadAsync(Header.Length)).Span.SequenceEqual(Header))
        {
            throw new BackupException("The image's data is in an unknown format");
        }

        while ((char)(await ReadAsync(1)).Span[0] is var record and not 'e')
        {
            switch (record)
            {
                case 'f' or 't':
                    await ReadAsync(
                        (int)Math.Min(BinaryPrimitives.ReadUInt32LittleEndian((await ReadAsync(4)).Span), BlockLength)
                    );
                    break;
                case 's':
                    RandomAccess.SetLength(image, await ReadNumberAsync());
                    break;
                case 'w' or 'z':
                    await WriteRangeAsync(await ReadNumberAsync(), await ReadNumberAsync(), hasData: record == 'w');
                    break;
                default:
                    throw new BackupException("The image's data has an unknown record");
            }
        }

        async Task<ReadOnlyMemory<byte>> ReadAsync(int length)
        {
            await diff.ReadExactlyAsync(buffer.AsMemory(0, length), cancellationToken);
            return buffer.AsMemory(0, length);
        }

        async Task<long> ReadNumberAsync() =>
            BinaryPrimitives.ReadInt64LittleEndian((await ReadAsync(8)).Span) is >= 0 and var number
                ? number
                : throw new BackupException("The image's data has an invalid size");

        async Task WriteRangeAsync(long offset, long length, bool hasData)
        {
            // A shrunken image's diff also clears what lies beyond its end.
            var end = hasData ? offset + length : Math.Min(offset + length, RandomAccess.GetLength(image));
            for (; offset < end; offset += BlockLength)
            {
                var count = (int)Math.Min(end - offset, BlockLength);
                Array.Clear(buffer, 0, hasData ? 0 : count);
                var block = hasData ? await ReadAsync(count) : buffer.AsMemory(0, count);

                // Zeros that are written over a hole would take up space.
                if (
                    block.Span.ContainsAnyExcept((byte)0)
                    || present
                        .AsSpan(0, RandomAccess.Read(image, present.AsSpan(0, count), offset))
                        .ContainsAnyExcept((byte)0)
                )
                {
                    await RandomAccess.WriteAsync(image, block, offset, cancellationToken);
                }
            }
        }
    }
}
