using System.Text;
using Microsoft.Extensions.Time.Testing;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Images.Mirror;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Images.Mirror;

public sealed class CopyStoreTests : IDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly FakeTimeProvider _time = new(Pods.Noon);
    private long _space = 10;
    private long _reclaimable;

    private FileInfo[] Blobs => Directory.CreateDirectory(_directory["blobs"]).GetFiles();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Room_is_made_before_a_copy_is_refused_or_deleted()
    {
        (_space, _reclaimable) = (0, 4);
        var store = Open();
        await AddAsync(store, "aaaa");

        (_space, _reclaimable) = (0, 4);
        await store.TrimAsync(TestContext.Current.CancellationToken);

        Assert.Equal(["aaaa"], Contents());
    }

    [Fact]
    public async Task Copies_take_only_spare_space_and_the_oldest_goes_first()
    {
        var store = Open();
        await AddAsync(store, "aaaa");
        _time.Advance(TimeSpan.FromHours(1));
        await AddAsync(store, "bbbb");
        await Assert.ThrowsAsync<IOException>(() => AddAsync(store, "cccc"));

        // Copies that are no longer renewed make room for those in use.
        _time.Advance(TimeSpan.FromHours(3));
        await AddAsync(store, "cccc");
        Assert.Equal(["bbbb", "cccc"], Contents());

        _space = 5;
        store.Trim();
        Assert.Equal(["cccc"], Contents());
        _time.Advance(TimeSpan.FromHours(25));
        store.Trim();
        Assert.Empty(Blobs);
    }

    [Theory]
    [InlineData("aaab")]
    [InlineData("aa")]
    public async Task A_damaged_download_leaves_nothing(string sent)
    {
        var store = Open();
        await Assert.ThrowsAnyAsync<IOException>(() => AddAsync(store, "aaaa", sent));
        Assert.Empty(store.Find(_ => true));
        Assert.Empty(Blobs);
    }

    [Fact]
    public async Task A_blob_that_containerd_has_is_not_downloaded_and_outlives_its_garbage_collection()
    {
        File.WriteAllText(_directory[ImageRecord.Hash("aaaa")], "aaaa");
        await AddAsync(Open(), "aaaa", sent: "");
        File.Delete(_directory[ImageRecord.Hash("aaaa")]);
        Assert.Single(Open().Find(_ => true));
    }

    [Fact]
    public async Task A_copy_that_an_earlier_version_stored_under_another_key_is_kept()
    {
        await AddAsync(Open(), "aaaa");
        var file = Assert.Single(Directory.GetFiles(_directory["held"]));
        File.Move(file, Path.Combine(_directory["held"], ImageRecord.Hash("earlier key")));

        Assert.Single(Open().Find(_ => true));
        Assert.Equal([file], Directory.GetFiles(_directory["held"]));
    }

    [Theory]
    [InlineData("")]
    [InlineData("null")]
    [InlineData("{}")]
    [InlineData("""{"record":null,"blobs":[null]}""")]
    public async Task A_damaged_record_is_dropped_with_its_blobs(string text)
    {
        await AddAsync(Open(), "aaaa");
        File.WriteAllText(Directory.GetFiles(_directory["held"]).Single(), text);
        Assert.Empty(Open().Find(_ => true));
        Assert.Empty(Blobs);
    }

    private IEnumerable<string> Contents() =>
        Blobs.Select(f => File.ReadAllText(f.FullName)).Order(StringComparer.Ordinal);

    private CopyStore Open() =>
        new(
            new CheckpointStore(_directory.Path),
            new BlobStore(_directory.Path, _directory["blobs"]),
            () => _space - Blobs.Sum(f => f.Length),
            _time
        )
        {
            MakeRoomAsync = (_, _) => Task.FromResult(_space += Interlocked.Exchange(ref _reclaimable, 0)),
        };

    private Task AddAsync(CopyStore store, string content, string? sent = null)
    {
        var record = MirrorPolicyTests.RecordOf(content, content) with { Renewed = _time.GetUtcNow() };
        var copy = new ImageCopy(new SignedRecord(record.ToJson(), [], []), [new Blob(record.Digest, content.Length)]);
        return store.AddAsync(
            record,
            copy,
            (_, _) => Task.FromResult<Stream>(new MemoryStream(Encoding.UTF8.GetBytes(sent ?? content))),
            default
        );
    }
}
