using System.Diagnostics;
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
            await SendAsync(Call.Create("/api/v1/nodes", node));

            // Admission taints a new node as not ready, and leaves the rest to a controller.
            await cluster.SendAsync(HttpMethod.Patch, $"/api/v1/nodes/{node.Metadata.Name}", """{"spec":{"taints":null}}""");
        });
    }

    public async Task RunAsync(Shapes shapes, Shape shape, TextWriter output)
    {
        await SendAsync(Shapes.Owners(shape).Select(owner => Call.Create(ReplicaSets, owner)));
        await SendAsync(shapes.Present(shape).Concat(Shapes.Gated(shape)).Select(Call.Create));
        if (shape.Waiting > 0)
        {
            output.WriteLine(await MeasureAsync($"{shape.Name}: refusal", Shapes.Waiting(shape), "spec.nodeName%3D", "\"Unschedulable\""u8.ToArray()));
        }

        var measuring = MeasureAsync(shape.Name, Shapes.Measured(shape), "spec.nodeName!%3D", "\"type\":\"ADDED\""u8.ToArray());
        if (shape.Beside is var (every, calls))
        {
            using var timer = new PeriodicTimer(every);
            for (var turn = 0; !measuring.IsCompleted; turn++)
            {
                await SendAsync(calls(turn));
                await timer.WaitForNextTickAsync();
            }
        }

        output.WriteLine(await measuring);

        // Those that wait go first: room that is freed would have them all tried again.
        string[] pods = [Call.Pods(Shapes.Space), Call.Pods(Shapes.Before)];
        string[] paths = [.. pods.Select(path => $"{path}?fieldSelector=spec.nodeName%3D"), .. pods, ReplicaSets, Shapes.Services, $"/api/v1/nodes?labelSelector={Shapes.Passing}"];
        foreach (var path in paths)
        {
            await cluster.SendAsync(HttpMethod.Delete, path, null);
        }
    }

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
        var requests = pods.Select(Call.Create).ToList();
        var list = await cluster.Http.GetByteArrayAsync($"{Call.Pods(Shapes.Space)}?limit=1");
        var now = System.Text.Json.Nodes.JsonNode.Parse(list)!["metadata"]!["resourceVersion"];
        await using var watch = await cluster.Http.GetStreamAsync($"{Call.Pods(Shapes.Space)}?watch=true&resourceVersion={now}&fieldSelector={fieldSelector}");

        var (start, before, allocated) = (Stopwatch.GetTimestamp(), ProcessorTimes(), own?.Allocated());
        await Task.WhenAll(CountAsync(watch, sign, requests.Count), SendAsync(requests));
        return new Figures(
            name, requests.Count, Stopwatch.GetElapsedTime(start), [.. ProcessorTimes().Select((time, i) => (processes[i].Name, time - before[i]))], own?.Allocated() - allocated);
    }

    private List<TimeSpan> ProcessorTimes() => [.. processes.Select(p => p.Process.TotalProcessorTime)];

    private Task SendAsync(Call call) => cluster.SendAsync(call.Method, call.Path, call.Body);

    private Task SendAsync(IEnumerable<Call> calls) => Parallel.ForEachAsync(calls, s_callers, async (call, _) => await SendAsync(call));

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
