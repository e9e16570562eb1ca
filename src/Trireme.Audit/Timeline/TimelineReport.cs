using System.Text.Json.Serialization;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Pods;
using Trireme.Api.Timeline;

namespace Trireme.Audit.Timeline;

/// <summary>For how long a workload had no ready replica, within the time that a report covers.</summary>
public sealed record Downtime(TimelineSubject Workload, int Outages, long Seconds, bool Ongoing, bool Approximate);

/// <summary>What <c>trireme why</c> and the web UI show. Printed as JSON: only add fields.</summary>
/// <param name="Since">The start of the time that it covers.</param>
/// <param name="Until">When it was made.</param>
/// <param name="Workload">Null for the whole cluster.</param>
/// <param name="Downtime">Current outages first, then the longest.</param>
/// <param name="Entries">Oldest first.</param>
/// <param name="Warnings">Why it may be incomplete.</param>
public sealed record TimelineReport(
    DateTimeOffset Since,
    DateTimeOffset Until,
    TimelineSubject? Workload,
    IReadOnlyList<Downtime> Downtime,
    IReadOnlyList<TimelineEntry> Entries,
    IReadOnlyList<string> Warnings
)
{
    public const string RecorderLease = "kube-controller-manager";

    private static readonly TimeSpan s_context = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan s_longGap = TimeSpan.FromSeconds(30);

    /// <summary>How many entries <see cref="Shorten"/> left out.</summary>
    public int Omitted { get; init; }

    /// <summary>What each event would do to <see cref="Workload"/>; empty without one.</summary>
    public IReadOnlyList<Prediction> Forecast { get; init; } = [];

    /// <summary>Selects from a record. The Lease, if known, shows whether anyone is still recording.</summary>
    public static TimelineReport Of(
        TimelineRecord record,
        Lease? recorder,
        DateTimeOffset now,
        DateTimeOffset? since = null,
        TimelineSubject? workload = null
    )
    {
        var start = new[] { since ?? default, now - TimelineRecord.Retention }.Max();
        var entries = (workload is null ? record.Entries : Concerning(workload, record.Entries))
            .Where(entry => entry.End >= start)
            .OrderBy(entry => entry.Time)
            .ToList();
        var downtime = entries
            .Where(entry => entry.Type == TimelineEntry.Outage)
            .GroupBy(entry => entry.Subject)
            .Select(outages => new Downtime(
                outages.Key,
                outages.Count(),
                (long)Math.Ceiling(outages.Sum(Seconds)),
                outages.Any(o => o.Ongoing),
                outages.Any(o => o.Approximate)
            ))
            .OrderByDescending(total => (total.Ongoing, total.Seconds));

        List<string> warnings = [];
        if (recorder?.Spec?.RenewTime is { } renewed && now - renewed > s_longGap)
        {
            warnings.Add(
                $"Nothing has been recorded since {renewed:u}: no controller manager is leading. See 'trireme status'."
            );
        }
        else if (recorder?.Spec?.LeaseTransitions > record.Term)
        {
            warnings.Add(
                $"The leading controller manager has recorded nothing yet. The timeline ends at {record.Updated:u}."
            );
        }

        if (record.TrimmedUntil >= start)
        {
            warnings.Add(
                $"The busiest objects lack entries up to {record.TrimmedUntil:u}, which were dropped to save space."
            );
        }

        return new(start > record.Started ? start : record.Started, now, workload, [.. downtime], entries, warnings);

        double Seconds(TimelineEntry outage) =>
            Math.Max(0, ((outage.Until ?? now) - (outage.Time > start ? outage.Time : start)).TotalSeconds);
    }

    /// <summary>Keeps the newest entries. Half of the space goes to the latest outages and what surrounded them.</summary>
    public TimelineReport Shorten(int count)
    {
        var newest = Entries.OrderByDescending(entry => entry.End).ToList();
        var incidents = newest
            .Where(entry => entry.Type == TimelineEntry.Outage)
            .Take(count)
            .SelectMany(outage =>
                newest
                    .Where(entry => entry.IsNear(outage, s_context) && Concerns(entry, outage.Subject))
                    .OrderBy(entry => (entry.Time - outage.Time).Duration())
            );
        var kept = incidents.Distinct().Take(count / 2).Union(newest).Take(count).ToHashSet();
        return this with { Entries = [.. Entries.Where(kept.Contains)], Omitted = Entries.Count - kept.Count };
    }

    private static bool Concerns(TimelineEntry entry, TimelineSubject workload) =>
        entry.Subject == workload || entry.Affects?.Contains(workload.ToString()) == true;

    private static IEnumerable<TimelineEntry> Concerning(TimelineSubject workload, IReadOnlyList<TimelineEntry> entries)
    {
        var direct = entries.Where(entry => Concerns(entry, workload)).ToLookup(entry => entry.Subject);
        var troubles = direct[workload].Where(entry => entry.Type != TimelineEntry.Change).ToList();
        return entries.Where(entry =>
            entry switch
            {
                { Type: TimelineEntry.Gap } when entry.End - entry.Time > s_longGap => true,
                _ when entry.Subject == TimelineSubject.Cluster => troubles.Exists(trouble =>
                    trouble.IsNear(entry, s_context)
                ),

                // What happened next to a node is part of the story, even though the workload has left it.
                _ => direct[entry.Subject].Any(known => known.IsNear(entry, s_context)),
            }
        );
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(TimelineReport))]
public sealed partial class TimelineReportJson : JsonSerializerContext;
