using System.Diagnostics;
using System.Text;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Bench.Macro;

namespace Trireme.Bench.Scheduler;

/// <summary>The shapes through any API server, from the first pod's creation until a watch has shown the last one bound.</summary>
/// <remarks>As for scheduler_perf no controllers may run: they would take the nodes for lost. Nodes, namespaces and events stay behind.</remarks>
/// <param name="cluster">The API.</param>
/// <param name="own">The scheduler, when it is ours to ask; else the cluster has one.</param>
/// <param name="processes">Whose processor time is reported.</param>
internal sealed class ThroughApi(ClusterUnderTest cluster, SchedulerProcess? own, IReadOnlyList<(string Name, Process Process)> processes)
{
    private const string ReplicaSets = $"/apis/apps/v1/namespaces/{Shapes.Space}/replicasets";

    private static readonly ParallelOptions s_callers = new() { MaxDegreeOfParallelism = 32 };

    public async Task PrepareAsync(Shapes shapes)
    {
        foreach (var space in new[] { Shapes.Before, Shapes.Space })
        {
            await EnsureAsync("/api/v1/namespaces", space, "");
            await EnsureAsync($"/api/v1/namespaces/{space}/serviceaccounts", "default", "");
        }

        await EnsureAsync("/apis/scheduling.k8s.io/v1/priorityclasses", Shapes.HighPriority, ""","value":10""");
        if (await ExistsAsync($"/api/v1/nodes/{shapes.Nodes.Last().Metadata.Name}"))
        {
            return;
        }

        await Parallel.ForEachAsync(shapes.Nodes, s_callers, async (node, _) =>
        {
            await cluster.SendAsync(HttpMethod.Post, "/api/v1/nodes", Json(node));

            // Admission taints a new node as not ready, and leaves the rest to a controller.
            await cluster.SendAsync(HttpMethod.Patch, $"/api/v1/nodes/{node.Metadata.Name}", """{"spec":{"taints":null}}""");
        });
    }

    public async Task RunAsync(Shapes shapes, Shape shape, TextWriter output)
    {
        await Parallel.ForEachAsync(Shapes.Owners(shape), s_callers, async (owner, _) => await cluster.SendAsync(HttpMethod.Post, ReplicaSets, Json(owner)));
        await CreateAsync(shapes.Present(shape).Select(Request));
        if (shape.Waiting > 0)
        {
            output.WriteLine(await MeasureAsync($"{shape.Name}: refusal", Shapes.Waiting(shape), "spec.nodeName%3D", "\"Unschedulable\""u8.ToArray()));
        }

        output.WriteLine(await MeasureAsync(shape.Name, Shapes.Measured(shape), "spec.nodeName!%3D", "\"type\":\"ADDED\""u8.ToArray()));

        // Those that wait go first: room that is freed would have them all tried again.
        await cluster.SendAsync(HttpMethod.Delete, $"{Pods(Shapes.Space)}?fieldSelector=spec.nodeName%3D", null);
        foreach (var path in new[] { Pods(Shapes.Space), Pods(Shapes.Before), ReplicaSets })
        {
            await cluster.SendAsync(HttpMethod.Delete, path, null);
        }
    }

    private static string Pods(string space) => $"/api/v1/namespaces/{space}/pods";

    private static string Json<T>(T model)
        where T : class, IModel<T> => Encoding.UTF8.GetString(ModelJson.ToUtf8(model));

    private static (string Path, string Body) Request(Pod pod) => (Pods(pod.Metadata.Namespace!), Json(pod));

    /// <summary>It shares the processors with what is measured, and so looks at no more than the bytes of the sign.</summary>
    private static async Task CountAsync(Stream watch, byte[] sign, int wanted)
    {
        var buffer = new byte[1 << 17];
        for (int seen = 0, held = 0; seen < wanted;)
        {
            held += await watch.ReadAtLeastAsync(buffer.AsMemory(held), 1);
            var whole = buffer.AsSpan(0, held).LastIndexOf((byte)'\n') + 1;
            seen += buffer.AsSpan(0, whole).Count(sign);
            buffer.AsSpan(whole..held).CopyTo(buffer);
            held -= whole;
        }
    }

    private async Task<Figures> MeasureAsync(string name, IEnumerable<Pod> pods, string fieldSelector, byte[] sign)
    {
        var requests = pods.Select(Request).ToList();
        var list = await cluster.Http.GetByteArrayAsync($"{Pods(Shapes.Space)}?limit=1");
        var now = System.Text.Json.Nodes.JsonNode.Parse(list)!["metadata"]!["resourceVersion"];
        await using var watch = await cluster.Http.GetStreamAsync($"{Pods(Shapes.Space)}?watch=true&resourceVersion={now}&fieldSelector={fieldSelector}");

        var (start, before, allocated) = (Stopwatch.GetTimestamp(), ProcessorTimes(), own?.Allocated());
        await Task.WhenAll(CountAsync(watch, sign, requests.Count), CreateAsync(requests));
        return new Figures(
            name, requests.Count, Stopwatch.GetElapsedTime(start), [.. ProcessorTimes().Select((time, i) => (processes[i].Name, time - before[i]))], own?.Allocated() - allocated);
    }

    private List<TimeSpan> ProcessorTimes() => [.. processes.Select(p => p.Process.TotalProcessorTime)];

    private Task CreateAsync(IEnumerable<(string Path, string Body)> requests) =>
        Parallel.ForEachAsync(requests, s_callers, async (request, _) => await cluster.SendAsync(HttpMethod.Post, request.Path, request.Body));

    private async Task EnsureAsync(string collection, string name, string rest)
    {
        if (!await ExistsAsync($"{collection}/{name}"))
        {
            await cluster.SendAsync(HttpMethod.Post, collection, $$"""{"metadata":{"name":"{{name}}"}{{rest}}}""");
        }
    }

    private async Task<bool> ExistsAsync(string path)
    {
        using var response = await cluster.Http.GetAsync(path);
        return response.IsSuccessStatusCode;
    }
}
