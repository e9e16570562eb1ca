using Trireme.Api.Timeline;
using Trireme.Controllers.Actions;

namespace Trireme.Controllers.Timeline;

/// <summary>Merges and bounds entries. Adding one again changes nothing, so a new leader can replay all it saw.</summary>
internal sealed class TimelineLog(IReadOnlyList<TimelineEntry> stored)
{
    private static readonly TimeSpan s_failureWindow = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan s_actionWindow = TimeSpan.FromSeconds(20);

    private Dictionary<(TimelineSubject, string), List<TimelineEntry>> _series = Group(stored);

    public IEnumerable<TimelineEntry> Entries =>
        _series.Values.SelectMany(series => series).OrderBy(entry => entry.Time);

    public int Count { get; private set; } = stored.Count;

    /// <inheritdoc cref="TimelineRecord.TrimmedUntil"/>
    public DateTimeOffset? TrimmedUntil { get; private set; }

    public void Add(TimelineEntry entry)
    {
        if (!_series.TryGetValue(SeriesOf(entry), out var series))
        {
            _series[SeriesOf(entry)] = series = [];
        }

        var index = series.FindLastIndex(known => IsRepeat(known, entry));
        if (index < 0)
        {
            series.Add(entry);
            Count++;
        }
        else if (series[index] is { Ongoing: true } known)
        {
            // A standby sees an outage, but does not look for its cause.
            known = entry.Message.Length > 0 ? known with { Message = entry.Message } : known;
            series[index] = entry.Until is { } end ? known.EndedAt(end) : known;
        }
    }

    /// <summary>Makes these the only ongoing periods. Any other has ended unobserved.</summary>
    public void SetOngoing(IReadOnlyList<TimelineEntry> ongoing, DateTimeOffset now)
    {
        var current = ongoing.Select(SeriesOf).ToHashSet();
        _series = Group(
            Entries.Select(entry =>
                entry.Ongoing && !current.Contains(SeriesOf(entry))
                    ? entry.EndedAt(now) with
                    {
                        Approximate = true,
                    }
                    : entry
            )
        );
        foreach (var entry in ongoing)
        {
            Add(entry);
        }
    }

    /// <summary>Drops what has expired, and then the oldest entries of whoever uses the most space.</summary>
    public void Trim(DateTimeOffset now)
    {
        var ranked = Entries
            .Where(entry => now - entry.End <= TimelineRecord.Retention)
            .OrderByDescending(entry => entry.End)
            .Select(entry => new SizedEntry(entry, TimelineRecord.SizeOf(entry)));
        ranked = Interleave(ranked, SeriesOf);
        ranked = Interleave(ranked, entry => entry.Subject);

        // Otherwise many short-lived workloads, which have only changes, would push out the outages.
        ranked = Interleave(ranked, entry => (entry.Subject.Namespace, entry.Type));
        ranked = Interleave(ranked, entry => entry.Subject.Namespace);

        var kept = new HashSet<TimelineEntry>();
        var total = 0L;
        foreach (var (entry, bytes) in ranked)
        {
            total += bytes;
            if (total <= TimelineRecord.MaxBytes)
            {
                kept.Add(entry);
            }
            else if (TrimmedUntil is null || entry.Time > TrimmedUntil)
            {
                TrimmedUntil = entry.Time;
            }
        }

        _series = Group(Entries.Where(kept.Contains));
        Count = kept.Count;
    }

    // Orders entries so that any prefix gives each owner an equal share of bytes, or all that it needs.
    private static IEnumerable<SizedEntry> Interleave<TKey>(
        IEnumerable<SizedEntry> entries,
        Func<TimelineEntry, TKey> ownerOf
    )
        where TKey : notnull
    {
        var used = new Dictionary<TKey, long>();
        var ranked = new List<(SizedEntry Item, long BytesAhead)>();
        foreach (var item in entries)
        {
            var owner = ownerOf(item.Entry);
            var ahead = used.GetValueOrDefault(owner);
            ranked.Add((item, ahead));
            used[owner] = ahead + item.Bytes;
        }

        return ranked.OrderBy(rank => rank.BytesAhead).Select(rank => rank.Item);
    }

    private static bool IsRepeat(TimelineEntry known, TimelineEntry entry) =>
        entry switch
        {
            _ when known.IsPeriod != entry.IsPeriod => false,
            { Ongoing: true } => known.Ongoing,
            _ when entry.Id.Length > 0 && entry.Id == known.Id => true,
            { IsPeriod: true } => entry.IsNear(known, TimeSpan.Zero),
            { Type: TimelineEntry.Failure } => entry.IsNear(known, s_failureWindow),
            { Type: TimelineEntry.Action } => entry.IsNear(known, s_actionWindow)
                && (StandsForAllPods(entry) || entry.Message == known.Message),
            _ => false,
        };

    // One entry tells that a workload's pods moved, but each count must be kept.
    private static bool StandsForAllPods(TimelineEntry action) =>
        action.Subject.IsWorkload && ActionTable.Find(action.Reason)?.IsCounted != true;

    private static (TimelineSubject, string) SeriesOf(TimelineEntry entry) => (entry.Subject, entry.Reason);

    private static Dictionary<(TimelineSubject, string), List<TimelineEntry>> Group(
        IEnumerable<TimelineEntry> entries
    ) => entries.GroupBy(SeriesOf).ToDictionary(series => series.Key, series => series.ToList());

    private sealed record SizedEntry(TimelineEntry Entry, int Bytes);
}
