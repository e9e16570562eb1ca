using Trireme.Cluster.Backups;
using Trireme.Cluster.Snapshots;
using Trireme.TestKit;

namespace Trireme.Volumes.Tests.Backups;

public sealed class BackupRepositoryTests : IDisposable
{
    private const string Series = "00000000000000aa";
    private const string OtherSeries = "00000000000000bb";

    private readonly TempDirectory _directory = new();
    private readonly BackupRepository _repository;
    private DateTimeOffset _now = DateTimeOffset.UnixEpoch;

    public BackupRepositoryTests() => _repository = Open('1');

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _repository.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task An_insertion_uploads_only_the_chunks_around_it()
    {
        var original = Noise(1, 24 << 20);
        byte[] changed = [1, 2, 3, .. original];
        var first = await SaveAsync(original);
        var second = await SaveAsync(changed);

        Assert.True(first.Manifest!.UploadedBytes > original.Length);
        Assert.InRange(second.Manifest!.UploadedBytes, 1, original.Length / 2);
        Assert.True((await ReadAsync(second)).AsSpan().SequenceEqual(changed));
    }

    [Fact]
    public async Task Nothing_is_readable_or_deletable_with_another_key()
    {
        var content = Noise(1, 1000);
        var backup = await SaveAsync(content);
        using var other = Open('2');
        var listed = await other.ListAsync(null, Token);

        Assert.All(Files("*"), file =>
            Assert.Equal(-1, File.ReadAllBytes(file).AsSpan().IndexOf(content.AsSpan(100, 16)))
        );
        Assert.Contains(
            "--recovery-key",
            Assert.Throws<BackupException>(() => BackupChoice.Find(listed, "shop/data")).Message,
            StringComparison.Ordinal
        );
        Assert.Throws<BackupException>(() => BackupChoice.FindOwn(listed, backup.Name.ToString()));
    }

    [Theory]
    [InlineData("flipped", "damaged")]
    [InlineData("truncated", "truncated")]
    [InlineData("extended", "damaged")]
    [InlineData("empty", "truncated")]
    [InlineData("swapped", "damaged")]
    [InlineData("deleted", "missing")]
    public async Task Damage_is_named_and_a_full_backup_repairs_it(string damage, string message)
    {
        var backup = await SaveAsync(Noise(1, 5000));
        var files = Files("*.chunk").OrderBy(file => new FileInfo(file).Length).ToList();
        var bytes = await File.ReadAllBytesAsync(files[^1], Token);
        byte[] damaged = damage switch
        {
            "flipped" => [.. bytes[..200], (byte)~bytes[200], .. bytes[201..]],
            "truncated" => bytes[..^1],
            "extended" => [.. bytes, 0],
            "swapped" => await File.ReadAllBytesAsync(files[0], Token),
            _ => [],
        };
        await File.WriteAllBytesAsync(files[^1], damaged, Token);
        if (damage == "deleted")
        {
            File.Delete(files[^1]);
        }

        var error = await Assert.ThrowsAsync<BackupException>(() => _repository.VerifyAsync(backup, Token));
        Assert.StartsWith(files[^1], error.Message, StringComparison.Ordinal);
        Assert.Contains(message, error.Message, StringComparison.Ordinal);

        await SaveAsync(Noise(1, 5000));
        Assert.Equal(Noise(1, 5000), await ReadAsync(backup));
    }

    [Fact]
    public async Task Retention_keeps_what_later_backups_need_and_everything_of_others()
    {
        var etcd = _directory["0a0a0a0a-19700101T000000Z.snapshot"];
        await File.WriteAllTextAsync(etcd, "etcd", Token);
        var foreign = await SaveAsync([9], series: OtherSeries);
        await SaveAsync([7]);
        var last = await SaveAsync([3], await SaveAsync([2], await SaveAsync([1])));
        var expired = (await _repository.ListNamesAsync(Series, Token)).SkipLast(1);

        Assert.Null(await _repository.DeleteAsync(Series, expired, Token, last.Name));

        Assert.Equal([foreign.Name, last.Name], (await _repository.ListAsync(null, Token)).Select(b => b.Name));
        Assert.Equal([1, 2, 3], await ReadAsync(last));
        Assert.Equal([9], await ReadAsync(foreign));
        Assert.Equal(8, Files("*.chunk").Length); // The data and the index of four layers.
        using var snapshots = new DirectoryTarget(_directory.Path, TimeProvider.System);
        Assert.Equal(Path.GetFileName(etcd), Assert.Single(await snapshots.ListAsync(Token)).Name);
    }

    [Fact]
    public async Task An_unreadable_backup_keeps_its_data_and_is_not_passed_over()
    {
        var (first, second) = (await SaveAsync([1]), await SaveAsync([2]));
        await File.WriteAllTextAsync(_directory[$"volumes/{second.Name}.backup"], "", Token);

        var newest = BackupChoice.Find(await _repository.ListAsync(null, Token), "shop/data");
        Assert.Throws<BackupException>(newest.RequireManifest);
        Assert.NotNull(await _repository.DeleteAsync(Series, [first.Name], Token));
        Assert.Equal([2], await ReadAsync(second));
    }

    [Fact]
    public async Task A_claim_that_had_several_volumes_is_ambiguous()
    {
        var old = await SaveAsync([1]);
        await SaveAsync([0], series: OtherSeries);
        var all = await _repository.ListAsync(null, Token);

        var error = Assert.Throws<BackupException>(() => BackupChoice.Find(all, "shop/data"));
        Assert.Contains(old.Name.ToString(), error.Message, StringComparison.Ordinal);
        Assert.Equal(old.Name, BackupChoice.Find(all, old.Name.ToString()).Name);
    }

    [Fact]
    public async Task A_backup_that_cannot_be_opened_does_not_block_the_others()
    {
        var (broken, intact) = (await SaveAsync([1]), await SaveAsync([2]));
        MakeUnreadable(_directory[$"volumes/{broken.Name}.backup"]);

        var all = await _repository.ListAsync(null, Token);

        Assert.NotNull(all[0].Error);
        Assert.Equal([2], await ReadAsync(BackupChoice.Find(all, intact.Name.ToString())));
    }

    [Fact]
    public async Task A_full_backup_replaces_chunks_that_cannot_be_opened()
    {
        var backup = await SaveAsync([1]);
        Array.ForEach(Files("*.chunk"), MakeUnreadable);

        await SaveAsync([1]);

        Assert.Equal([1], await ReadAsync(backup));
    }

    [Fact]
    public async Task Retention_deletes_no_data_while_the_new_backup_is_not_listed()
    {
        var backup = await SaveAsync([1]);
        File.Delete(_directory[$"volumes/{backup.Name}.backup"]);

        Assert.NotNull(await _repository.DeleteAsync(Series, [], Token, backup.Name));

        Assert.Equal([1], await ReadAsync(backup));
    }

    [Fact]
    public async Task A_directory_that_cannot_be_read_is_not_taken_for_empty()
    {
        MakeUnreadable(_directory["volumes"]);

        await Assert.ThrowsAsync<IOException>(() => _repository.ListAsync(null, Token));
    }

    internal static RecoveryKey Key(char digit)
    {
        Assert.True(RecoveryKey.TryParse(new string(digit, 64), out var key));
        return key;
    }

    internal static byte[] Noise(int seed, int length)
    {
        var bytes = new byte[length];
        new Random(seed).NextBytes(bytes);
        return bytes;
    }

    // A link to itself fails for root too.
    private static void MakeUnreadable(string path)
    {
        File.Delete(path);
        File.CreateSymbolicLink(path, path);
    }

    private BackupRepository Open(char key) =>
        new(new DirectoryTarget(_directory.Path, TimeProvider.System, TimeSpan.FromMinutes(5)), Key(key));

    private string[] Files(string pattern) => Directory.GetFiles(_directory.Path, pattern, SearchOption.AllDirectories);

    private async Task<StoredBackup> SaveAsync(byte[] content, StoredBackup? parent = null, string series = Series)
    {
        _now = _now.AddHours(1);
        using var chunks = await _repository.OpenChunksAsync(series, Token);
        using var stream = new MemoryStream(content);
        var layer = await chunks.WriteAsync(stream, () => { }, Token);
        BackupManifest manifest = new(
            new("shop", "data", "pv", "rbd/pv", 1),
            "",
            "",
            _now,
            chunks.UploadedBytes,
            [.. parent?.Manifest?.Layers ?? [], layer]
        );
        await _repository.CommitAsync(new(series, _now), manifest, Token);
        return new(new(series, _now), manifest);
    }

    private async Task<byte[]> ReadAsync(StoredBackup backup)
    {
        using var chunks = await _repository.OpenChunksAsync(backup.Name.Series, Token);
        using var content = new MemoryStream();
        foreach (var layer in backup.Manifest!.Layers)
        {
            await foreach (var block in chunks.ReadAsync(layer, Token))
            {
                await content.WriteAsync(block, Token);
            }
        }

        return content.ToArray();
    }
}
