using Trireme.Api.Volumes;
using Trireme.Cluster.Backups;

namespace Trireme.Volumes.Tests.Backups;

/// <summary>What stays at the target, and what it costs to keep it.</summary>
public sealed class BackupHistoryTests : IAsyncDisposable
{
    private static readonly TimeSpan s_round = TimeSpan.FromHours(6);

    private readonly BackedUpSite _site = new();

    public ValueTask DisposeAsync() => _site.DisposeAsync();

    [Fact]
    public void A_year_is_covered_by_few_backups_however_many_are_taken()
    {
        var (rare, frequent) = (Survivors(s_round), Survivors(TimeSpan.FromMinutes(30)));

        Assert.InRange(rare.Count, 45, 60);
        Assert.InRange(frequent.Count, 100, 125);
        Assert.Subset(frequent, rare);
        Assert.Subset(BackupHistory.Kept(_site.Policy.Retention with { Keep = 29 }, rare, rare.Max()), rare);
        Assert.InRange(rare.Max() - rare.Min(), TimeSpan.FromDays(330), TimeSpan.FromDays(365));

        HashSet<DateTimeOffset> Survivors(TimeSpan interval)
        {
            var (kept, start) = (new HashSet<DateTimeOffset>(), new DateTimeOffset(2027, 1, 1, 0, 0, 0, TimeSpan.Zero));
            for (var now = start; now <= start.AddDays(400); now += interval)
            {
                kept = BackupHistory.Kept(_site.Policy.Retention, [.. kept, now], now);
            }

            return kept;
        }
    }

    [Theory]
    [InlineData(3, 0, new[] { 0, 1, 2, -9 })]
    [InlineData(28, 10, new[] { 0, 1, 2, 9, -9 })]
    [InlineData(28, 0, new[] { 0, 1, 2, 9, 900, -9 })]
    public void A_count_and_an_age_that_the_user_wrote_are_limits(int keep, int days, int[] kept)
    {
        var times = new[] { 0, 1, 2, 9, 900, -9 }.Select(age => _site.Now.AddDays(-age));

        Assert.Equal(
            kept.Select(age => _site.Now.AddDays(-age)).ToHashSet(),
            BackupHistory.Kept(new(s_round, keep, TimeSpan.FromDays(days)), times, _site.Now)
        );
    }

    [Fact]
    public async Task A_claims_short_interval_neither_deletes_the_data_of_a_listed_backup_nor_starts_a_round()
    {
        _site.Policy = _site.Policy with { Retention = _site.Policy.Retention with { Keep = 2 } };
        _site.AddVolume("data", [1]);
        _site.AddVolume("other", [1]);
        var name = await _site.CreateAsync();
        var other = _site.Annotation("other", BackupAnnotations.Last);
        for (byte value = 2; value < 10; value++)
        {
            await _site.SetIntervalAsync("data", value % 3 == 0 ? null : "1m");
            _site.Write("data", [value]);
            _site.Advance(TimeSpan.FromMinutes(2));
            await _site.TickAsync();
        }

        Assert.Equal(BackupState.Good, Assert.Single(await _site.ListAsync()).State);
        Assert.Equal(
            [
                [1],
            ],
            await _site.RestoreAsync(name, "data")
        );
        Assert.Equal(
            [
                [8],
            ],
            await _site.RestoreAsync(name, "data", isLatest: true)
        );
        Assert.Equal(3, CopiesOf("data"));
        Assert.Equal(other, _site.Annotation("other", BackupAnnotations.Last));
    }

    [Fact]
    public async Task A_claim_that_is_late_is_saved_alone()
    {
        _site.AddVolume("data", [1]);
        await _site.CreateAsync();
        await _site.SetIntervalAsync("data", "0");
        _site.Advance(s_round * 2);
        await _site.TickAsync();

        await _site.SetIntervalAsync("data", null);
        await _site.TickAsync();

        Assert.Equal((2, 2), (CopiesOf("data"), (await _site.ListAsync()).Count));
    }

    [Fact]
    public async Task A_deleted_volume_stays_while_a_backup_may_and_then_leaves_nothing()
    {
        _site.Policy = _site.Policy with
        {
            Retention = _site.Policy.Retention with { KeepFor = TimeSpan.FromDays(30) },
        };
        _site.AddVolume("gone", [1]);
        var name = await _site.CreateAsync();
        await _site.DeleteVolumeAsync("gone");

        _site.Advance(TimeSpan.FromDays(29));
        await _site.TickAsync();
        Assert.Equal(
            [
                [1],
            ],
            await _site.RestoreAsync(name, "gone")
        );

        _site.Advance(TimeSpan.FromDays(2));
        await _site.TickAsync();
        Assert.DoesNotContain(_site.Bucket.Files.Keys, path => path.StartsWith("volumes/", StringComparison.Ordinal));
    }

    [Fact]
    public async Task What_an_earlier_release_left_of_a_deleted_volume_goes_only_when_asked()
    {
        _site.AddVolume("gone", [1]);
        using var repository = _site.Open();
        var claims = new ClaimBackups(_site.Api, _site.Context);
        await claims.CreateAsync(
            repository,
            [(await claims.ListAsync(_site.Token))[0].Source],
            _ => false,
            null,
            _site.Token
        );
        await _site.DeleteVolumeAsync("gone");
        _site.Advance(TimeSpan.FromDays(400));

        await _site.CreateAsync();
        Assert.Equal(1, CopiesOf("gone"));

        await new BackupPruner(_site.Api, _site.Context, repository, _site.Policy)
        {
            DropsDeletedVolumes = true,
        }.TryPruneAllAsync(_site.Token);
        Assert.Equal(0, CopiesOf("gone"));
    }

    [Fact]
    public async Task The_requests_for_a_volume_do_not_grow_with_old_manifests()
    {
        _site.AddVolume("data", [1]);
        await _site.CreateAsync();
        await _site.SetIntervalAsync("data", "1m");
        await _site.TickAsync();
        var few = await CountAsync();
        for (var number = 0; number < 60_000; number++)
        {
            _site.Bucket.Files[
                $"volumes/{new BackupName($"{number / 8:x16}", _site.Now.AddHours(-(number % 8)))}.backup"
            ] = [];
        }

        Assert.Equal(few, await CountAsync());

        async Task<long> CountAsync()
        {
            var before = _site.Bucket.Requests;
            _site.Advance(TimeSpan.FromMinutes(2));
            await _site.TickAsync();
            Assert.NotEqual(before, _site.Bucket.Requests);
            return _site.Bucket.Requests - before;
        }
    }

    [Fact]
    public async Task A_month_downloads_less_than_is_stored_and_six_weeks_read_every_chunk()
    {
        _site.Policy = _site.Policy with
        {
            Retention = _site.Policy.Retention with { Interval = TimeSpan.FromDays(1) },
        };
        _site.AddVolume(
            "data",
            [.. Enumerable.Range(0, 30).Select(seed => BackupRepositoryTests.Noise(seed, 200_000))]
        );
        var (read, totals) = (new System.Collections.Concurrent.ConcurrentBag<string>(), new List<long> { 0 });
        _site.Bucket.OnRequest = (verb, path) => read.Add($"{verb} {path}");
        for (var day = 0; day < 50; day++)
        {
            await _site.TickAsync();
            totals.Add(_site.Bucket.Downloaded);
            _site.Advance(TimeSpan.FromDays(1));
        }

        var stored = _site.Bucket.Files.Values.Sum(file => (long)file.Length);
        Assert.All(totals.Zip(totals.Skip(30)), month =>
            Assert.InRange(month.Second - month.First, stored / 3, stored)
        );
        Assert.Equal(totals[^1] - totals[^31], (await _site.RecordAsync()).DownloadedBytes(_site.Now));
        Assert.DoesNotContain(_site.Bucket.Files.Keys, path =>
            path.EndsWith(".chunk", StringComparison.Ordinal) && !read.Contains($"get {path}")
        );
    }

    private int CopiesOf(string volume) =>
        _site.Bucket.Files.Keys.Count(path =>
            path.StartsWith($"volumes/{BackupName.SeriesOf($"rbd/{volume}")}-", StringComparison.Ordinal)
        );
}
