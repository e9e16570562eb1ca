using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Timeline;
using Trireme.Client.Informers;
using Trireme.Component.Lifetime;
using Trireme.Controllers.Outages;
using Trireme.Controllers.Runtime;
using Trireme.Primitives;

namespace Trireme.Controllers.Timeline;

/// <summary>Writes the <see cref="TimelineRecord"/> when something has happened.</summary>
/// <remarks>
/// The loss of the leader's machine is what the timeline most needs to explain. So standbys observe workloads and
/// nodes too, and a new leader stores what its predecessor could not.
/// </remarks>
internal sealed class TimelineController : IController
{
    private const int WriteBurst = 20;

    private static readonly TimeSpan s_writeInterval = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan s_reviewInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_batchDelay = TimeSpan.FromSeconds(1);

    private readonly ControllerContext _context;
    private readonly ILogger _logger;
    private readonly Observations _observations;
    private readonly WorkloadLookup _workloads;
    private readonly WorkloadDiagnosis _diagnosis;

    public TimelineController(ControllerContext context)
    {
        _context = context;
        _logger = context.LoggerFactory.CreateLogger(Name);
        _observations = new(context.TimeProvider);
        _workloads = new(context.Informers);
        _diagnosis = new(context);
        new WorkloadObserver(_observations, _workloads).Watch(context.Informers);
        new NodeObserver(_observations, _workloads).Watch(context.Informers);
    }

    public string Name => "timeline-controller";

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        // Only the leader pays for these caches, and no other controller waits for them.
        var informers = new InformerFactory(
            _context.Client,
            _context.LoggerFactory,
            _context.TimeProvider,
            projections: ConfigObserver.Projections
        );
        new ConfigObserver(_observations, _workloads).Watch(informers);
        new EventObserver(_observations, _workloads).Watch(informers);
        await Loops.RunTogetherAsync(cancellationToken, informers.RunAsync, RecordAsync);
    }

    private async Task RecordAsync(CancellationToken cancellationToken)
    {
        var time = _context.TimeProvider;
        var writes = new RateLimiter(1 / s_writeInterval.TotalSeconds, WriteBurst, time);
        var termStart = time.GetUtcNow();
        HashSet<TimelineEntry>? savedPeriods = null;
        while (true)
        {
            var needsReview = true;
            TimelineLog? unsaved = null;
            try
            {
                ExplainOutages();
                (unsaved, var ongoing, var isInGrace) = _observations.Take();
                if (unsaved.Count == 0 && savedPeriods?.SetEquals(ongoing) == true)
                {
                    needsReview = isInGrace || ongoing.Exists(period => period.Type == TimelineEntry.Outage);
                }
                else if (writes.TryAcquire())
                {
                    await SaveAsync(unsaved, ongoing, savedPeriods is null ? termStart : null, cancellationToken);
                    (unsaved, savedPeriods) = (null, [.. ongoing]);
                }
            }
            catch (Exception error) when (!cancellationToken.IsCancellationRequested)
            {
                // An escaping exception would end the term of every controller.
                _logger.Log(
                    ExpectedFailure.Is(error) ? LogLevel.Information : LogLevel.Error,
                    "Failed to save the timeline: {Reason}",
                    error.Message
                );
            }
            finally
            {
                _observations.PutBack(unsaved);
            }

            await _observations.Changed.WaitAsync(
                needsReview ? s_reviewInterval : Timeout.InfiniteTimeSpan,
                cancellationToken
            );
            await Task.Delay(s_batchDelay, time, cancellationToken);
        }
    }

    private void ExplainOutages()
    {
        foreach (var symptom in _diagnosis.Unavailable())
        {
            // A node's failure is visible only until its pods are replaced.
            var subject = new TimelineSubject(symptom.Subject.Kind, symptom.Subject.Namespace, symptom.Subject.Name);
            _observations.Explain(
                subject,
                WorkloadObserver.Unavailable,
                symptom.Cause.Message,
                isFinal: symptom.Cause.Node is not null
            );
        }
    }

    private async Task SaveAsync(
        TimelineLog finished,
        List<TimelineEntry> ongoing,
        DateTimeOffset? termStart,
        CancellationToken cancellationToken
    )
    {
        var client = _context.Client;
        var now = _observations.Now;
        var map = await client.FindAsync<ConfigMap>(TimelineRecord.Namespace, TimelineRecord.Name, cancellationToken);
        var stored = TimelineRecord.Of(map);
        var log = new TimelineLog(stored?.Entries ?? []);
        if (stored is not null && termStart is { } start && stored.Updated < start)
        {
            log.Add(GapBefore(start, stored));
        }

        foreach (var entry in finished.Entries)
        {
            log.Add(EntryText.Redact(entry));
        }

        log.SetOngoing(ongoing.ConvertAll(EntryText.Redact), now);
        log.Trim(now);
        var record = new TimelineRecord(stored?.Started ?? now, now, [.. log.Entries])
        {
            Term = CurrentTerm(),
            TrimmedUntil = new[] { stored?.TrimmedUntil, finished.TrimmedUntil, log.TrimmedUntil }.Max(),
        };
        if (stored is not null && stored.Term == record.Term && stored.Entries.ToHashSet().SetEquals(record.Entries))
        {
            return;
        }

        var next = map
            ?? new ConfigMap
            {
                Metadata = new() { Namespace = TimelineRecord.Namespace, Name = TimelineRecord.Name },
            };
        record.WriteTo(next);
        await (map is null ? client.CreateAsync(next, cancellationToken) : client.UpdateAsync(next, cancellationToken));
    }

    // The record has no heartbeat. The Lease shows how long its writer led, unless another leader came in between.
    private TimelineEntry GapBefore(DateTimeOffset termStart, TimelineRecord stored)
    {
        var lease = _context.PreviousLease();
        var lastSeen = (lease?.LeaseTransitions ?? 0) == stored.Term ? lease?.RenewTime : null;
        var message = lastSeen is null
            ? "recording stopped at some point in this period"
            : "no controller manager was leading";
        var gap = new TimelineEntry(
            lastSeen ?? stored.Updated,
            TimelineEntry.Gap,
            TimelineSubject.Cluster,
            "NotRecorded",
            message
        );
        return gap.EndedAt(termStart) with { Approximate = lastSeen is null };
    }

    private int CurrentTerm()
    {
        var lease = _context.PreviousLease();
        var hasChangedHands = lease is not null && lease.HolderIdentity != _context.Options.Election.Identity;
        return (lease?.LeaseTransitions ?? 0) + (hasChangedHands ? 1 : 0);
    }
}
