namespace Trireme.Component.Metrics;

/// <summary>Tracks the longest garbage collection pause. The runtime reports only the latest and the total.</summary>
internal sealed class GcPauses
{
    private static readonly Lazy<GcPauses> s_process = new(() => new GcPauses());

    private readonly Lock _lock = new();
    private TimeSpan _total = GC.GetTotalPauseDuration();
    private TimeSpan _longest;

    private GcPauses() => _ = new Sentinel(this);

    /// <summary>Tracks from its first use.</summary>
    public static GcPauses OfProcess => s_process.Value;

    /// <summary>An upper bound: collections in quick succession can count as one.</summary>
    public TimeSpan ReadLongest()
    {
        lock (_lock)
        {
            var total = GC.GetTotalPauseDuration();
            var pause = total - _total;
            _total = total;
            _longest = pause > _longest ? pause : _longest;
            return _longest;
        }
    }

    // Nothing refers to it, so the next collection of any generation finalizes it.
    private sealed class Sentinel(GcPauses pauses)
    {
        ~Sentinel()
        {
            pauses.ReadLongest();
            _ = new Sentinel(pauses);
        }
    }
}
