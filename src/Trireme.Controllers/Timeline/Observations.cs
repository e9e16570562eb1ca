using Trireme.Api.Timeline;
using Trireme.Primitives;

namespace Trireme.Controllers.Timeline;

/// <summary>What this manager has seen and not stored, as leader or standby. Bounded and thread-safe.</summary>
/// <remarks>Informer handlers call it, so messages are only truncated here. They are redacted when they are stored.</remarks>
internal sealed class Observations(TimeProvider time)
{
    // About twice as many as a trim leaves.
    private const int MaxUnsaved = 8192;

    // Evacuation takes less. A workload that is lost later may have left the node long before.
    private static readonly TimeSpan s_maxBackdating = TimeSpan.FromMinutes(3);

    // 'kubectl delete all' removes the pods a moment before their workload.
    private static readonly TimeSpan s_deletionTime = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private readonly Dictionary<(TimelineSubject, string), Period> _periods = [];
    private TimelineLog _unsaved = new([]);

    /// <summary>How long a new workload or node may take to become ready without an entry.</summary>
    public static TimeSpan StartupGrace { get; } = TimeSpan.FromMinutes(1);

    public Wakeup Changed { get; } = new(time);

    public DateTimeOffset Now => time.GetUtcNow();

    public void Add(TimelineEntry entry)
    {
        lock (_lock)
        {
            _unsaved.Add(entry with { Message = EntryText.Truncate(entry.Message) });
            TrimIfLarge();
        }

        Changed.Call();
    }

    /// <summary>Opens a period. It is forgotten if it ends before <paramref name="countsFrom"/>.</summary>
    public void Begin(TimelineEntry entry, DateTimeOffset? countsFrom, IEnumerable<string>? cutsOff = null)
    {
        lock (_lock)
        {
            var period = new Period(
                entry with
                {
                    Ongoing = true,
                    Message = EntryText.Truncate(entry.Message),
                },
                countsFrom ?? default
            )
            {
                CutOff = [.. cutsOff ?? []],
            };
            _periods.TryAdd((entry.Subject, entry.Reason), period);
        }

        Changed.Call();
    }

    /// <summary>When a recent failure of its node cut a workload off from its clients. Each failure counts once.</summary>
    public DateTimeOffset? TakeCutOff(TimelineSubject workload)
    {
        var name = workload.ToString();
        lock (_lock)
        {
            var failures = _periods.Values.Where(period => period.CutOff.Contains(name)).ToList();
            failures.ForEach(failure => failure.CutOff.Remove(name));
            return failures
                .Where(failure => Now - failure.Entry.Time <= s_maxBackdating)
                .Min(failure => (DateTimeOffset?)failure.Entry.Time);
        }
    }

    /// <summary>Notes the present cause of an open period, which keeps a final cause or else the longest one.</summary>
    public void Explain(TimelineSubject subject, string reason, string cause, bool isFinal)
    {
        lock (_lock)
        {
            if (!_periods.TryGetValue((subject, reason), out var period))
            {
                return;
            }

            period.Cause = period.Cause.Text == cause ? period.Cause : (cause, Now);
            var lasted = isFinal ? TimeSpan.MaxValue : Now - period.Cause.Since;
            if (lasted > period.LongestCause)
            {
                (period.Entry, period.LongestCause) = (period.Entry with { Message = cause }, lasted);
            }
        }
    }

    public void End(TimelineSubject subject, string reason)
    {
        lock (_lock)
        {
            if (_periods.Remove((subject, reason), out var period) && Now >= period.CountsFrom)
            {
                Add(period.Entry.EndedAt(Now));
            }
        }
    }

    /// <summary>Ends a period whose subject is no longer wanted. One that has only just begun was part of that.</summary>
    public void Withdraw(TimelineSubject subject, string reason)
    {
        lock (_lock)
        {
            if (
                _periods.GetValueOrDefault((subject, reason)) is { IsTaken: false } period
                && Now - period.Entry.Time < s_deletionTime
            )
            {
                _periods.Remove((subject, reason));
            }

            End(subject, reason);
        }
    }

    /// <summary>Hands over the finished entries, with the periods that are open at the same moment.</summary>
    public (TimelineLog Finished, List<TimelineEntry> Ongoing, bool IsInGrace) Take()
    {
        lock (_lock)
        {
            var finished = _unsaved;
            _unsaved = new([]);
            var ongoing = _periods.Values.Where(period => Now >= period.CountsFrom).ToList();
            ongoing.ForEach(period => period.IsTaken = true);
            return (finished, ongoing.ConvertAll(period => period.Entry), ongoing.Count < _periods.Count);
        }
    }

    /// <summary>Takes back entries that were not stored.</summary>
    public void PutBack(TimelineLog? unsaved)
    {
        if (unsaved is null)
        {
            return;
        }

        lock (_lock)
        {
            foreach (var entry in _unsaved.Entries)
            {
                unsaved.Add(entry);
            }

            _unsaved = unsaved;
            TrimIfLarge();
        }
    }

    private void TrimIfLarge()
    {
        if (_unsaved.Count > MaxUnsaved)
        {
            _unsaved.Trim(Now);
        }
    }

    private sealed class Period(TimelineEntry entry, DateTimeOffset countsFrom)
    {
        public TimelineEntry Entry { get; set; } = entry;

        public DateTimeOffset CountsFrom => countsFrom;

        /// <summary>Whether it may be stored already, and so needs an end.</summary>
        public bool IsTaken { get; set; }

        /// <summary>The workloads whose pods stay ready during this failure, although they cannot serve.</summary>
        public required HashSet<string> CutOff { get; init; }

        public (string? Text, DateTimeOffset Since) Cause { get; set; }

        public TimeSpan LongestCause { get; set; } = TimeSpan.MinValue;
    }
}
