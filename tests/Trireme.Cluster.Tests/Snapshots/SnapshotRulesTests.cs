using Microsoft.Extensions.Time.Testing;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Reporting;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.Supervision.Backups;
using Trireme.Storage;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Snapshots;

/// <summary>When snapshots are taken, which are kept, and where a restored store goes on.</summary>
public class SnapshotRulesTests
{
    private const string Cluster = "sha256:0123456789abcdef";
    private static readonly DateTimeOffset s_now = new(2027, 1, 31, 12, 0, 0, TimeSpan.Zero);

    [Fact]
    public void Too_many_and_too_old_ones_go_and_the_newest_stays()
    {
        List<string> names = [.. new[] { 1, 2, 3, 50, 60 }.Select(hours => SnapshotName.Of(Cluster, s_now.AddHours(-hours)))];

        Assert.Equal([names[3], names[4]], Retention(keep: 10, keepFor: 48).Expired(names, s_now));
        Assert.Equal([names[2], names[3], names[4]], Retention(keep: 2, keepFor: 0).Expired(names, s_now));
        Assert.Empty(Retention(keep: 1, keepFor: 1).Expired([names[4]], s_now));
        Assert.Empty(Retention(keep: 1, keepFor: 1).Expired(["notes.txt", "0123-x.snapshot"], s_now));
    }

    [Theory]
    [InlineData(4, 100, 13, true)]
    [InlineData(3, 100, 13, false)]
    [InlineData(6, 100, 15, false)]
    [InlineData(6, 10, 13, false)]
    public void On_a_nearly_full_disk_a_new_one_replaces_the_oldest(int count, long mebibytesEach, long freeGibibytes, bool isReplaced)
    {
        List<string> names = [.. Enumerable.Range(0, count).Select(hours => SnapshotName.Of(Cluster, s_now.AddHours(-hours)))];
        var disk = new DataDisk(100L << 30, freeGibibytes << 30, 10L << 30);

        List<(string, long)> stored = [.. names.Select(name => (name, mebibytesEach << 20))];

        Assert.Equal(isReplaced ? names[^1] : null, SnapshotRetention.FindReplaced(stored, names[0], disk));
        Assert.Equal(isReplaced ? names[^2] : null, SnapshotRetention.FindReplaced(stored, names[^1], disk));
    }

    [Fact]
    public void One_is_due_when_there_is_none_or_the_last_is_old_or_from_the_future()
    {
        var retention = Retention(keep: 1, keepFor: 1);

        Assert.True(retention.IsDue(null, s_now));
        Assert.True(retention.IsDue(s_now.AddHours(-6), s_now));
        Assert.False(retention.IsDue(s_now.AddHours(-5), s_now));
        Assert.True(retention.IsDue(s_now.AddHours(1), s_now));
        Assert.False((retention with { Interval = TimeSpan.Zero }).IsDue(null, s_now));
    }

    [Fact]
    public void An_upgrade_does_not_take_the_proof_of_an_earlier_snapshot()
    {
        var last = new SnapshotRecord { Name = "", Taken = s_now.AddMinutes(-2), Machine = "", Place = "", DatabaseBytes = 1 };

        Assert.True(UpgradeChecks.IsSaved(last with { Proved = s_now.AddMinutes(-1) }, s_now));
        Assert.False(UpgradeChecks.IsSaved(last with { Proved = s_now.AddMinutes(-3) }, s_now));
    }

    [Fact]
    public async Task The_files_of_long_work_do_not_look_abandoned()
    {
        using var machine = new TempDirectory();
        var time = new FakeTimeProvider(s_now);
        using var work = await SnapshotWork.BeginAsync(new(machine.Path), time, TestContext.Current.CancellationToken);
        File.Create(work["saved"]).Dispose();

        time.Advance(TimeSpan.FromHours(1));

        Assert.InRange(File.GetLastWriteTimeUtc(work["saved"]), s_now.UtcDateTime.AddMinutes(55), s_now.UtcDateTime.AddHours(1));
    }

    [Fact]
    public void Small_ones_are_proved_each_time_and_large_ones_once_a_day()
    {
        var last = new SnapshotRecord { Name = "", Taken = s_now, Machine = "", Place = "", DatabaseBytes = SnapshotKeeper.CheapProof + 1, Proved = s_now.AddHours(-20) };

        Assert.False(SnapshotKeeper.IsProofDue(last, s_now));
        Assert.True(SnapshotKeeper.IsProofDue(last, s_now.AddHours(4)));
        Assert.True(SnapshotKeeper.IsProofDue(last with { DatabaseBytes = 1000 }, s_now));
        Assert.True(SnapshotKeeper.IsProofDue(null, s_now));
    }

    [Fact]
    public void A_name_tells_its_cluster_and_its_time()
    {
        var name = SnapshotName.Of(Cluster, s_now);

        Assert.Equal(("01234567-20270131T120000Z.snapshot", s_now), (name, SnapshotName.TimeOf(name)));
        Assert.True(SnapshotName.IsOf(name, Cluster));
        Assert.False(SnapshotName.IsOf(name, "sha256:fedcba9876543210"));
    }

    [Fact]
    public void Revisions_never_go_back_not_even_by_restoring_the_same_snapshot_again_or_with_a_wrong_clock()
    {
        var snapshot = new Revision(1000);
        var first = RestoredRevision.Next(snapshot, new Revision(5000), s_now);
        var second = RestoredRevision.Next(snapshot, Revision.None, s_now.AddSeconds(10));
        var wrong = RestoredRevision.Next(snapshot, second, DateTimeOffset.UnixEpoch);

        Assert.True(first.Value >= 5000 + StoreSuccession.Margin);
        Assert.True(second > first);
        Assert.True(wrong.Value >= second.Value + StoreSuccession.Margin);
    }

    [Fact]
    public async Task A_snapshot_appears_in_a_directory_only_when_it_is_whole()
    {
        using var directory = new TempDirectory();
        using var target = new DirectoryTarget(directory.Path, TimeProvider.System);
        var name = SnapshotName.Of(Cluster, s_now);
        var stop = TestContext.Current.CancellationToken;

        await Assert.ThrowsAsync<IOException>(() => target.WriteAsync(
            name,
            async (stream, token) =>
            {
                await stream.WriteAsync(new byte[100], token);
                throw new IOException("No space left on device");
            },
            stop));
        Assert.Empty(Directory.EnumerateFiles(directory.Path));

        await File.WriteAllTextAsync(directory["0-20200101T000000Z.snapshot.part"], "of one that was killed", stop);
        await target.WriteAsync(name, (stream, token) => stream.WriteAsync(new byte[100], token).AsTask(), stop);
        Assert.Equal(new StoredSnapshot(name, 100), Assert.Single(await target.ListAsync(stop)));
        Assert.Single(Directory.EnumerateFiles(directory.Path));
    }

    private static SnapshotRetention Retention(int keep, int keepFor) => new(TimeSpan.FromHours(6), keep, TimeSpan.FromHours(keepFor));
}
