using System.Buffers;
using System.IO.Compression;
using System.Security.Cryptography;
using System.Text;
using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>A folder of the snapshot target with small files, each compressed and encrypted.</summary>
/// <remarks>
/// A file holds the format line, the key's ID, a salt, and a sealed Brotli stream. Its key also depends on its name, so
/// one file cannot stand in for another.
/// </remarks>
internal sealed class SealedFolder(
    ISnapshotTarget target,
    string folder,
    string extension,
    RecoveryKey key,
    TargetRetry? retry = null
) : IDisposable
{
    private const int KeyIdLength = 4;
    private const int SaltLength = 32;

    private readonly ISnapshotTarget _files = target.OpenFolder(folder, extension);

    private static ReadOnlySpan<byte> Format => "trireme volume backup 1\n"u8;

    /// <summary>Whether a failed read may concern only one file, as with a bad sector or another key.</summary>
    public static bool IsUnreadableFile(Exception error) =>
        error is BackupException or (IOException and not StalledException);

    /// <summary>The size of each file, by its name without the extension.</summary>
    public async Task<Dictionary<string, long>> ListAsync(string prefix, CancellationToken cancellationToken) =>
        (await RetryAsync(() => _files.ListAsync(prefix, cancellationToken), cancellationToken))
            .DistinctBy(f => f.Name)
            .ToDictionary(f => f.Name[..^extension.Length], f => f.Bytes);

    /// <summary>Writes a file, and returns its size.</summary>
    public async Task<long> WriteAsync(
        string name,
        ReadOnlyMemory<byte> content,
        MemoryStream scratch,
        CancellationToken cancellationToken
    )
    {
        byte[] header = [.. Format, .. Convert.FromHexString(key.Id), .. RandomNumberGenerator.GetBytes(SaltLength)];
        scratch.SetLength(0);
        scratch.Write(header);
        await using (var sealing = new SealingStream(scratch, KeyOf(key, name, header)))
        {
            await CompressAsync(content, sealing);
            await sealing.FinishAsync(cancellationToken);
        }

        var file = ChunkBuffers.ContentOf(scratch);
        await _files.WriteAsync(name + extension, file, cancellationToken);
        return file.Count;
    }

    /// <summary>Returns the content, which is valid until the buffer is used again.</summary>
    /// <exception cref="BackupException">Only if it is damaged or needs another key.</exception>
    public Task<ReadOnlyMemory<byte>> ReadAsync(
        string name,
        MemoryStream buffer,
        CancellationToken cancellationToken
    ) => RetryAsync(() => DownloadAsync(name, buffer, cancellationToken), cancellationToken);

    public Task DeleteAsync(string name, CancellationToken cancellationToken) =>
        _files.DeleteAsync(name + extension, cancellationToken);

    public Task ExtendLockAsync(string name, string mode, DateTimeOffset until, CancellationToken cancellationToken) =>
        _files.ExtendLockAsync(name + extension, mode, until, cancellationToken);

    public string PathOf(string name) => $"{_files.Place.TrimEnd('/')}/{name}{extension}";

    public void Dispose() => _files.Dispose();

    // This quality passes quickly over data that does not compress. It looks back only 256 KiB, and the default window
    // would make each reader allocate 4 MiB.
    private static async Task CompressAsync(ReadOnlyMemory<byte> content, Stream output)
    {
        using var block = MemoryPool<byte>.Shared.Rent(256 << 10);
        var encoder = new BrotliEncoder(quality: 1, window: 19);
        try
        {
            OperationStatus status;
            do
            {
                status = encoder.Compress(
                    content.Span,
                    block.Memory.Span,
                    out var read,
                    out var written,
                    isFinalBlock: true
                );
                content = content[read..];
                await output.WriteAsync(block.Memory[..written]);
            } while (status == OperationStatus.DestinationTooSmall);

            if (status != OperationStatus.Done)
            {
                throw new InvalidOperationException($"Brotli ended with {status}");
            }
        }
        finally
        {
            encoder.Dispose();
        }
    }

    private Task<T> RetryAsync<T>(Func<Task<T>> read, CancellationToken cancellationToken) =>
        retry is null ? read() : retry.RunAsync(read, cancellationToken);

    private async Task<ReadOnlyMemory<byte>> DownloadAsync(
        string name,
        MemoryStream buffer,
        CancellationToken cancellationToken
    )
    {
        const int Attempts = 3;
        for (var attempt = 1; ; attempt++)
        {
            await using var file = await _files.OpenAsync(name + extension, cancellationToken);
            try
            {
                buffer.SetLength(0);
                await DecryptAsync(name, file, buffer, cancellationToken);
                return ChunkBuffers.ContentOf(buffer);
            }
            catch (Exception e) when (e is SnapshotException or EndOfStreamException)
            {
                throw new BackupException($"{PathOf(name)} is damaged or truncated", e) { IsDamage = true };
            }
            catch (IOException) when (attempt < Attempts)
            {
                // Among the many downloads of a large volume, some connection will break.
            }
        }
    }

    private async Task DecryptAsync(string name, Stream file, Stream content, CancellationToken cancellationToken)
    {
        var header = new byte[Format.Length + KeyIdLength + SaltLength];
        await file.ReadExactlyAsync(header, cancellationToken);
        if (!header.AsSpan().StartsWith(Format))
        {
            var isNewer =
                header.AsSpan().StartsWith(Format[..^2]) && header[Format.Length - 2] is >= (byte)'2' and <= (byte)'9';
            throw new BackupException($"{PathOf(name)} is damaged, or was written by a newer version")
            {
                IsDamage = !isNewer,
            };
        }

        // If only the ID is damaged, our own key still opens the file.
        var id = Convert.ToHexStringLower(header, Format.Length, KeyIdLength);
        var matching = key.For(id);
        Convert.FromHexString(matching.Id).CopyTo(header, Format.Length);
        try
        {
            await using var opening = new OpeningStream(file, KeyOf(matching, name, header));
            await using var expanding = new BrotliStream(opening, CompressionMode.Decompress, leaveOpen: true);
            await expanding.CopyToAsync(content, cancellationToken);

            // Brotli stops at its own end, before the sealed stream has seen its end and released its buffers.
            await opening.CopyToAsync(Stream.Null, cancellationToken);
        }
        catch (SnapshotException) when (matching.Id != id)
        {
            throw new BackupException($"{name} needs the recovery key with ID {id}: pass it with --recovery-key");
        }
    }

    private byte[] KeyOf(RecoveryKey root, string name, byte[] header) =>
        root.Derive(header[^SaltLength..], [.. header, .. Encoding.UTF8.GetBytes(name + extension)]);
}
