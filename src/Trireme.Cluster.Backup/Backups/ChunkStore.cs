using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>The data of one volume's backups. Equal chunks are stored once.</summary>
internal sealed class ChunkStore(
    SealedFolder folder,
    string series,
    RecoveryKey key,
    Dictionary<string, long> stored,
    ChunkBuffers buffers
) : IDisposable
{
    private readonly byte[] _namingKey = key.Derive(Encoding.UTF8.GetBytes(series), "chunk names"u8);
    private readonly Chunker _chunker = new(key.Derive(Encoding.UTF8.GetBytes(series), "chunk boundaries"u8), buffers);

    // Known to be intact, or being stored. The uploads lock it.
    private readonly HashSet<string> _verified = [];

    /// <summary>Called before each upload, which it can refuse by throwing.</summary>
    public Func<CancellationToken, Task>? BeforeUpload { get; set; }

    public long UploadedBytes { get; private set; }

    /// <summary>The size of all chunks of the series.</summary>
    public long StoredBytes => stored.Values.Sum();

    /// <summary>Whether a backup has met a chunk that is missing or damaged.</summary>
    public bool HasFoundDamage { get; private set; }

    /// <summary>Null if the target does not list the chunk.</summary>
    public long? SizeOf(string id) => stored.TryGetValue(id, out var bytes) ? bytes : null;

    /// <summary>Reuses a backup's chunks without reading them. False if one is missing or has another size.</summary>
    public async Task<bool> TryBuildOnAsync(BackupManifest manifest, CancellationToken cancellationToken)
    {
        try
        {
            var chunks = await ChunksOfAsync(manifest.Layers, cancellationToken);
            if (chunks.Any(chunk => stored.GetValueOrDefault(chunk.Id) != chunk.Bytes))
            {
                HasFoundDamage = true;
                return false;
            }

            _verified.UnionWith(chunks.Select(chunk => chunk.Id));
            return true;
        }
        catch (Exception e) when (SealedFolder.IsUnreadableFile(e))
        {
            HasFoundDamage = true;
            return false;
        }
    }

    /// <summary>Stores the export of an image.</summary>
    public async Task<BackupLayer> WriteAsync(Stream stream, Action progress, CancellationToken cancellationToken)
    {
        var written = await WriteChunksAsync(stream, ChunkShape.Image, [], progress, cancellationToken);
        return await WriteIndexAsync(written.ConvertAll(part => part.Chunk), cancellationToken);
    }

    /// <summary>Stores a list that changes little from one backup to the next.</summary>
    public async Task<List<BackupChunk>> WriteListAsync(Stream stream, CancellationToken cancellationToken) =>
        (await WriteChunksAsync(stream, ChunkShape.Files, [], () => { }, cancellationToken)).ConvertAll(part =>
            part.Chunk
        );

    /// <summary>Makes a layer of stored chunks.</summary>
    public async Task<BackupLayer> WriteIndexAsync(List<BackupChunk> chunks, CancellationToken cancellationToken)
    {
        using var index = new MemoryStream(
            JsonSerializer.SerializeToUtf8Bytes(chunks, BackupJson.Default.ListBackupChunk)
        );
        return new(await WriteListAsync(index, cancellationToken));
    }

    /// <exception cref="BackupException">A chunk is missing or damaged.</exception>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync(
        BackupLayer layer,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        await foreach (
            var content in ReadChunksAsync(await ReadIndexAsync(layer, cancellationToken), cancellationToken)
        )
        {
            yield return content;
        }
    }

    /// <summary>Each chunk is valid until the next one is requested.</summary>
    /// <exception cref="BackupException">A chunk is missing or damaged.</exception>
    public IAsyncEnumerable<ReadOnlyMemory<byte>> ReadChunksAsync(
        IEnumerable<BackupChunk> chunks,
        CancellationToken cancellationToken
    ) => ReadChunksAsync(chunks.Select(chunk => (chunk, ChunkShape.Longest)), cancellationToken);

    /// <summary>The same with smaller buffers, for chunks whose length is known.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ReadChunksAsync(
        IEnumerable<(BackupChunk Chunk, int MaxLength)> chunks,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        await using var downloads = new ChunkTransfers<ReadOnlyMemory<byte>>(buffers, cancellationToken);
        foreach (var (chunk, maxLength) in chunks)
        {
            while (downloads.IsFull)
            {
                yield return await downloads.FinishAsync();
            }

            Require(chunk);
            downloads.Start(maxLength, (buffer, stop) => ReadChunkAsync(chunk.Id, buffer, stop));
        }

        while (!downloads.IsEmpty)
        {
            yield return await downloads.FinishAsync();
        }
    }

    /// <summary>Locks all chunks of a backup, except those that another one has locked for as long.</summary>
    public async Task ExtendLocksAsync(
        BackupManifest manifest,
        BackupManifest? locked,
        string mode,
        DateTimeOffset until,
        CancellationToken cancellationToken
    )
    {
        var chunks = await ChunksOfAsync(manifest.Layers, cancellationToken);
        chunks.ExceptWith(await ChunksOfAsync(locked?.Layers ?? [], cancellationToken));
        var options = new ParallelOptions { MaxDegreeOfParallelism = 8, CancellationToken = cancellationToken };
        await Parallel.ForEachAsync(chunks, options, (chunk, stop) =>
            new(folder.ExtendLockAsync(chunk.Id, mode, until, stop))
        );
    }

    /// <summary>Checks that all chunks of a backup exist.</summary>
    /// <exception cref="BackupException">One does not.</exception>
    public async Task RequireAsync(BackupManifest manifest, CancellationToken cancellationToken) =>
        (await ChunksOfAsync(manifest.Layers, cancellationToken)).ToList().ForEach(Require);

    /// <summary>Reads chunks, and returns what is wrong with each that is missing or damaged.</summary>
    public async Task<Dictionary<string, string>> FindDamageAsync(
        IEnumerable<string> ids,
        CancellationToken cancellationToken
    )
    {
        var damage = new Dictionary<string, string>();
        await using var downloads = new ChunkTransfers<BackupException?>(buffers, cancellationToken);
        foreach (var id in ids)
        {
            while (downloads.IsFull)
            {
                await FinishAsync();
            }

            downloads.Start(ChunkShape.Longest, (buffer, stop) => CheckAsync(id, buffer, stop));
        }

        while (!downloads.IsEmpty)
        {
            await FinishAsync();
        }

        return damage;

        async Task FinishAsync()
        {
            if (await downloads.FinishAsync() is { } error)
            {
                damage[error.Chunks[0]] = error.Message;
            }
        }

        async Task<BackupException?> CheckAsync(string id, MemoryStream buffer, CancellationToken stop)
        {
            try
            {
                Require(new(id, 0));
                await ReadChunkAsync(id, buffer, stop);
                return null;
            }
            catch (BackupException error) when (error.IsDamage)
            {
                return error;
            }
        }
    }

    /// <exception cref="BackupException">An index is damaged. Nothing was deleted.</exception>
    public async Task DeleteAllExceptAsync(IEnumerable<BackupLayer> layers, CancellationToken cancellationToken)
    {
        var needed = await ChunksOfAsync(layers, cancellationToken);
        foreach (var id in stored.Keys.Except(needed.Select(chunk => chunk.Id)).ToList())
        {
            await folder.DeleteAsync(id, cancellationToken);
            stored.Remove(id);
        }
    }

    public void Dispose() => folder.Dispose();

    /// <summary>Stores a stream, and returns its chunks with the length of their content.</summary>
    /// <remarks>For the parameters, see <see cref="Chunker.SplitAsync"/>. </remarks>
    public async Task<List<(BackupChunk Chunk, int Length)>> WriteChunksAsync(
        Stream stream,
        ChunkShape shape,
        Queue<long> cuts,
        Action progress,
        CancellationToken cancellationToken
    )
    {
        var finished = new List<Upload>();
        try
        {
            await using var uploads = new ChunkTransfers<Upload>(buffers, cancellationToken);
            await foreach (var (buffer, length) in _chunker.SplitAsync(stream, shape, cuts, cancellationToken))
            {
                uploads.Start(length, (scratch, stop) =>
                    Task.Run(() => StoreAsync(buffer, length, scratch, stop), CancellationToken.None)
                );
                while (uploads.IsFull)
                {
                    finished.Add(await uploads.FinishAsync());
                }

                progress();
            }

            while (!uploads.IsEmpty)
            {
                finished.Add(await uploads.FinishAsync());
            }
        }
        catch
        {
            // It also names the chunks whose upload has failed.
            _verified.Clear();
            throw;
        }

        // Only now, because the uploads read it.
        foreach (var upload in finished.Where(upload => upload.WrittenBytes is not null))
        {
            stored[upload.Id] = upload.WrittenBytes!.Value;
            UploadedBytes += upload.WrittenBytes.Value;
        }

        return finished.ConvertAll(upload => (new BackupChunk(upload.Id, stored[upload.Id]), upload.Length));
    }

    // Hashing is most of the work for a chunk that the target has, so it too runs beside the others.
    private async Task<Upload> StoreAsync(
        ChunkBuffer buffer,
        int length,
        MemoryStream scratch,
        CancellationToken cancellationToken
    )
    {
        using var owned = buffer;
        var content = new ArraySegment<byte>(buffer.Bytes, 0, length);
        var id = Convert.ToHexStringLower(HMACSHA256.HashData(_namingKey, content.AsSpan()), 0, 20);
        bool isFirst;
        lock (_verified)
        {
            isFirst = _verified.Add(id);
        }

        long? written = null;
        if (isFirst && !(stored.ContainsKey(id) && await IsIntactAsync()))
        {
            await (BeforeUpload?.Invoke(cancellationToken) ?? Task.CompletedTask);
            written = await folder.WriteAsync(id, content, scratch, cancellationToken);
        }

        buffer.Recycle();
        return new(id, length, written);

        async Task<bool> IsIntactAsync()
        {
            try
            {
                var found = await folder.ReadAsync(id, scratch, cancellationToken);
                return content.AsSpan().SequenceEqual(found.Span);
            }
            catch (Exception e) when (SealedFolder.IsUnreadableFile(e))
            {
                HasFoundDamage = true;
                return false;
            }
        }
    }

    private async Task<ReadOnlyMemory<byte>> ReadChunkAsync(
        string id,
        MemoryStream buffer,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await folder.ReadAsync(id, buffer, cancellationToken);
        }
        catch (BackupException error)
        {
            // A chunk has the key and format of the manifest that names it, so there is no other explanation.
            throw Damaged(id, $"{folder.PathOf(id)} is damaged or truncated", error);
        }
    }

    private BackupException Damaged(string id, string message, Exception? cause = null) =>
        new(message, cause)
        {
            IsDamage = true,
            Series = series,
            Chunks = [id],
        };

    /// <summary>Every chunk that these layers need, with those of their indexes.</summary>
    public async Task<HashSet<BackupChunk>> ChunksOfAsync(
        IEnumerable<BackupLayer> layers,
        CancellationToken cancellationToken
    )
    {
        var chunks = new HashSet<BackupChunk>();
        foreach (var layer in layers.DistinctBy(l => string.Concat(l.Index.Select(chunk => chunk.Id))))
        {
            chunks.UnionWith(layer.Index);
            chunks.UnionWith(await ReadIndexAsync(layer, cancellationToken));
        }

        return chunks;
    }

    public async Task<List<BackupChunk>> ReadIndexAsync(BackupLayer layer, CancellationToken cancellationToken)
    {
        using var json = new MemoryStream();
        await foreach (var content in ReadChunksAsync(layer.Index, cancellationToken))
        {
            await json.WriteAsync(content, cancellationToken);
        }

        json.Position = 0;
        return (await JsonSerializer.DeserializeAsync(json, BackupJson.Default.ListBackupChunk, cancellationToken))!;
    }

    private void Require(BackupChunk chunk)
    {
        if (!stored.ContainsKey(chunk.Id))
        {
            throw Damaged(chunk.Id, $"{folder.PathOf(chunk.Id)} is missing");
        }
    }

    /// <param name="Id">The chunk.</param>
    /// <param name="Length">Of its content.</param>
    /// <param name="WrittenBytes">Null if the target already had it, or another upload sends it.</param>
    private sealed record Upload(string Id, int Length, long? WrittenBytes);
}
