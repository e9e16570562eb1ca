using System.Formats.Tar;
using Trireme.Cluster.Backups;
using Trireme.Cluster.Snapshots;
using Trireme.Component.Files;
using Trireme.TestKit;

namespace Trireme.Volumes.Tests.Backups;

/// <summary>The server bounds and checks what a node sends.</summary>
public sealed class NodeAnswerTests : IDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly BackupRepository _repository;

    public NodeAnswerTests() =>
        _repository = new(new DirectoryTarget(_directory.Path, TimeProvider.System), BackupRepositoryTests.Key('1'));

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _repository.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task An_answer_is_not_read_without_end()
    {
        using var http = new HttpClient(new Answering(new byte[BoundedAnswer.MaxBytes + 1]));
        var node = new NodeEndpoint(
            new() { Metadata = new() { Name = "a" } },
            new("http://127.0.0.1/"),
            http,
            new("a", Eventually.Limit, TimeProvider.System)
        );

        await AssertFailsAsync("more than 64 KiB", node.AskAsync("thaw", Token));
    }

    [Fact]
    public async Task An_export_has_a_limited_number_of_entries()
    {
        var frames = new byte[(TarCheck.MaxEntries + 2L) * TreeFrame.Size];
        for (var i = 0; i <= TarCheck.MaxEntries; i++)
        {
            frames[i * TreeFrame.Size] = (byte)FrameKind.Entry;
        }

        await using var reader = new FrameReader(new MemoryStream(frames), (_, _) => { });

        await AssertFailsAsync("more than 10 million files", reader.ReadAsync(new byte[1], Token).AsTask());
    }

    [Fact]
    public Task An_export_has_a_limited_length() =>
        AssertFailsAsync("more than 16 TiB", BackUpAsync(new TreeFrame(FrameKind.Entry, 1, long.MaxValue).ToBytes()));

    [Theory]
    [InlineData("../file", "contains '..'")]
    [InlineData("/file", "not a relative path")]
    public Task An_entry_outside_the_volume_fails_the_backup(string path, string reason) =>
        AssertFailsAsync(reason, BackUpAsync(Framed(Entry(path))));

    // A restore puts the frames in another order.
    [Fact]
    public Task A_frame_must_hold_whole_entries() =>
        AssertFailsAsync("is invalid", BackUpAsync([.. Framed(Entry("f")[..1024]), .. Framed(Entry("f")[1024..])]));

    // Release 0.4.0 stored whatever a node sent.
    [Fact]
    public async Task A_stored_entry_outside_the_volume_fails_the_restore()
    {
        using var chunks = await _repository.OpenChunksAsync("00000000000000aa", Token);
        var layer = await chunks.WriteAsync(new MemoryStream(Entry("../file")), () => { }, Token);
        var manifest = new BackupManifest(new("shop", "data", "pv", "local/pv", 1), "", "", default, 0, [layer]);

        await AssertFailsAsync(
            "contains '..'",
            FileCatalog.ReadArchiveAsync(chunks, manifest, Token).CountAsync(Token).AsTask()
        );
    }

    private static async Task AssertFailsAsync(string reason, Task task) =>
        Assert.Contains(
            reason,
            (await Assert.ThrowsAsync<BackupException>(() => task)).Message,
            StringComparison.Ordinal
        );

    private static byte[] Framed(byte[] bytes) =>
        [.. new TreeFrame(FrameKind.Entry, 1, bytes.Length).ToBytes(), .. bytes];

    private static byte[] Entry(string path)
    {
        using var archive = new MemoryStream();
        using var writer = new TarWriter(archive, leaveOpen: true);
        writer.WriteEntry(new PaxTarEntry(TarEntryType.RegularFile, path));
        return archive.ToArray();
    }

    private async Task BackUpAsync(byte[] frames)
    {
        using var chunks = await _repository.OpenChunksAsync("00000000000000aa", Token);
        using var export = new MemoryStream([.. frames, .. new TreeFrame(FrameKind.End, 0, 0).ToBytes()]);
        await new FileCatalog(chunks).UpdateAsync(export, Token);
    }

    private sealed class Answering(byte[] answer) : HttpMessageHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        ) => Task.FromResult(new HttpResponseMessage { Content = new ByteArrayContent(answer) });
    }
}
