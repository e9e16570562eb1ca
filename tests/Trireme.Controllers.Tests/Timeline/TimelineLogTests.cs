using Trireme.Api.Models.Core.V1;
using Trireme.Api.Timeline;
using Trireme.Controllers.Timeline;

namespace Trireme.Controllers.Tests.Timeline;

public sealed class TimelineLogTests
{
    private static readonly DateTimeOffset s_start = DateTimeOffset.UnixEpoch;
    private static readonly TimelineEntry s_outage = new(
        s_start,
        TimelineEntry.Outage,
        new("Deployment", "shop", "db"),
        "Unavailable",
        "crashed",
        "7"
    )
    {
        Ongoing = true,
    };

    [Theory]
    [InlineData(1)]
    [InlineData(3000)]
    public void Noisy_workloads_lose_their_own_entries(int workloads)
    {
        var quiet = Enumerable
            .Range(0, 20)
            .Select(i => (s_outage with { Time = s_start.AddMinutes(i) }).EndedAt(s_start))
            .ToList();
        var noise = Enumerable
            .Range(0, 3000)
            .Select(i => new TimelineEntry(
                s_start.AddMinutes(60 + i),
                TimelineEntry.Change,
                new("Deployment", "shop", $"n{i % workloads}"),
                "Scaled",
                new('é', 100)
            ))
            .ToList();
        var log = new TimelineLog([.. quiet, .. noise]);

        log.Trim(s_start.AddDays(6));

        Assert.Empty(quiet.Append(noise[^1]).Except(log.Entries));
        Assert.InRange(log.Entries.Sum(TimelineRecord.SizeOf), TimelineRecord.MaxBytes / 2, TimelineRecord.MaxBytes);
        Assert.NotNull(log.TrimmedUntil);
    }

    [Fact]
    public void Only_what_is_over_expires()
    {
        var log = new TimelineLog([s_outage.EndedAt(s_start), s_outage]);

        log.Trim(s_start.AddDays(8));

        Assert.Equal([s_outage], log.Entries);
    }

    [Theory]
    [InlineData(-60, 0)]
    [InlineData(60, 70)]
    public void A_standby_with_another_clock_ends_the_same_outage(int skew, int seconds)
    {
        var log = new TimelineLog([s_outage]);
        var seen = (s_outage with { Time = s_start.AddSeconds(skew), Message = "" }).EndedAt(
            s_start.AddSeconds(skew + 10)
        );

        log.Add(seen);
        log.Add(seen);

        Assert.Equal([s_outage.EndedAt(s_start.AddSeconds(seconds))], log.Entries);
    }

    [Fact]
    public void An_end_that_nobody_saw_is_approximate()
    {
        var log = new TimelineLog([s_outage]);

        log.SetOngoing([], s_start.AddHours(1));

        Assert.True(log.Entries.Single() is { Ongoing: false, Approximate: true });
    }

    [Fact]
    public void A_damaged_record_is_never_misread()
    {
        var map = new ConfigMap();
        new TimelineRecord(s_start, s_start, [s_outage]).WriteTo(map);
        var whole = map.BinaryData![TimelineRecord.Key];
        Assert.Equal([s_outage], TimelineRecord.Of(map)!.Entries);

        for (var i = 0; i < whole.Length; i++)
        {
            foreach (var damaged in new[] { whole[..i], [.. whole[..i], (byte)~whole[i], .. whole[(i + 1)..]] })
            {
                map.BinaryData[TimelineRecord.Key] = damaged;
                Assert.Equal([s_outage], TimelineRecord.Of(map)?.Entries ?? [s_outage]);
            }
        }
    }
}
