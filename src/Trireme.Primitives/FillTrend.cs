namespace Trireme.Primitives;

/// <summary>Predicts whether steady growth will fill a disk or volume within a week. Not thread-safe.</summary>
/// <remarks>
/// It compares the lowest usage of successive periods, and takes the smallest increase as the rate. So a single large
/// write, and files that are deleted every night, are no growth. Short periods notice a leak on its second day, and
/// periods of a day notice a nightly import.
/// </remarks>
public sealed class FillTrend(TimeProvider time)
{
    /// <summary>It needs no more observations than this.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromHours(1);

    private static readonly TimeSpan s_warnWithin = TimeSpan.FromDays(5);
    private static readonly TimeSpan s_clearBeyond = TimeSpan.FromDays(7);
    private static readonly TimeSpan s_history = TimeSpan.FromDays(4);

    // The first spans more than a day, so that it includes a daily cleanup.
    private static readonly (TimeSpan Length, int Count)[] s_periods =
    [
        (TimeSpan.FromHours(6), 6),
        (TimeSpan.FromDays(1), 4),
    ];

    private readonly List<(long Time, long Used)> _samples = [];
    private double _bytesPerDay;
    private bool _fillsSoon;

    /// <summary>Records the current figures, and returns whether the space will run out.</summary>
    public bool Observe(long used, long available)
    {
        if (_samples.Count == 0 || time.GetElapsedTime(_samples[^1].Time) >= Interval)
        {
            _samples.RemoveAll(sample => time.GetElapsedTime(sample.Time) >= s_history);
            _samples.Add((time.GetTimestamp(), used));
            _bytesPerDay = s_periods.Max(period => GrowthOf(period.Length, period.Count));
        }
        else if (used < _samples[^1].Used)
        {
            _samples[^1] = (_samples[^1].Time, used);
        }

        // A new database or cache grows fast at first, and then levels off.
        var isHalfFull = used >= available;
        var horizon = _fillsSoon ? s_clearBeyond : s_warnWithin;
        return _fillsSoon = isHalfFull && available < _bytesPerDay * horizon.TotalDays;
    }

    private double GrowthOf(TimeSpan length, int count)
    {
        var newest = _samples[^1].Time;
        var lows = _samples
            .GroupBy(sample => (int)(time.GetElapsedTime(sample.Time, newest) / length), sample => sample.Used)
            .Where(period => period.Key < count)
            .Select(period => period.Min())
            .ToList();

        // The oldest period must be nearly complete, or its lowest point may be missing.
        var isCovered = time.GetElapsedTime(_samples[0].Time, newest) >= (length * count) - (2 * Interval);
        return isCovered && lows.Count == count
            ? lows.Zip(lows.Skip(1), (earlier, later) => later - earlier).Min() / length.TotalDays
            : 0;
    }
}
