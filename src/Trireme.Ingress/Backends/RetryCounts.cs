using Trireme.Api.Models.Core.V1;

namespace Trireme.Ingress.Backends;

internal enum RetryCause
{
    NotConnected,
    BrokenConnection,
    ErrorResponse,
    Timeout,

    /// <summary>Sent only once, but not to the replica that its cookie names.</summary>
    FailingSession,
}

/// <summary>The retries that one replica has caused since its last notice.</summary>
internal sealed record RetryNotice(Target Target, ObjectReference? Pod, IReadOnlyDictionary<RetryCause, long> Counts);

/// <summary>Counts retries by replica, and releases the counts at growing intervals. Thread-safe.</summary>
internal sealed class RetryCounts(TimeProvider time)
{
    public const int MaxReplicas = 256;

    private static readonly TimeSpan s_gathering = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_shortestInterval = TimeSpan.FromMinutes(1);

    // Longer than the window in which the event recorder combines similar messages, which would lose the counts.
    private static readonly TimeSpan s_longestInterval = TimeSpan.FromMinutes(15);

    private readonly Lock _lock = new();
    private readonly Dictionary<(Target Target, string? Uid), Entry> _entries = [];

    public void Add(Target target, RetryCause cause)
    {
        var pod = target.Pod;
        lock (_lock)
        {
            if (!_entries.TryGetValue((target, pod?.Uid), out var entry))
            {
                if (_entries.Count >= MaxReplicas)
                {
                    return;
                }

                entry = _entries[(target, pod?.Uid)] = new Entry(pod) { Since = time.GetTimestamp() };
            }

            entry.Counts[cause] = entry.Counts.GetValueOrDefault(cause) + 1;
        }
    }

    public RetryNotice? TakeDue()
    {
        lock (_lock)
        {
            foreach (var (key, entry) in _entries)
            {
                var waited = time.GetElapsedTime(entry.Since);
                if (entry.Counts.Count > 0 && waited >= entry.Interval)
                {
                    var notice = new RetryNotice(key.Target, entry.Pod, entry.Counts);
                    var next = Math.Clamp(2 * entry.Interval.Ticks, s_shortestInterval.Ticks, s_longestInterval.Ticks);
                    (entry.Counts, entry.Since, entry.Interval) = ([], time.GetTimestamp(), TimeSpan.FromTicks(next));
                    return notice;
                }

                if (waited >= s_longestInterval)
                {
                    _entries.Remove(key);
                }
            }

            return null;
        }
    }

    private sealed class Entry(ObjectReference? pod)
    {
        public ObjectReference? Pod => pod;

        public Dictionary<RetryCause, long> Counts { get; set; } = [];

        public long Since { get; set; }

        public TimeSpan Interval { get; set; } = s_gathering;
    }
}
