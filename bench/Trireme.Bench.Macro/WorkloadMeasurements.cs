using System.Text.Json;

namespace Trireme.Bench.Macro;

/// <summary>How soon workloads run, on a cluster with real nodes that have Trireme's images.</summary>
internal sealed class WorkloadMeasurements(ClusterUnderTest cluster)
{
    private const string Pods = $"/api/v1/namespaces/{Measurements.Space}/pods";
    private const string Jobs = $"/apis/batch/v1/namespaces/{Measurements.Space}/jobs";
    private const string Sets = $"/apis/apps/v1/namespaces/{Measurements.Space}/statefulsets";
    private const string Pause = """{"terminationGracePeriodSeconds":1,"containers":[{"name":"c","image":"localhost/trireme-pause:1"}]}""";
    private const string Brief = """{"restartPolicy":"Never","containers":[{"name":"c","image":"localhost/trireme:dev","args":["--version"]}]}""";
    private const int Replicas = 10;

    /// <summary>One pod, a StatefulSet and its roll-out, and so many jobs and pods at once.</summary>
    public async Task RunAsync(int count)
    {
        await Measurements.PrepareAsync(cluster);
        var alone = new List<double>();
        for (var run = 0; run < 9; run++)
        {
            alone.AddRange(await CreateAsync(Pods, $"alone-{run}", 1, Pause, IsRunning));
        }

        Measurements.Print("one pod", $"{alone.Order().ElementAt(alone.Count / 2):0.00} s until it runs (median of {alone.Count})");

        var set = $$"""{"replicas":{{Replicas}},"selector":{"matchLabels":{"a":"set"} },"template":{"metadata":{"labels":{"a":"set"} },"spec":{{Pause}} } }""";
        var made = await CreateAsync(Sets, "set", 1, set, s => Number(s, "readyReplicas") == Replicas);
        var rolled = await TimeAsync(
            Sets,
            "set",
            1,
            () => cluster.SendAsync(HttpMethod.Patch, $"{Sets}/set-0", """{"spec":{"template":{"metadata":{"labels":{"edition":"2"}}}}}"""),
            s => (Number(s, "observedGeneration"), Number(s, "updatedReplicas"), Number(s, "readyReplicas")) == (2, Replicas, Replicas));
        Measurements.Print("stateful set", $"{made[0]:0.0} s until {Replicas} pods run one after the other, {rolled[0]:0.0} s until all are replaced");

        var jobs = await CreateAsync(Jobs, "job", count, $$"""{"template":{"spec":{{Brief}} } }""", s => s.TryGetProperty("completionTime", out _));
        Measurements.Print("jobs", $"{count / jobs[^1]:0.0} complete/s ({count} at once)");

        var crowd = await CreateAsync(Pods, "crowd", count, Pause, IsRunning);
        Measurements.Print($"{count} pods", $"{crowd[^1]:0.0} s until all run, {crowd[count / 2]:0.0} s until half of them");
        await Measurements.CleanAsync(cluster);
    }

    private static bool IsRunning(JsonElement status) => status.GetProperty("phase").ValueEquals("Running");

    private static int Number(JsonElement status, string name) => status.TryGetProperty(name, out var value) ? value.GetInt32() : 0;

    private Task<List<double>> CreateAsync(string path, string run, int count, string spec, Func<JsonElement, bool> isDone) => TimeAsync(
        path,
        run,
        count,
        () => Parallel.ForAsync(0, count, async (n, _) =>
            await cluster.SendAsync(HttpMethod.Post, path, $$"""{"metadata":{"name":"{{run}}-{{n}}","labels":{"run":"{{run}}"} },"spec":{{spec}} }""")),
        isDone);

    /// <returns>For each object of a run, after how many seconds its status was as wanted; in that order.</returns>
    private async Task<List<double>> TimeAsync(string path, string run, int count, Func<Task> act, Func<JsonElement, bool> isDone)
    {
        using var watch = new StreamReader(await cluster.Http.GetStreamAsync($"{path}?watch=true&labelSelector=run%3D{run}"));
        var start = TimeProvider.System.GetTimestamp();
        var acting = act();
        var done = new Dictionary<string, double>();
        while (done.Count < count && !acting.IsFaulted)
        {
            using var change = JsonDocument.Parse(await watch.ReadLineAsync() ?? throw new InvalidOperationException("the watch ended early"));
            var obj = change.RootElement.GetProperty("object");
            if (obj.TryGetProperty("status", out var status) && isDone(status))
            {
                done.TryAdd(obj.GetProperty("metadata").GetProperty("name").GetString()!, TimeProvider.System.GetElapsedTime(start).TotalSeconds);
            }
        }

        await acting;
        return [.. done.Values.Order()];
    }
}
