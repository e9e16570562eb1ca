using System.IO.Compression;
using System.Security.Cryptography;
using System.Text;
using Trireme.Cluster.Snapshots;
using Trireme.Primitives;

namespace Trireme.Cluster.Backups;

/// <summary>A folder of the snapshot target with small files, each compressed and encrypted.</summary>
/// <remarks>
/// A file holds the format line, the key's ID, a salt, and a sealed Brotli stream. Its key also depends on its name, so
/// one file cannot stand in for another.
/// </remarks>
internal sealed class SealedFolder(ISnapshotTarget target, string folder, string extension, RecoveryKey key)
    : IDisposable
{
    private const int KeyIdLength = 4;
    private const int SaltLength = 32;

    private readonly ISnapshotTarget _files = target.OpenFolder(folder, extension);

    private static ReadOnlySpan<byte> Format => "trireme volume backup 1\n"u8;

    /// <summary>Whether a failed read may concern only one file, as with a bad sector or an archived object.</summary>
    public static bool IsUnreadableFile(Exception error)
    {
        var isTargetDown = error is StalledException or SnapshotException { InnerException: IOException };
        return ExpectedFailure.Is(error) && !isTargetDown;
    }

    /// <summary>The size of each file, by its name without the extension.</summary>
    public async Task<Dictionary<string, long>> ListAsync(CancellationToken cancellationToken) =>
        (await _files.ListAsync(cancellationToken))
            .DistinctBy(f => f.Name)
            .ToDictionary(f => f.Name[..^extension.Length], f => f.Bytes);

    /// <summary>Writes a file, reads it back, and returns its size.</summary>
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
        await using (var sealing = new SealingStream(scratch, KeyOf(name, header)))
        {
            await using (var compressing = new BrotliStream(sealing, CompressionLevel.Fastest, leaveOpen: true))
            {
                await compressing.WriteAsync(content, CancellationToken.None);
            }

            await sealing.FinishAsync(cancellationToken);
        }

        var file = ChunkBuffers.ContentOf(scratch);
        await _files.WriteAsync(name + extension, file, cancellationToken);
        if (!await HoldsAsync(name, content, scratch, cancellationToken))
        {
            await DeleteAsync(name, cancellationToken);
            throw new BackupException($"{PathOf(name)} was read back with other content than was written");
        }

        return file.Count;
    }

    /// <summary>Whether an existing file is intact and has this content.</summary>
    public async Task<bool> HoldsAsync(
        string name,
        ReadOnlyMemory<byte> content,
        MemoryStream scratch,
        CancellationToken cancellationToken
    )
    {
        try
        {
            var stored = await ReadAsync(name, scratch, cancellationToken);
            return content.Span.SequenceEqual(stored.Span);
        }
        catch (BackupException)
        {
            return false;
        }
    }

    /// <summary>Returns the content, which is valid until the buffer is used again.</summary>
    /// <exception cref="BackupException">Only if it is damaged or needs another key.</exception>
    public async Task<ReadOnlyMemory<byte>> ReadAsync(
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
                throw new BackupException($"{PathOf(name)} is damaged or truncated", e);
            }
            catch (IOException) when (attempt < Attempts)
            {
                // Among the many downloads of a large volume, some connection will break.
            }
        }
    }

    public Task DeleteAsync(string name, CancellationToken cancellationToken) =>
        _files.DeleteAsync(name + extension, cancellationToken);

    public Task ExtendLockAsync(string name, string mode, DateTimeOffset until, CancellationToken cancellationToken) =>
        _files.ExtendLockAsync(name + extension, mode, until, cancellationToken);

    public string PathOf(string name) => $"{_files.Place.TrimEnd('/')}/{name}{extension}";

    public void Dispose() => _files.Dispose();

    private async Task DecryptAsync(string name, Stream file, Stream content, CancellationToken cancellationToken)
    {
        var header = new byte[Format.Length + KeyIdLength + SaltLength];
        await file.ReadExactlyAsync(header, cancellationToken);
        if (!header.AsSpan().StartsWith(Format))
        {
            throw new BackupException($"{PathOf(name)} is damaged, or was written by a newer version");
        }

        await using var opening = new OpeningStream(file, KeyOf(name, header));
        await using var expanding = new BrotliStream(opening, CompressionMode.Decompress, leaveOpen: true);
        await expanding.CopyToAsync(content, cancellationToken);

        // Brotli stops at its own end, before the sealed stream has seen its end and released its buffers.
        await opening.CopyToAsync(Stream.Null, cancellationToken);
    }

    private byte[] KeyOf(string name, byte[] header)
    {
        var id = Convert.ToHexStringLower(header, Format.Length, KeyIdLength);
        var matching = key.For(id);
        return matching.Id == id
            ? matching.Derive(header[^SaltLength..], [.. header, .. Encoding.UTF8.GetBytes(name + extension)])
            : throw new BackupException($"{name} needs the recovery key with ID {id}: pass it with --recovery-key");
    }
}
