using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Snapshots;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Snapshots;

/// <summary>Each case lists the stored snapshots, oldest first: G is good, and U has not passed its test.</summary>
public sealed class LocalSnapshotsTests : IDisposable
{
    private const string Site = "sha256:0123456789abcdef";
    private static readonly DateTimeOffset s_start = new(2027, 1, 31, 12, 0, 0, TimeSpan.Zero);
    private static readonly DataDisk s_nearlyFull = new(1 << 20, 0, 100 << 10);

    private readonly TempDirectory _directory = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("GG", 1, 0, new[] { 0 })]
    [InlineData("GU", 1, 0, new int[0])]
    [InlineData("GGUUU", 2, 0, new[] { 0, 2 })]
    [InlineData("GGUU", 28, 1, new[] { 0, 2 })]
    [InlineData("GUUG", 1, 0, new[] { 0, 1, 2 })]
    [InlineData("UUU", 2, 0, new[] { 0 })]
    public async Task The_newest_good_snapshot_never_expires(string stored, int keep, int keepForHours, int[] expired)
    {
        using var local = await StoreAsync(stored, keep, keepForHours);

        Assert.Equal(expired.Select(NameOf), (await local.FindExpiredAsync(null, Token)).Order());
    }

    [Fact]
    public async Task A_snapshot_taken_after_the_clock_was_set_back_does_not_expire_at_once()
    {
        using var local = await StoreAsync("UGG", keep: 2);

        Assert.Empty(await local.FindExpiredAsync(NameOf(0), Token));
    }

    [Theory]
    [InlineData("GGGG", 0)]
    [InlineData("GGGU", null)]
    [InlineData("GGUG", 2)]
    [InlineData("GUUU", 1)]
    [InlineData("GUG", null)]
    public async Task On_a_nearly_full_disk_only_a_good_snapshot_replaces_a_good_one(string stored, int? replaced)
    {
        using var local = await StoreAsync(stored, keep: 28);

        var found = await local.FindReplacedAsync(NameOf(stored.Length - 1), s_nearlyFull, Token);

        Assert.Equal(replaced is { } index ? NameOf(index) : null, found);
    }

    [Fact]
    public async Task A_mark_goes_with_its_snapshot_or_when_the_test_passes()
    {
        using var local = await StoreAsync("UU", keep: 1);

        await local.DeleteAsync(NameOf(0), Token);
        await local.MarkGoodAsync(NameOf(1), Token);

        Assert.Equal([_directory[NameOf(1)]], Directory.GetFileSystemEntries(_directory.Path));
    }

    [Fact]
    public async Task A_snapshot_that_was_pruned_during_its_test_does_not_pass()
    {
        using var local = await StoreAsync("GU", keep: 1);
        await local.DeleteAsync(NameOf(1), Token);

        await Assert.ThrowsAsync<SnapshotException>(() => local.MarkGoodAsync(NameOf(1), Token));
    }

    public void Dispose() => _directory.Dispose();

    private static string NameOf(int index) => SnapshotName.Of(Site, s_start.AddHours(index));

    private async Task<LocalSnapshots> StoreAsync(string stored, int keep, int keepForHours = 0)
    {
        var local = new LocalSnapshots(
            new DirectoryTarget(_directory.Path, TimeProvider.System),
            Site,
            new(TimeSpan.FromHours(1), keep, TimeSpan.FromHours(keepForHours)),
            new FakeTimeProvider(s_start.AddDays(1))
        );
        foreach (var (index, state) in stored.Index())
        {
            await File.WriteAllBytesAsync(_directory[NameOf(index)], new byte[4096], Token);
            await (state == 'U' ? local.MarkUnverifiedAsync(NameOf(index), Token) : Task.CompletedTask);
        }

        return local;
    }
}
