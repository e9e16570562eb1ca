using System.Buffers.Text;
using System.Globalization;
using System.Text;

namespace Trireme.Bench.Macro;

/// <summary>What is measured; the figures of Kubernetes to compare with are in docs/test-results/performance.md.</summary>
internal static class Measurements
{
    public const string Space = "bench";
    private static readonly TimeProvider s_clock = TimeProvider.System;

    /// <summary>Pods created per second by a number of callers at once.</summary>
    public static async Task CreateAsync(ClusterUnderTest cluster, int count, int callers)
    {
        await PrepareAsync(cluster);
        var seconds = await CreatePodsAsync(cluster, count, callers, padding: 0, schedulerName: "none");
        Print("create", $"{count / seconds:0} pods/s ({count} pods, {callers} callers)");
        await CleanAsync(cluster);
    }

    /// <summary>Time of a list of big pods, from the cache and consistent.</summary>
    public static async Task ListAsync(ClusterUnderTest cluster, int count)
    {
        await PrepareAsync(cluster);
        await CreatePodsAsync(cluster, count, 32, padding: 5000, schedulerName: "none");
        foreach (var (name, query) in new[] { ("list from cache", "?resourceVersion=0"), ("list consistent", "") })
        {
            var best = double.MaxValue;
            long bytes = 0;
            for (var i = 0; i < 5; i++)
            {
                var start = s_clock.GetTimestamp();
                using var response = await cluster.Http.GetAsync($"/api/v1/namespaces/{Space}/pods{query}", HttpCompletionOption.ResponseHeadersRead);
                await using var stream = await response.Content.ReadAsStreamAsync();
                bytes = 0;
                var buffer = new byte[1 << 18];
                while (await stream.ReadAsync(buffer) is var read and > 0)
                {
                    bytes += read;
                }

                best = Math.Min(best, s_clock.GetElapsedTime(start).TotalSeconds);
            }

            Print(name, $"{best:0.000} s for {count} pods, {bytes / 1e6:0} MB, {bytes / 1e6 / best:0} MB/s");
        }

        await CleanAsync(cluster);
    }

    /// <summary>Memory of an API server that holds big pods: after they were created, and a while later.</summary>
    public static async Task MemoryAsync(ClusterUnderTest cluster, int process, int count)
    {
        await PrepareAsync(cluster);
        Print("memory, before", $"{ProcessMeasurements.ProportionalSetSize(process) / 1024} MB (PSS)");
        await CreatePodsAsync(cluster, count, 32, padding: 5000, schedulerName: "none");
        var bytes = (await cluster.Http.GetByteArrayAsync($"/api/v1/namespaces/{Space}/pods?resourceVersion=0")).Length;
        foreach (var seconds in new[] { 0, 15 })
        {
            await Task.Delay(TimeSpan.FromSeconds(seconds));
            Print($"memory, {seconds} s", $"{ProcessMeasurements.ProportionalSetSize(process) / 1024} MB (PSS) for {count} pods, {bytes >> 20} MB");
        }

        await CleanAsync(cluster);
    }

    /// <summary>Deliveries per second and their delay when many watchers see many events.</summary>
    public static async Task WatchAsync(ClusterUnderTest cluster, int watchers, int events, int writers)
    {
        await PrepareAsync(cluster);
        var (rate, median, tail) = await DeliverAsync(cluster, watchers, events, writers);
        Print("watch", $"{rate:0} deliveries/s, p50 {median:0.#} ms, p99 {tail:0} ms ({watchers} watchers, {events} events of {writers} writers)");
        await CleanAsync(cluster);
    }

    /// <summary>Deliveries per second, and their delay in milliseconds at p50 and p99. <paramref name="mark"/> is called before and after the timed part.</summary>
    public static async Task<(double Rate, double Median, double Tail)> DeliverAsync(ClusterUnderTest cluster, int watchers, int events, int writers, Action? mark = null)
    {
        var ready = new SemaphoreSlim(0);
        var done = new List<Task<double[]>>();
        var clients = new List<HttpClient>();
        for (var w = 0; w < watchers; w++)
        {
            var client = cluster.Connect();
            clients.Add(client);
            done.Add(WatchOneAsync(client, events, ready));
        }

        for (var w = 0; w < watchers; w++)
        {
            await ready.WaitAsync();
        }

        // Not the server's delays: the writers' handshakes, and this process collecting what 500 new connections have left. They were the slowest hundredth.
        await Parallel.ForAsync(0, writers * 4, new ParallelOptions { MaxDegreeOfParallelism = writers }, async (e, _) =>
            await cluster.SendAsync(HttpMethod.Post, $"/api/v1/namespaces/{Space}/secrets", $$$"""{"metadata":{"name":"w{{{e}}}"}}"""));
        GC.Collect();
        GC.Collect();

        mark?.Invoke();
        var start = s_clock.GetTimestamp();
        await Parallel.ForAsync(0, events, new ParallelOptions { MaxDegreeOfParallelism = writers }, async (e, _) =>
            await cluster.SendAsync(HttpMethod.Post, $"/api/v1/namespaces/{Space}/configmaps", $$$"""{"metadata":{"name":"e{{{e}}}"},"data":{"t":"{{{s_clock.GetTimestamp()}}}"}}"""));

        var delays = await Task.WhenAll(done);
        var seconds = s_clock.GetElapsedTime(start).TotalSeconds;
        mark?.Invoke();
        var sorted = delays.SelectMany(d => d).Order().ToList();
        clients.ForEach(c => c.Dispose());
        return ((double)watchers * events / seconds, sorted[sorted.Count / 2], sorted[(int)(sorted.Count * 0.99)]);
    }

    /// <summary>Pods bound per second on nodes that only exist as objects.</summary>
    public static async Task ScheduleAsync(ClusterUnderTest cluster, int pods, int nodes)
    {
        await PrepareAsync(cluster);
        var rate = await BindAsync(cluster, pods, nodes);
        Print("schedule", $"{rate:0} pods/s from creation to binding ({pods} pods, {nodes} nodes)");
        await CleanAsync(cluster);
        await cluster.SendAsync(HttpMethod.Delete, "/api/v1/nodes?labelSelector=bench%3Dyes", null);
    }

    /// <summary>Creates nodes and pods, and returns pods bound per second. <paramref name="mark"/> is called before and after the timed part.</summary>
    public static async Task<double> BindAsync(ClusterUnderTest cluster, int pods, int nodes, Action? mark = null)
    {
        await Parallel.ForEachAsync(Enumerable.Range(0, nodes), new ParallelOptions { MaxDegreeOfParallelism = 16 }, async (n, _) =>
        {
            var name = $"bench-{n}";
            await cluster.SendAsync(HttpMethod.Post, "/api/v1/nodes", $$$$$"""{"metadata":{"name":"{{{{{name}}}}}","labels":{"kubernetes.io/hostname":"{{{{{name}}}}}","topology.kubernetes.io/zone":"z{{{{{n % 3}}}}}","bench":"yes"}}}""");
            await cluster.SendAsync(HttpMethod.Put, $"/api/v1/nodes/{name}/status", $$$$$"""{"apiVersion":"v1","kind":"Node","metadata":{"name":"{{{{{name}}}}}"},"status":{"capacity":{"cpu":"32","memory":"64Gi","pods":"110"},"allocatable":{"cpu":"32","memory":"64Gi","pods":"110"},"conditions":[{"type":"Ready","status":"True","reason":"Bench","lastHeartbeatTime":"2099-01-01T00:00:00Z"}]}}""");
            using var patch = new StringContent("""{"spec":{"taints":null}}""", Encoding.UTF8, "application/merge-patch+json");
            using var request = new HttpRequestMessage(HttpMethod.Patch, $"/api/v1/nodes/{name}") { Content = patch };
            using var response = await cluster.Http.SendAsync(request, CancellationToken.None);
        });
        using var stop = new CancellationTokenSource();
        var heartbeats = HeartbeatsAsync(cluster, nodes, stop.Token);
        mark?.Invoke();
        var start = s_clock.GetTimestamp();
        await CreatePodsAsync(cluster, pods, 32, padding: 0, schedulerName: "default-scheduler");
        while (await CountAsync(cluster, "spec.nodeName=") > 0)
        {
            await Task.Delay(50);
        }

        var rate = pods / s_clock.GetElapsedTime(start).TotalSeconds;
        mark?.Invoke();
        await stop.CancelAsync();
        await heartbeats;
        return rate;
    }

    /// <summary>Renews the leases of the nodes, as their kubelets would: without them they count as lost after a while.</summary>
    public static async Task HeartbeatsAsync(ClusterUnderTest cluster, int nodes, CancellationToken stop)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(8));
        try
        {
            do
            {
                for (var n = 0; n < nodes; n++)
                {
                    var lease = $$$$$"""{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"bench-{{{{{n}}}}}"},"spec":{"holderIdentity":"bench-{{{{{n}}}}}","renewTime":"{{{{{s_clock.GetUtcNow():yyyy-MM-ddTHH:mm:ss.ffffff}}}}}Z"}}""";
                    using var request = new HttpRequestMessage(HttpMethod.Patch, $"/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/bench-{n}?fieldManager=bench&force=true");
                    request.Content = new StringContent(lease, Encoding.UTF8, "application/apply-patch+yaml");
                    using var response = await cluster.Http.SendAsync(request, stop);
                }
            }
            while (await timer.WaitForNextTickAsync(stop));
        }
        catch (OperationCanceledException)
        {
            // The pods are bound.
        }
    }

    // It shares the processors with the server, and so looks at no more than the bytes of the time.
    private static async Task<double[]> WatchOneAsync(HttpClient client, int events, SemaphoreSlim ready)
    {
        await using var stream = await client.GetStreamAsync($"/api/v1/namespaces/{Space}/configmaps?watch=true&fieldSelector=metadata.name!%3Dkube-root-ca.crt");
        var (delays, buffer) = (new double[events], new byte[1 << 15]);
        ready.Release();
        for (int seen = 0, held = 0; seen < events;)
        {
            held += await stream.ReadAtLeastAsync(buffer.AsMemory(held), 1);
            var rest = buffer.AsSpan(0, held);
            for (int end; (end = rest.IndexOf((byte)'\n')) >= 0; rest = rest[(end + 1)..])
            {
                if (rest[..end].IndexOf("\"t\":\""u8) is >= 0 and var at && Utf8Parser.TryParse(rest[(at + 5)..], out long sent, out _))
                {
                    delays[seen++] = s_clock.GetElapsedTime(sent).TotalMilliseconds;
                }
            }

            rest.CopyTo(buffer);
            held = rest.Length;
        }

        return delays;
    }

    public static async Task<double> CreatePodsAsync(ClusterUnderTest cluster, int count, int callers, int padding, string schedulerName)
    {
        var filler = new string('x', padding);
        var start = s_clock.GetTimestamp();
        await Parallel.ForEachAsync(Enumerable.Range(0, count), new ParallelOptions { MaxDegreeOfParallelism = callers }, async (n, _) =>
            await cluster.SendAsync(
                HttpMethod.Post,
                $"/api/v1/namespaces/{Space}/pods",
                $$$$$"""{"metadata":{"name":"p{{{{{n}}}}}","annotations":{"filler":"{{{{{filler}}}}}"}},"spec":{"schedulerName":"{{{{{schedulerName}}}}}","containers":[{"name":"c","image":"i","resources":{"requests":{"cpu":"100m","memory":"64Mi"}}}]}}"""));
        return s_clock.GetElapsedTime(start).TotalSeconds;
    }

    private static async Task<int> CountAsync(ClusterUnderTest cluster, string fieldSelector)
    {
        var text = await cluster.Http.GetStringAsync($"/api/v1/namespaces/{Space}/pods?fieldSelector={Uri.EscapeDataString(fieldSelector)}&limit=1");
        return text.Contains("\"uid\"", StringComparison.Ordinal) ? 1 : 0;
    }

    public static async Task PrepareAsync(ClusterUnderTest cluster)
    {
        await cluster.SendAsync(HttpMethod.Post, "/api/v1/namespaces", $$$$$"""{"metadata":{"name":"{{{{{Space}}}}}"}}""");

        // Pods need the default service account, which a controller makes.
        while (!(await cluster.Http.GetAsync($"/api/v1/namespaces/{Space}/serviceaccounts/default")).IsSuccessStatusCode)
        {
            await Task.Delay(20);
        }
    }

    public static async Task CleanAsync(ClusterUnderTest cluster)
    {
        await cluster.SendAsync(HttpMethod.Delete, $"/api/v1/namespaces/{Space}/pods?gracePeriodSeconds=0", null);
        await cluster.SendAsync(HttpMethod.Delete, $"/api/v1/namespaces/{Space}", null);
        while ((await cluster.Http.GetAsync($"/api/v1/namespaces/{Space}")).IsSuccessStatusCode)
        {
            await Task.Delay(50);
        }
    }

    public static void Print(string name, string figure) => Console.WriteLine($"{name,-16} {figure}");
}
