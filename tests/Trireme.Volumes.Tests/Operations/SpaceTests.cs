using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Volumes;
using Trireme.Cluster.Health;
using Trireme.Cluster.Members;

namespace Trireme.Volumes.Tests.Operations;

public sealed class SpaceTests
{
    // Each disk is SIZE/USED. Each placement group lists its OSDs, as FROM>TO if it is moving.
    [Theory]
    [InlineData("8000/0 8000/0 2000/0", "012 012", 1800)] // Ceph estimates 5,400
    [InlineData("1000/0 1000/0 1000/0 1000/0", "012 013 023 123", 1200)]
    [InlineData("1000/0 1000/0 1000/0 1000/0", "0123 0123", 900)] // two sides
    [InlineData("2000/0 2000/0 1000/0 1000/800", "012 013", 200)]
    [InlineData("1000/0 1000/0 1000/0 1000/890", "012", 900)] // one that is being removed gets no writes
    [InlineData("2000/600 2000/600 1000/300 1000/300", "012 013>012", 300)]
    [InlineData("2000/600 2000/600 500/300 1000/300", "012 013>012", 0)]
    [InlineData("1000/600 1000/600 1000/590", "01>012 01>012", 300)] // one that returns has most of its data
    [InlineData("1000/0 1000/0 1000/950", "012", 0)]
    [InlineData("1000/0", "", 0)]
    public void The_first_disk_to_fill_sets_the_space(string disks, string groups, long expected)
    {
        var sizes = disks.Split(' ').Select(disk => Array.ConvertAll(disk.Split('/'), long.Parse));
        var placements =
            from text in groups.Split(' ', StringSplitOptions.RemoveEmptyEntries)
            let osds = Array.ConvertAll(text.Split('>'), ids => ids.Select(id => id - '0').ToArray())
            select new PlacementGroup(["active"], osds[0]) { Up = osds[^1] };

        var space = WritableSpace.Of(
            sizes.Select((size, osd) => new StorageDisk(osd, $"n{osd}", Up: true, In: true, size[0], size[1])),
            [.. placements],
            storedBytes: 600,
            limitPercent: 90
        );

        Assert.Equal(expected, space);
    }

    [Fact]
    public void The_warning_stays_while_the_smallest_disk_is_down()
    {
        var time = new FakeTimeProvider();
        var forecast = new SpaceForecast(time);
        var report = new StorageReport(time.GetUtcNow());
        for (var used = 1000; used <= 1480; used += 10)
        {
            Observe(used, available: 1800 - used, "a b small");
            time.Advance(TimeSpan.FromHours(1));
        }

        Assert.True(Observe(1490, available: 310, "a b small"));
        Assert.True(Observe(1500, available: 5700, "a b"));
        Assert.True(Observe(1500, available: 300, "a b small"));

        // Another server takes over the reports.
        forecast = new SpaceForecast(time);
        Assert.True(Observe(1500, available: 5700, "a b"));
        Assert.False(Observe(1500, available: 5700, "a b large"));

        bool Observe(long used, long available, string nodes)
        {
            var current = new StorageReport(time.GetUtcNow())
            {
                Usage = new(used, available, Percent: 20, LimitPercent: 90),
                CopySets = [new(nodes.Split(' '), Wanted: 3, Needed: 2, Active: true)],
            };
            report = forecast.AddTo(current, report);
            return report.Usage!.FillsSoon;
        }
    }

    // Disks of 1,000 bytes.
    [Theory]
    [InlineData(300, 600, 30, 299, true)]
    [InlineData(300, 600, 30, 300, false)]
    [InlineData(0, 700, 20, 399, true)] // Ceph's own data takes space too
    [InlineData(0, 700, 20, 400, false)]
    [InlineData(500, 400, 25, 99, true)] // half of the data has yet to move to the fullest disk
    [InlineData(500, 400, 25, 100, false)]
    [InlineData(0, 0, 0, 1, false)]
    public void A_drill_fits_if_no_disk_reaches_the_percentage(
        long used,
        long available,
        int fullest,
        long bytes,
        bool expected
    )
    {
        var usage = new StorageUsage(used, available, fullest, LimitPercent: 90);

        Assert.Equal(expected, usage.StaysBelow(percent: 60, bytes));
    }
}
