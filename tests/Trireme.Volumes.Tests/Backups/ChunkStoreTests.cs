using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Snapshots;
using Trireme.TestKit;

namespace Trireme.Volumes.Tests.Backups;

public sealed class ChunkStoreTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _directory.Dispose();

    // Otherwise the first full backup after an upgrade would upload every image again.
    [Fact]
    public async Task An_image_is_cut_where_release_0_4_0_cut_it()
    {
        var (key, content) = (new byte[32], BackupRepositoryTests.Noise(1, 24 << 20));
        var table = MemoryMarshal
            .Cast<byte, ulong>(HKDF.Expand(HashAlgorithmName.SHA256, key, 2048).AsSpan())
            .ToArray();
        var (released, length, hash) = (new List<int>(), 0, 0UL);
        foreach (var value in content)
        {
            hash = ++length > 2 << 20 ? (hash << 1) + table[value] : 0;
            if ((length > 2 << 20 && hash >> 43 == 0) || length == 16 << 20)
            {
                released.Add(length);
                length = 0;
            }
        }

        var chunks = new Chunker(key, new()).SplitAsync(new MemoryStream(content), ChunkShape.Image, [], Token);

        Assert.Equal([.. released, length], await chunks.Select(chunk => chunk.Length).ToListAsync(Token));
    }

    [Fact]
    public async Task Volumes_share_one_budget_and_those_that_hang_stop_no_other()
    {
        const int Budget = 32 << 20;
        const int OneTransferAndTheNextChunk = 3 * (5 << 20);
        var (buffers, released) = (new ChunkBuffers(Budget), new TaskCompletionSource());
        var stores = Enumerable.Range(0, 5).Select(i => Open($"{i}", buffers, _ => released.Task)).ToList();

        // Each runs until it has to wait for an upload.
        var hanging = stores.ConvertAll(store => WriteAsync(store, 12 << 20));
        Assert.InRange(buffers.LentBytes, Budget, Budget + (stores.Count * OneTransferAndTheNextChunk));
        using var healthy = Open("healthy", buffers, _ => Task.CompletedTask);
        var written = await WriteAsync(healthy, 4 << 20);
        Assert.Equal(written.Count, await healthy.ReadChunksAsync(written, Token).CountAsync(Token));

        released.SetException(new IOException("refused"));
        foreach (var write in hanging)
        {
            await Assert.ThrowsAsync<IOException>(() => write);
        }

        Assert.Equal(0, buffers.LentBytes);
        stores.ForEach(store => store.Dispose());
    }

    [Fact]
    public async Task A_chunk_whose_upload_failed_is_sent_again()
    {
        var isRefusing = true;
        using var store = Open("one", new(), _ => isRefusing ? throw new IOException("refused") : Task.CompletedTask);
        await Assert.ThrowsAsync<IOException>(() => WriteAsync(store, 1000));

        isRefusing = false;

        Assert.Equal(1, await store.ReadChunksAsync(await WriteAsync(store, 1000), Token).CountAsync(Token));
    }

    [Fact]
    public async Task Equal_chunks_of_one_stream_are_sent_once()
    {
        var uploads = 0;
        using var store = Open("one", new(), _ => Task.FromResult(Interlocked.Increment(ref uploads)));

        var chunks = await store.WriteListAsync(new MemoryStream(new byte[16 << 20]), Token);

        Assert.Equal((4, 1), (chunks.Count, uploads));
    }

    private static Task<List<BackupChunk>> WriteAsync(ChunkStore store, int length) =>
        store.WriteListAsync(new MemoryStream(BackupRepositoryTests.Noise(1, length)), Token);

    private ChunkStore Open(string series, ChunkBuffers buffers, Func<CancellationToken, Task> beforeUpload)
    {
        var key = BackupRepositoryTests.Key('1');
        var folder = new SealedFolder(new DirectoryTarget(_directory.Path, TimeProvider.System), series, ".chunk", key);
        return new(folder, series, key, [], buffers) { BeforeUpload = beforeUpload };
    }
}
