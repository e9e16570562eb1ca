using System.Buffers.Binary;
using System.IO.Compression;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;

namespace Trireme.Cluster.Snapshots;

/// <summary>The format of a snapshot (docs/decisions/snapshots.md): a line that names it, a line with its header, and behind them encrypted: compressed manifest and database.</summary>
public static class SnapshotArchive
{
    private const int MaxLine = 64 << 10;
    private const int MaxManifest = 64 << 20;
    private const int Buffer = 128 << 10;

    private static readonly byte[] s_magic = Encoding.ASCII.GetBytes("trireme snapshot 1");

    /// <summary>Writes a snapshot.</summary>
    /// <param name="target">Where to.</param>
    /// <param name="header">What is said in the clear.</param>
    /// <param name="manifest">What goes with the database.</param>
    /// <param name="database">Path of the database.</param>
    /// <param name="key">Encrypts it.</param>
    /// <param name="cancellationToken">Ends the writing.</param>
    public static async Task WriteAsync(Stream target, SnapshotHeader header, SnapshotManifest manifest, string database, RecoveryKey key, CancellationToken cancellationToken)
    {
        var line = JsonSerializer.SerializeToUtf8Bytes(header, SnapshotJson.Default.SnapshotHeader);
        await target.WriteAsync((byte[])[.. s_magic, (byte)'\n', .. line, (byte)'\n'], cancellationToken);
        await using var secret = new SealingStream(target, key.Derive(header.Salt, line));
        await using (var packed = new BrotliStream(secret, CompressionLevel.Fastest, leaveOpen: true))
        {
            var text = JsonSerializer.SerializeToUtf8Bytes(manifest, SnapshotJson.Default.SnapshotManifest);
            var length = new byte[4];
            BinaryPrimitives.WriteInt32BigEndian(length, text.Length);
            await packed.WriteAsync(length, cancellationToken);
            await packed.WriteAsync(text, cancellationToken);
            await using var file = new FileStream(database, FileMode.Open, FileAccess.Read, FileShare.Read, 0, FileOptions.Asynchronous);
            await file.CopyToAsync(packed, Buffer, cancellationToken);
        }

        await secret.FinishAsync(cancellationToken);
    }

    /// <summary>Reads what a snapshot says of itself.</summary>
    /// <exception cref="SnapshotException">It is none, or of a newer version.</exception>
    public static async Task<SnapshotHeader> ReadHeaderAsync(Stream source, CancellationToken cancellationToken) => (await ReadLinesAsync(source, cancellationToken)).Header;

    /// <summary>Opens a snapshot, and checks everything there is to check of it.</summary>
    /// <param name="source">The snapshot from its beginning.</param>
    /// <param name="key">Opens it.</param>
    /// <param name="database">Path for the database; null checks only. Left whole or not at all.</param>
    /// <param name="cancellationToken">Ends the reading.</param>
    /// <param name="beforeDatabase">May refuse the database, whose size it learns.</param>
    /// <exception cref="SnapshotException">It is no snapshot, damaged, cut off, or for another key.</exception>
    public static async Task<(SnapshotHeader Header, SnapshotManifest Manifest)> OpenAsync(
        Stream source, RecoveryKey key, string? database, CancellationToken cancellationToken, Action<SnapshotManifest>? beforeDatabase = null)
    {
        var (line, header) = await ReadLinesAsync(source, cancellationToken);
        key = key.For(header.Key);
        if (header.Key != key.Id)
        {
            throw new SnapshotException(
                $"The snapshot requires recovery key {header.Key}, not {key.Id}: run 'trireme snapshot key' on a server of its cluster, and pass that key with --recovery-key");
        }

        await using var open = new OpeningStream(source, key.Derive(header.Salt, line));
        await using var plain = new BrotliStream(open, CompressionMode.Decompress);
        try
        {
            var manifest = await ReadManifestAsync(plain, cancellationToken);
            beforeDatabase?.Invoke(manifest);
            await CopyDatabaseAsync(plain, manifest, database, cancellationToken);
            if (await open.ReadAsync(new byte[1], cancellationToken) > 0)
            {
                throw new InvalidDataException("it has unexpected trailing data");
            }

            return (header, manifest);
        }
        catch (Exception e) when (e is InvalidDataException or InvalidOperationException or JsonException or EndOfStreamException)
        {
            throw new SnapshotException($"The snapshot is damaged: {e.Message.TrimEnd('.')}", e) { IsDamage = true };
        }
    }

    private static async Task<SnapshotManifest> ReadManifestAsync(Stream plain, CancellationToken cancellationToken)
    {
        var length = new byte[4];
        await plain.ReadExactlyAsync(length, cancellationToken);
        var size = BinaryPrimitives.ReadInt32BigEndian(length);
        if (size is < 0 or > MaxManifest)
        {
            throw new InvalidDataException("its manifest is too long");
        }

        var text = new byte[size];
        await plain.ReadExactlyAsync(text, cancellationToken);
        return JsonSerializer.Deserialize(text, SnapshotJson.Default.SnapshotManifest) ?? throw new InvalidDataException("its manifest is empty");
    }

    private static async Task CopyDatabaseAsync(Stream plain, SnapshotManifest manifest, string? database, CancellationToken cancellationToken)
    {
        var options = new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write, UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite, BufferSize = 0 };
        try
        {
            await using var file = database is null ? Stream.Null : new FileStream(database, options);
            using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
            var buffer = new byte[Buffer];
            var hashed = manifest.DatabaseLength - SHA256.HashSizeInBytes; // etcd's checksum stands behind what it is of
            var position = 0L;
            while (await plain.ReadAsync(buffer, cancellationToken) is > 0 and var count)
            {
                hash.AppendData(buffer, 0, (int)Math.Clamp(hashed - position, 0, count));
                await file.WriteAsync(buffer.AsMemory(0, count), cancellationToken);
                position += count;
            }

            if (position != manifest.DatabaseLength || Convert.ToHexStringLower(hash.GetHashAndReset()) != manifest.DatabaseSha256)
            {
                throw new InvalidDataException("its database does not match its manifest");
            }
        }
        catch
        {
            if (database is not null)
            {
                File.Delete(database);
            }

            throw;
        }
    }

    private static async Task<(byte[] Line, SnapshotHeader Header)> ReadLinesAsync(Stream source, CancellationToken cancellationToken)
    {
        var magic = new byte[s_magic.Length + 1];
        var read = await source.ReadAtLeastAsync(magic, magic.Length, throwOnEndOfStream: false, cancellationToken);
        if (read < magic.Length || !magic.AsSpan(0, s_magic.Length - 1).SequenceEqual(s_magic.AsSpan(0, s_magic.Length - 1)))
        {
            throw new SnapshotException("The file is not a Trireme snapshot") { IsDamage = true };
        }

        if (magic[^2] != s_magic[^1] || magic[^1] != '\n')
        {
            throw new SnapshotException("The snapshot was taken by a newer version of Trireme: use that version to open it");
        }

        var line = new List<byte>();
        var next = new byte[1];
        while (await source.ReadAsync(next, cancellationToken) == 1 && next[0] != '\n')
        {
            line.Add(next[0]);
            if (line.Count > MaxLine)
            {
                break;
            }
        }

        try
        {
            var header = next[0] == '\n' ? JsonSerializer.Deserialize([.. line], SnapshotJson.Default.SnapshotHeader) : null;
            return ([.. line], header ?? throw new JsonException("it is not terminated"));
        }
        catch (JsonException e)
        {
            throw new SnapshotException($"The snapshot header is damaged: {e.Message.TrimEnd('.')}", e) { IsDamage = true };
        }
    }
}
