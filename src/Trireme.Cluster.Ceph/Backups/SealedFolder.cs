using System.Buffers;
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
    public async Task<long> WriteAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken)
    {
        byte[] header = [.. Format, .. Convert.FromHexString(key.Id), .. RandomNumberGenerator.GetBytes(SaltLength)];
        using var file = new MemoryStream();
        file.Write(header);
        await using (var sealing = new SealingStream(file, KeyOf(name, header)))
        {
            await using (var compressing = new BrotliStream(sealing, CompressionLevel.Fastest, leaveOpen: true))
            {
                await compressing.WriteAsync(content, CancellationToken.None);
            }

            await sealing.FinishAsync(cancellationToken);
        }

        await _files.WriteAsync(
            name + extension,
            async (stream, stop) =>
            {
                // In pieces, because each write has a deadline.
                for (var start = 0; start < file.Length; start += Sealing.Piece)
                {
                    var length = Math.Min(Sealing.Piece, (int)file.Length - start);
                    await stream.WriteAsync(file.GetBuffer().AsMemory(start, length), stop);
                }
            },
            cancellationToken
        );
        if (!await HoldsAsync(name, content, cancellationToken))
        {
            await DeleteAsync(name, cancellationToken);
            throw new BackupException($"{PathOf(name)} was read back with other content than was written");
        }

        return file.Length;
    }

    /// <summary>Whether an existing file is intact and has this content.</summary>
    public async Task<bool> HoldsAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken)
    {
        try
        {
            var stored = await ReadAsync(name, cancellationToken);
            return content.Span.SequenceEqual(stored);
        }
        catch (BackupException)
        {
            return false;
        }
    }

    /// <exception cref="BackupException">Only if it is damaged or needs another key.</exception>
    public async Task<byte[]> ReadAsync(string name, CancellationToken cancellationToken)
    {
        const int Attempts = 3;
        for (var attempt = 1; ; attempt++)
        {
            await using var file = await _files.OpenAsync(name + extension, cancellationToken);
            try
            {
                return await DecryptAsync(name, file, cancellationToken);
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

    private async Task<byte[]> DecryptAsync(string name, Stream file, CancellationToken cancellationToken)
    {
        var header = new byte[Format.Length + KeyIdLength + SaltLength];
        await file.ReadExactlyAsync(header, cancellationToken);
        if (!header.AsSpan().StartsWith(Format))
        {
            throw new BackupException($"{PathOf(name)} is damaged, or was written by a newer version");
        }

        await using var opening = new OpeningStream(file, KeyOf(name, header));
        await using var expanding = new BrotliStream(opening, CompressionMode.Decompress, leaveOpen: true);

        // A growing stream would allocate each chunk several times over.
        var buffer = ArrayPool<byte>.Shared.Rent(Chunker.MaxLength);
        try
        {
            var length = await expanding.ReadAtLeastAsync(buffer, buffer.Length, false, cancellationToken);
            using var rest = new MemoryStream();
            await expanding.CopyToAsync(rest, cancellationToken);
            return [.. buffer.AsSpan(0, length), .. rest.ToArray()];
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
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
