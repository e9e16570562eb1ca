namespace Trireme.Bench.Macro;

/// <summary>What Leases and events cost the writes beside them.</summary>
internal sealed class NeighbourMeasurements(ClusterUnderTest cluster)
{
    private const string Core = $"/api/v1/namespaces/{Measurements.Space}";
    private const string Leases = $"/apis/coordination.k8s.io/v1/namespaces/{Measurements.Space}/leases";
    private const int LeasesPerSecond = 1000;
    private static readonly TimeProvider s_clock = TimeProvider.System;
    private static readonly TimeSpan s_duration = TimeSpan.FromSeconds(8);

    private int _serial;

    /// <summary>One who changes a ConfigMap every 10 ms: alone, beside the Leases of 10,000 nodes, and beside callers who write events as fast as they can.</summary>
    public async Task RunAsync(int callers)
    {
        await Measurements.PrepareAsync(cluster);
        await cluster.SendAsync(HttpMethod.Post, $"{Core}/configmaps", """{"metadata":{"name":"probe"}}""");
        await Parallel.ForAsync(0, callers, new ParallelOptions { MaxDegreeOfParallelism = callers }, async (caller, _) =>
            await cluster.SendAsync(HttpMethod.Post, Leases, $$$"""{"metadata":{"name":"l{{{caller}}}"}}"""));

        await MeasureAsync("alone", 0, TimeSpan.Zero, _ => Task.CompletedTask);
        await MeasureAsync("beside Leases", callers, TimeSpan.FromSeconds(callers) / LeasesPerSecond, caller =>
            cluster.SendAsync(HttpMethod.Patch, $"{Leases}/l{caller}", $$$"""{"spec":{"holderIdentity":"{{{Next()}}}"}}"""));
        await MeasureAsync("beside events", callers, TimeSpan.Zero, _ => cluster.SendAsync(
            HttpMethod.Post, $"{Core}/events", $$$"""{"metadata":{"name":"e{{{Next()}}}"},"involvedObject":{"kind":"Pod","namespace":"{{{Measurements.Space}}}","name":"p"},"reason":"Bench"}"""));
        await Measurements.CleanAsync(cluster);
    }

    private int Next() => Interlocked.Increment(ref _serial);

    private async Task MeasureAsync(string name, int callers, TimeSpan period, Func<int, Task> write)
    {
        var (began, written) = (s_clock.GetTimestamp(), 0);
        var others = Task.WhenAll(Enumerable.Range(0, callers).Select(async caller =>
        {
            for (var due = period * caller / callers; s_clock.GetElapsedTime(began) < s_duration; due += period)
            {
                await Task.Delay(TimeSpan.FromTicks(Math.Max(0, (due - s_clock.GetElapsedTime(began)).Ticks)));
                await write(caller);
                Interlocked.Increment(ref written);
            }
        }));
        List<double> times = [];
        while (s_clock.GetElapsedTime(began) < s_duration)
        {
            await Task.Delay(10);
            var start = s_clock.GetTimestamp();
            await cluster.SendAsync(HttpMethod.Patch, $"{Core}/configmaps/probe", $$$"""{"data":{"n":"{{{Next()}}}"}}""");
            times.Add(s_clock.GetElapsedTime(start).TotalMilliseconds);
        }

        await others;
        times.Sort();
        Measurements.Print(name, $"p50 {times[times.Count / 2]:0.0} ms, p99 {times[(int)(times.Count * 0.99)]:0.0} ms ({written / s_duration.TotalSeconds:0} other writes/s)");
    }
}
