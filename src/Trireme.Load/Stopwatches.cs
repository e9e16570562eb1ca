using Trireme.Client;
using Trireme.Primitives.Reports;

namespace Trireme.Load;

/// <summary>The times that a run takes, by objective. Thread-safe.</summary>
internal sealed class Stopwatches(TimeProvider time)
{
    private readonly Lock _lock = new();

    // Null for a failure.
    private readonly List<(Objective Objective, float? Milliseconds)> _samples = [];

    /// <summary>How many samples there are: a place to measure from.</summary>
    public int Position
    {
        get
        {
            lock (_lock)
            {
                return _samples.Count;
            }
        }
    }

    /// <summary>Notes what began at a timestamp and ends now; null for what has failed.</summary>
    public void Note(Objective objective, long? began)
    {
        lock (_lock)
        {
            _samples.Add((objective, began is null ? null : (float)time.GetElapsedTime(began.Value).TotalMilliseconds));
        }
    }

    /// <summary>Times a call.</summary>
    /// <returns>Its failure, or null.</returns>
    public async Task<Exception?> TimeAsync(Objective objective, Func<Task> call)
    {
        var began = time.GetTimestamp();
        try
        {
            await call();
            Note(objective, began);
            return null;
        }
        catch (Exception e) when (e is ApiException or ApiUnavailableException or HttpRequestException or IOException)
        {
            Note(objective, null);
            return e;
        }
    }

    /// <summary>What was noted from a <see cref="Position"/> on.</summary>
    public IReadOnlyList<Latency> Since(int position)
    {
        lock (_lock)
        {
            var samples = _samples.Skip(position).ToLookup(s => s.Objective, s => s.Milliseconds);
            return
            [
                .. Objective.All.Select(o => new Latency(
                    o.Name, o.BoundMilliseconds, samples[o].Count(), samples[o].Count(s => s is null), samples[o].Count(s => s > o.BoundMilliseconds),
                    Percentiles.Of(samples[o].OfType<float>().Select(s => (double)s)))),
            ];
        }
    }
}
