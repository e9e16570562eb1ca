namespace Trireme.Kubelet.Server;

/// <summary>Turns CPU times into rates from one request to the next, so that an idle node samples nothing.</summary>
internal sealed class CpuRates(TimeProvider time)
{
    // Two collectors may ask at nearly the same moment, and the kernel's accounting is too coarse for that.
    private static readonly TimeSpan s_shortestPeriod = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private Dictionary<string, Sample> _samples = [];

    /// <summary>Nanocores by key, or null for a key that is new. Keys that are not given are forgotten.</summary>
    public Dictionary<string, long?> Update(IReadOnlyDictionary<string, TimeSpan> used)
    {
        lock (_lock)
        {
            var now = time.GetTimestamp();
            _samples = used.ToDictionary(one => one.Key, one => Next(one.Key, one.Value, now));
            return _samples.ToDictionary(one => one.Key, one => one.Value.NanoCores);
        }
    }

    private Sample Next(string key, TimeSpan used, long now)
    {
        if (!_samples.TryGetValue(key, out var last))
        {
            return new(now, used, null);
        }

        var period = time.GetElapsedTime(last.At, now);
        if (period < s_shortestPeriod)
        {
            return last;
        }

        // A cgroup that was created again counts from zero.
        return new(now, used, used < last.Used ? null : (long)((used - last.Used) / period * 1e9));
    }

    private readonly record struct Sample(long At, TimeSpan Used, long? NanoCores);
}
