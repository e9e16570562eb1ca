using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>Decides which backups stay, from their times alone.</summary>
/// <remarks>
/// Beside the newest ones, the first backup of each hour, day, week and month stays for a while. A later backup never
/// becomes the first of a period that has one, so taking more backups removes none of these.
/// </remarks>
internal static class BackupHistory
{
    private static readonly TimeSpan s_clockTolerance = TimeSpan.FromMinutes(1);

    private static readonly Tier[] s_tiers =
    [
        new(TimeSpan.FromDays(2), time => time.UtcTicks / TimeSpan.TicksPerHour),
        new(TimeSpan.FromDays(7), time => time.UtcTicks / (6 * TimeSpan.TicksPerHour)),
        new(TimeSpan.FromDays(14), time => time.UtcTicks / TimeSpan.TicksPerDay),
        new(TimeSpan.FromDays(56), time => time.UtcTicks / (7 * TimeSpan.TicksPerDay)),
        new(TimeSpan.MaxValue, time => (time.UtcDateTime.Year * 12) + time.UtcDateTime.Month),
    ];

    /// <summary>The times that stay. The newest does, however old it is.</summary>
    public static HashSet<DateTimeOffset> Kept(
        SnapshotRetention retention,
        IEnumerable<DateTimeOffset> times,
        DateTimeOffset now
    )
    {
        // A time in the future comes from a wrong clock, which may be ours. It stays, and takes nobody's place.
        var byTense = times.Distinct().Order().ToLookup(time => time > now + s_clockTolerance);
        var allowed = byTense[false].Where(time => !retention.IsTooOld(time, now)).ToList();
        var history =
            from tier in retention.KeepsHistory ? s_tiers : []
            from time in allowed.Where(time => now - time <= tier.Age).DistinctBy(tier.PeriodOf)
            select time;
        return [.. byTense[true], .. byTense[false].TakeLast(1), .. allowed.TakeLast(retention.Keep), .. history];
    }

    /// <param name="Age">For how long it keeps a backup.</param>
    /// <param name="PeriodOf">Equal for the times of one period. Weeks begin on Monday, in UTC.</param>
    private sealed record Tier(TimeSpan Age, Func<DateTimeOffset, long> PeriodOf);
}
