using Trireme.Ceph;

namespace Trireme.Cluster.Members;

/// <summary>Times a small write on each OSD, once real writes are slow.</summary>
/// <remarks>Ceph's statistics miss a hung disk: it completes nothing, and all OSDs that wait for it complain.</remarks>
internal sealed class OsdWriteTimer(CephClient ceph, TimeProvider time)
{
    private const int Samples = 5;

    private static readonly TimeSpan s_statisticsInterval = TimeSpan.FromSeconds(15);

    private readonly Dictionary<int, List<TimeSpan>> _recent = [];
    private long _statisticsReadAt = time.GetTimestamp();
    private int _roundsLeft;

    /// <summary>A failing disk is fast now and then, so one quick write must not clear it.</summary>
    public static TimeSpan Smooth(List<TimeSpan> recent, TimeSpan latest)
    {
        recent.Add(latest);
        recent.RemoveRange(0, Math.Max(0, recent.Count - Samples));
        return TimeSpan.FromTicks(Math.Max(latest.Ticks, (long)recent.Average(taken => taken.Ticks)));
    }

    /// <returns>The smoothed times by OSD, of at most <see cref="OsdPolicy.HungWrite"/>.</returns>
    public async Task<Dictionary<int, TimeSpan>> MeasureAsync(
        OsdView view,
        bool hasSuspect,
        CancellationToken cancellationToken
    )
    {
        var running = view.Osds.Where(osd => osd.IsUp).Select(osd => osd.Id).ToList();
        var looksSlow = hasSuspect || view.HasSlowRequests || await HasSlowCommitsAsync(running, cancellationToken);
        _roundsLeft = looksSlow ? Samples : Math.Max(0, _roundsLeft - 1);
        if (_roundsLeft == 0)
        {
            _recent.Clear();
            return [];
        }

        var times = await Task.WhenAll(running.Select(osd => TimeAsync(osd, cancellationToken)));
        return running
            .Zip(times)
            .Where(pair => pair.Second is not null)
            .ToDictionary(pair => pair.First, pair => Smooth(RecentOf(pair.First), pair.Second.GetValueOrDefault()));
    }

    /// <summary>For a round that may be skipped: whether there is still no reason to time writes.</summary>
    public async Task<bool> IsIdleAsync(OsdView view, CancellationToken cancellationToken)
    {
        if (await HasSlowCommitsAsync([.. view.Osds.Select(osd => osd.Id)], cancellationToken))
        {
            // The next measurement counts one off before it starts.
            _roundsLeft = Samples + 1;
        }

        return _roundsLeft == 0;
    }

    private List<TimeSpan> RecentOf(int osd) => _recent.GetValueOrDefault(osd) ?? (_recent[osd] = []);

    private async Task<bool> HasSlowCommitsAsync(List<int> running, CancellationToken cancellationToken)
    {
        if (running.Count == 0 || time.GetElapsedTime(_statisticsReadAt) < s_statisticsInterval)
        {
            return false;
        }

        _statisticsReadAt = time.GetTimestamp();
        try
        {
            var answer = await ceph.QueryAsync(new("osd perf"), cancellationToken)
                .WaitAsync(OsdPolicy.HungWrite, time, cancellationToken);
            return answer.TryGetProperty("osdstats", out var statistics)
                && CephMaps
                    .Items(statistics, "osd_perf_infos")
                    .Where(osd => running.Contains(CephMaps.Number(osd, "id")))
                    .Select(osd => osd.GetProperty("perf_stats").GetProperty("commit_latency_ms").GetDouble())
                    .Any(latency => latency >= OsdPolicy.SlowWrite.TotalMilliseconds / 2);
        }
        catch (Exception e) when (e is CephException or TimeoutException)
        {
            // The manager is failing over.
            return false;
        }
    }

    private async Task<TimeSpan?> TimeAsync(int osd, CancellationToken cancellationToken)
    {
        var started = time.GetTimestamp();
        try
        {
            var write = ceph.TryTellAsync(osd, new("bench") { ["count"] = 4096, ["size"] = 4096 }, cancellationToken);
            return await write.WaitAsync(OsdPolicy.HungWrite, time, cancellationToken)
                ? time.GetElapsedTime(started)
                : null;
        }
        catch (TimeoutException)
        {
            return OsdPolicy.HungWrite;
        }
    }
}
