using System.Buffers.Binary;
using System.Collections;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Trireme.Component.Files;

namespace Trireme.Cluster.Backups;

/// <summary>Says where in the chunks each file of a volume is, so that a backup adds only the files that changed.</summary>
/// <remarks>
/// The chunks, one after another, hold tar entries, of which some are outdated. A backup has two layers: the chunks, and
/// this catalog. Release 0.3.0 keeps the chunks of both, and refuses to restore a shared volume that has two.
/// </remarks>
internal sealed class FileCatalog(ChunkStore chunks)
{
    private const byte Format = 1;
    private const int StampLength = 16;

    // A large file's data gets chunks of its own. Its header and its neighbours then cost no chunk of data when they change.
    private const int LargeEntry = 8 << 20;
    private const int HeaderRoom = 4096;

    private readonly List<Piece> _pieces = [];

    // Ordered by offset.
    private readonly CatalogEntries _entries = new();

    /// <summary>The size of the archive.</summary>
    public long Bytes => _entries.Sum(entry => entry.Length);

    private long End => _pieces.Count == 0 ? 0 : _pieces[^1].End;

    /// <param name="chunks">The volume's.</param>
    /// <param name="manifest">Null for an empty catalog. So is that of an archive from release 0.3.0.</param>
    /// <param name="cancellationToken">Stops reading.</param>
    public static async Task<FileCatalog> LoadAsync(
        ChunkStore chunks,
        BackupManifest? manifest,
        CancellationToken cancellationToken
    )
    {
        var catalog = new FileCatalog(chunks);
        if (manifest is { Layers: [var data, var listing] })
        {
            // A MemoryStream would leave three times the catalog on the large object heap as it grows.
            var pipe = new Pipe(new(pauseWriterThreshold: 0));
            await using var stream = new BufferedStream(pipe.Reader.AsStream());
            await foreach (var block in chunks.ReadAsync(listing, cancellationToken))
            {
                await pipe.Writer.WriteAsync(block, cancellationToken);
            }

            await pipe.Writer.CompleteAsync();
            catalog.Read(stream, await chunks.ReadIndexAsync(data, cancellationToken));
        }

        return catalog;
    }

    /// <summary>A backup of files as one tar archive, which has passed a <see cref="TarCheck"/>.</summary>
    public static async IAsyncEnumerable<ReadOnlyMemory<byte>> ReadArchiveAsync(
        ChunkStore chunks,
        BackupManifest manifest,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var blocks = manifest is { Layers: [var whole] }
            ? chunks.ReadAsync(whole, cancellationToken)
            : (await LoadAsync(chunks, manifest, cancellationToken)).ReadEntriesAsync(cancellationToken);
        var check = new TarCheck();
        await foreach (var block in blocks)
        {
            try
            {
                check.Inspect(block.Span);
            }
            catch (UnsafeArchiveException error)
            {
                throw new BackupException(error.Message, error);
            }

            yield return block;
        }
    }

    /// <summary>What an export need not read.</summary>
    public HashSet<UInt128> Stamps()
    {
        var stamps = new HashSet<UInt128>(_entries.Count);
        stamps.UnionWith(_entries.Select(entry => entry.Stamp));
        return stamps;
    }

    public byte[] StampBytes()
    {
        var bytes = new byte[_entries.Count * StampLength];
        foreach (var (index, entry) in _entries.Index())
        {
            BinaryPrimitives.WriteUInt128LittleEndian(bytes.AsSpan(index * StampLength), entry.Stamp);
        }

        return bytes;
    }

    /// <summary>Stores the changed entries of an export, and forgets the entries that it does not list.</summary>
    public async Task UpdateAsync(Stream export, CancellationToken cancellationToken)
    {
        var (start, knownCount, indexOf) = (End, _entries.Count, _entries.IndexByStamp());
        var (unchanged, cuts) = (new BitArray(knownCount), new Queue<long>());
        await using var changed = new FrameReader(export, Add);
        try
        {
            foreach (
                var (chunk, length) in await chunks.WriteChunksAsync(
                    changed,
                    ChunkShape.Files,
                    cuts,
                    () => { },
                    cancellationToken
                )
            )
            {
                _pieces.Add(new(chunk, End, length));
            }
        }
        catch
        {
            _entries.Keep(index => index < knownCount);
            throw;
        }

        _entries.Keep(index => index >= knownCount || unchanged[index]);

        void Add(TreeFrame frame, long position)
        {
            if (frame.Length == 0)
            {
                var index = indexOf(frame.Stamp);
                unchanged[
                    index >= 0
                        ? index
                        : throw new BackupException("The export of the volume's files names an unknown file")
                ] = true;
                return;
            }

            _entries.Add(new(frame.Stamp, frame.Kind == FrameKind.LateEntry, start + position, frame.Length));
            if (frame.Length >= LargeEntry)
            {
                cuts.Enqueue(position + HeaderRoom);
                cuts.Enqueue(position + frame.Length);
            }
        }
    }

    /// <summary>Stores the catalog, without the chunks that hold only outdated entries.</summary>
    public async Task<IReadOnlyList<BackupLayer>> SaveAsync(CancellationToken cancellationToken)
    {
        const int UsualEntryLength = 21;
        var used = Ranges(_entries).Select(range => range.Piece).Distinct().ToList();
        using var stream = new MemoryStream(1 + (used.Count * sizeof(int)) + (_entries.Count * UsualEntryLength));
        Write(stream, used, _entries);
        stream.Position = 0;
        return
        [
            await chunks.WriteIndexAsync(used.ConvertAll(piece => piece.Chunk), cancellationToken),
            await chunks.WriteIndexAsync(await chunks.WriteListAsync(stream, cancellationToken), cancellationToken),
        ];
    }

    // Each entry has its distance from the one before, so that a change leaves the rest of the catalog as it was.
    private static void Write(Stream stream, List<Piece> pieces, CatalogEntries entries)
    {
        using var writer = new BinaryWriter(stream, System.Text.Encoding.ASCII, leaveOpen: true);
        writer.Write(Format);
        pieces.ForEach(piece => writer.Write(piece.Length));
        var (index, pieceStart, previousEnd) = (0, 0L, 0L);
        Span<byte> stampBytes = stackalloc byte[StampLength];
        foreach (var entry in entries)
        {
            while (pieces[index].End <= entry.Offset)
            {
                pieceStart += pieces[index++].Length;
            }

            var offset = pieceStart + entry.Offset - pieces[index].Start;
            BinaryPrimitives.WriteUInt128LittleEndian(stampBytes, entry.Stamp);
            writer.Write(stampBytes);
            writer.Write(entry.IsLate);
            writer.Write7BitEncodedInt64(offset - previousEnd);
            writer.Write7BitEncodedInt64(entry.Length);
            previousEnd = offset + entry.Length;
        }
    }

    private void Read(Stream stream, List<BackupChunk> data)
    {
        using var reader = new BinaryReader(stream, System.Text.Encoding.ASCII, leaveOpen: true);
        if (reader.ReadByte() != Format)
        {
            throw new BackupException("The backup was written by a newer version");
        }

        data.ForEach(chunk => _pieces.Add(new(chunk, End, reader.ReadInt32())));
        for (var previousEnd = 0L; reader.ReadBytes(StampLength) is [_, ..] stamp; )
        {
            var entry = new CatalogEntry(
                BinaryPrimitives.ReadUInt128LittleEndian(stamp),
                reader.ReadBoolean(),
                previousEnd + reader.Read7BitEncodedInt64(),
                reader.Read7BitEncodedInt64()
            );
            _entries.Add(entry);
            previousEnd = entry.Offset + entry.Length;
        }
    }

    /// <summary>The parts of chunks that hold these entries, which are ordered by offset. Adjacent parts are joined.</summary>
    private List<Range> Ranges(IEnumerable<CatalogEntry> entries)
    {
        var (ranges, index) = (new List<Range>(), 0);
        foreach (var entry in entries)
        {
            for (var (offset, end) = (entry.Offset, entry.Offset + entry.Length); offset < end; )
            {
                while (_pieces[index].End <= offset)
                {
                    index++;
                }

                var piece = _pieces[index];
                var (from, to) = ((int)(offset - piece.Start), (int)(Math.Min(end, piece.End) - piece.Start));
                if (ranges is [.., var last] && last.Piece == piece && last.To == from)
                {
                    ranges[^1] = last with { To = to };
                }
                else
                {
                    ranges.Add(new(piece, from, to));
                }

                offset += to - from;
            }
        }

        return ranges;
    }

    // In the order of the chunks, so each is downloaded once, or twice if it also holds directories.
    private async IAsyncEnumerable<ReadOnlyMemory<byte>> ReadEntriesAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        foreach (var isLate in (bool[])[false, true])
        {
            var wanted = Ranges(_entries.Where(entry => entry.IsLate == isLate)).GroupBy(range => range.Piece).ToList();
            var contents = chunks.ReadChunksAsync(
                wanted.Select(ranges => (ranges.Key.Chunk, ranges.Key.Length)),
                cancellationToken
            );
            await foreach (var (content, ranges) in contents.Zip(wanted.ToAsyncEnumerable()))
            {
                foreach (var range in ranges)
                {
                    yield return content[range.From..range.To];
                }
            }
        }

        yield return TarExtraction.End();
    }

    private sealed record Piece(BackupChunk Chunk, long Start, int Length)
    {
        public long End => Start + Length;
    }

    private readonly record struct Range(Piece Piece, int From, int To);
}
