using Microsoft.Extensions.Time.Testing;

namespace Trireme.Primitives.Tests;

public sealed class FillTrendTests
{
    private const long Size = 10_000;

    private static readonly Dictionary<string, Func<int, long>> s_usageByHour = new()
    {
        ["a leak"] = hour => 4000 + (40 * hour),
        ["a nightly import"] = hour => 4000 + (700 * (hour / 24)),
        ["growth under a daily cycle"] = hour => 4000 + (25 * hour) + (30 * (hour % 24)),
        ["one large restore"] = hour => hour < 100 ? 1000 : 9000,
        ["files that are deleted every night"] = hour => 5000 + (200 * (hour % 24)),
        ["a cache that levels off"] = hour => Math.Min(100 * hour, 4500),
        ["slow growth"] = hour => 8000 + hour,
        ["a full but steady disk"] = _ => 9900,
    };

    [Theory]
    [InlineData("a leak")]
    [InlineData("a nightly import")]
    [InlineData("growth under a daily cycle")]
    public void Steady_growth_is_reported_days_before_the_end_and_without_flapping(string usage)
    {
        var hoursUntilFull = Enumerable.Range(0, 1000).First(hour => s_usageByHour[usage](hour) >= Size);

        var warnings = Observe(usage, hoursUntilFull).SkipWhile(warns => !warns).ToList();

        Assert.InRange(warnings.Count, 3 * 24, 7 * 24);
        Assert.DoesNotContain(false, warnings);
    }

    [Theory]
    [InlineData("one large restore")]
    [InlineData("files that are deleted every night")]
    [InlineData("a cache that levels off")]
    [InlineData("slow growth")]
    [InlineData("a full but steady disk")]
    public void Other_usage_is_not_reported(string usage) => Assert.DoesNotContain(true, Observe(usage, 30 * 24));

    [Fact]
    public void The_warning_ends_as_soon_as_there_is_room()
    {
        var time = new FakeTimeProvider();
        var trend = new FillTrend(time);
        for (var hour = 0; hour < 48; hour++)
        {
            time.Advance(FillTrend.Interval);
            trend.Observe(6000 + (40 * hour), 2000);
        }

        Assert.True(trend.Observe(8000, 2000));
        Assert.False(trend.Observe(8000, 7000));
    }

    private static List<bool> Observe(string usage, int hours)
    {
        var time = new FakeTimeProvider();
        var trend = new FillTrend(time);
        return
        [
            .. Enumerable
                .Range(0, 3 * hours)
                .Select(step =>
                {
                    // As in a real loop, observations drift against the hour.
                    time.Advance(TimeSpan.FromSeconds(1199));
                    var used = s_usageByHour[usage](step / 3);
                    return trend.Observe(used, Size - used);
                })
                .Where((_, step) => step % 3 == 0),
        ];
    }
}
