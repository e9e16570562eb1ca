using System.Runtime.CompilerServices;
using System.Text;
using Trireme.Component.Files;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>A stream in blocks, which can be read again from its start. A block is valid until the next.</summary>
internal delegate IAsyncEnumerable<ReadOnlyMemory<byte>> BlockSource(CancellationToken cancellationToken);

/// <summary>Reads a <see cref="TreeExport"/> as the tar entries in it. It ends only where the export is complete.</summary>
/// <remarks>It does not trust the node: it bounds the export, and refuses entries that a restore would refuse.</remarks>
/// <param name="export">Stays open.</param>
/// <param name="onFrame">Gets each entry's frame, and where in this stream its bytes begin.</param>
internal sealed class FrameReader(Stream export, Action<TreeFrame, long> onFrame) : UnseekableStream
{
    private const int BlockLength = 1 << 20;

    // The server keeps a list of the chunks in memory.
    private const long MaxBytes = 16L << 40;

    private readonly BufferedStream _export = new(export, BlockLength);
    private readonly byte[] _header = new byte[TreeFrame.Size];
    private readonly TarCheck _check = new();
    private long _entries;
    private long _position;
    private long _remaining;
    private bool _hasEnded;

    public override bool CanRead => true;

    public override bool CanWrite => false;

    /// <summary>A whole export as an archive.</summary>
    public static async IAsyncEnumerable<ReadOnlyMemory<byte>> ToArchiveAsync(
        Func<CancellationToken, Task<Stream>> open,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        await using var export = await open(cancellationToken);
        await using var entries = new FrameReader(export, (_, _) => { });
        var block = new byte[BlockLength];
        while (await entries.ReadAtLeastAsync(block, block.Length, false, cancellationToken) is > 0 and var count)
        {
            yield return block.AsMemory(0, count);
        }

        yield return TarExtraction.End();
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        try
        {
            while (_remaining == 0 && !_hasEnded)
            {
                await ReadFrameAsync(cancellationToken);
            }

            var part = buffer[..(int)Math.Min(buffer.Length, _remaining)];
            await _export.ReadExactlyAsync(part, cancellationToken);
            _check.Inspect(part.Span);
            (_position, _remaining) = (_position + part.Length, _remaining - part.Length);
            return part.Length;
        }
        catch (UnsafeArchiveException error)
        {
            throw new BackupException(error.Message, error);
        }
        catch (IOException error)
        {
            throw new BackupException($"Reading the volume's files broke off: {error.Message}", error);
        }
    }

    private void RequireRoomFor(TreeFrame frame)
    {
        if (++_entries > TarCheck.MaxEntries)
        {
            throw new BackupException(
                $"The volume has more than {TarCheck.MaxEntries / 1_000_000} million files and directories"
            );
        }

        if (frame.Length > MaxBytes - _position)
        {
            throw new BackupException($"The volume has more than {MaxBytes >> 40} TiB of files");
        }
    }

    private async Task ReadFrameAsync(CancellationToken cancellationToken)
    {
        await _export.ReadExactlyAsync(_header, cancellationToken);
        var frame = TreeFrame.Parse(_header);
        switch (frame)
        {
            case { Kind: FrameKind.End } when _check.IsBetweenEntries:
                _hasEnded = true;
                break;
            case { Kind: FrameKind.Entry or FrameKind.LateEntry, Length: >= 0 } when _check.IsBetweenEntries:
                RequireRoomFor(frame);
                onFrame(frame, _position);
                _remaining = frame.Length;
                break;
            case { Kind: FrameKind.Error, Length: >= 0 and < BlockLength }:
                var message = new byte[frame.Length];
                await _export.ReadExactlyAsync(message, cancellationToken);
                throw new BackupException($"The volume's files cannot be read: {Encoding.UTF8.GetString(message)}");
            default:
                throw new BackupException("The export of the volume's files is invalid");
        }
    }
}
