using System.Text;
using Trireme.Api.Documents;
using Trireme.Storage;
using Trireme.Storage.InMemory;
using Trireme.Storage.Sqlite;

namespace Trireme.Bench;

/// <summary>The watch cache of a large cluster: how soon it is filled, and how many changes go through it. Too large to be repeated, and so no benchmarks.</summary>
internal static class CacheMeasurements
{
    private const int Nodes = 10_000;
    private const int PodsPerNamespace = 3000;
    private const int Batch = 100;

    // What stands where each copy has something of its own.
    private const string Name = "the-name";
    private const string Namespace = "the-namespace";
    private const string Node = "the-node";

    private const string Pod = """
        metadata:
          name: the-name
          labels: {app: web, pod-template-hash: 5d5cb97b5f}
          ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-5d5cb97b5f, uid: 3f0c5a52-7d0e-4a53-9f43-0b1d7e1f6c11, controller: true}]
        spec:
          nodeName: the-node
          containers: [{name: web, image: 'registry.example.com/web:1', ports: [{containerPort: 8080}], resources: {requests: {cpu: 100m, memory: 64Mi}}}]
        """;

    private const string Status = """
        {"status":{"phase":"Running","hostIP":"10.0.0.1","podIP":"10.1.0.1","podIPs":[{"ip":"10.1.0.1"}],"startTime":"2026-01-01T00:00:00Z","conditions":[
        {"type":"Initialized","status":"True","lastTransitionTime":"2026-01-01T00:00:00Z"},{"type":"Ready","status":"True","lastTransitionTime":"2026-01-01T00:00:00Z"},
        {"type":"ContainersReady","status":"True","lastTransitionTime":"2026-01-01T00:00:00Z"},{"type":"PodScheduled","status":"True","lastTransitionTime":"2026-01-01T00:00:00Z"}],
        "containerStatuses":[{"name":"web","image":"registry.example.com/web:1","imageID":"","ready":true,"restartCount":0,"state":{"running":{"startedAt":"2026-01-01T00:00:00Z"}}}]}}
        """;

    private const string Lease = """
        metadata: {name: the-name, ownerReferences: [{apiVersion: v1, kind: Node, name: the-name, uid: 3f0c5a52-7d0e-4a53-9f43-0b1d7e1f6c11}]}
        spec: {holderIdentity: the-name, leaseDurationSeconds: 40, renewTime: '2026-01-01T00:00:00.000000Z'}
        """;

    private static readonly TimeProvider s_clock = TimeProvider.System;

    /// <summary>From the opening of an embedded store with so many pods until the caches, and the graph that authorizes nodes, have them all.</summary>
    public static async Task FillAsync(int pods)
    {
        var options = new SqliteStoreOptions { Directory = Directory.CreateTempSubdirectory("trireme-bench").FullName };
        try
        {
            var sample = await SampleAsync("pods");
            await using (var store = SqliteStore.Open(options, s_clock))
            {
                await PutAsync(store, Copies("pods", sample, pods));
                await store.CompactAsync(await store.CurrentRevisionAsync());
            }

            // The first run pays for compiling.
            for (var run = 0; run < 3; run++)
            {
                GC.Collect();
                var (began, used) = (s_clock.GetTimestamp(), Environment.CpuUsage.TotalTime);
                await using var bench = new RegistryBench(SqliteStore.Open(options, s_clock));
                await bench.WaitUntilCurrentAsync();
                var (seconds, processor) = (s_clock.GetElapsedTime(began).TotalSeconds, (Environment.CpuUsage.TotalTime - used).TotalSeconds);
                Console.WriteLine($"{pods} pods of {sample.Length} bytes: filled in {seconds:0.00} s ({processor:0.00} s of processor), {GC.GetTotalMemory(true) >> 20} MB of heap");
            }
        }
        finally
        {
            Directory.Delete(options.Directory, recursive: true);
        }
    }

    /// <summary>Changes of objects chosen by chance, from the store's watch to the last byte that a watcher of all of them is sent.</summary>
    /// <param name="resource"><c>pods</c> or <c>leases</c>.</param>
    /// <param name="objects">How many there are.</param>
    /// <param name="changes">How many are made.</param>
    /// <param name="nodes">So many nodes watch their own pods meanwhile.</param>
    public static async Task ChangeAsync(string resource, int objects, int changes, int nodes)
    {
        var store = new ScriptedStore(new InMemoryStore());
        List<Operation> copies = [.. Copies(resource, await SampleAsync(resource), objects)];
        await PutAsync(store, copies);
        var revision = await store.CurrentRevisionAsync();
        await using var bench = new RegistryBench(store);
        await bench.WaitUntilCurrentAsync();

        // A watcher that lags too far is ended: so many changes are under way at most.
        const int Window = 4000;
        using var room = new SemaphoreSlim(Window);
        using var stop = new CancellationTokenSource();
        var (query, seen, all) = ($"?watch=true&resourceVersion={revision}", 0, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        await using var watcher = new CountingStream(count =>
        {
            _ = count > 0 ? room.Release(count) : 0;
            _ = (seen += count) == changes && all.TrySetResult();
        });
        List<Task> watches =
        [
            bench.SendAsync("GET", $"{PathOf(resource)}/{resource}", query, null, "", watcher, stop.Token),
            .. Enumerable.Range(0, nodes).Select(node => bench.GetAsync($"{query}&fieldSelector=spec.nodeName%3Dnode-{node}", Stream.Null, stop.Token)),
        ];
        var (began, used) = (0L, TimeSpan.Zero);
        store.Script = ScriptAsync();
        await all.Task;
        var (seconds, processor) = (s_clock.GetElapsedTime(began).TotalSeconds, (Environment.CpuUsage.TotalTime - used).TotalMicroseconds);
        Console.WriteLine($"{objects} {resource} of {copies[0].Value!.Value.Length} bytes, {nodes} nodes watch: {changes / seconds:0} changes/s ({processor / changes:0.0} µs of processor each)");
        await stop.CancelAsync();
        await Task.WhenAll(watches).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        async IAsyncEnumerable<WatchBatch> ScriptAsync()
        {
            (began, used) = (s_clock.GetTimestamp(), Environment.CpuUsage.TotalTime);
            var random = new Random(1);
            foreach (var batch in Enumerable.Range(0, changes).Chunk(Batch))
            {
                var events = new List<StoreEvent>(Batch);
                foreach (var (key, value) in batch.Select(_ => copies[random.Next(objects)]))
                {
                    await room.WaitAsync();
                    revision = new Revision(revision.Value + 1);
                    events.Add(new StoreEvent(key, new StoredEntry(key, value!.Value, default, revision), revision));
                }

                yield return new WatchBatch(events, revision);
            }
        }
    }

    /// <summary>What nodes cost a cache that is full: the list of one node's pods, and a watch of them that is open and idle. Sockets and TLS are not in it.</summary>
    public static async Task NodesAsync(int pods)
    {
        var store = new InMemoryStore();
        var sample = await SampleAsync("pods");
        await PutAsync(store, Copies("pods", sample, pods));
        var empty = GC.GetTotalMemory(true);
        await using var bench = new RegistryBench(store);
        await bench.WaitUntilCurrentAsync();
        var full = GC.GetTotalMemory(true);
        Console.WriteLine($"{pods} pods of {sample.Length} bytes: {(full - empty) / pods} bytes of heap each");

        var began = s_clock.GetTimestamp();
        for (var node = 0; node < Nodes / 10; node++)
        {
            await bench.GetAsync($"?resourceVersion=0&fieldSelector=spec.nodeName%3Dnode-{node}", Stream.Null, CancellationToken.None);
        }

        Console.WriteLine($"the list of a node: {s_clock.GetElapsedTime(began).TotalMicroseconds / (Nodes / 10):0} µs");

        using var stop = new CancellationTokenSource();
        var (revision, listed) = (await store.CurrentRevisionAsync(), GC.GetTotalMemory(true));
        List<Task> watches = [.. Enumerable.Range(0, Nodes).Select(node => bench.GetAsync($"?watch=true&resourceVersion={revision}&fieldSelector=spec.nodeName%3Dnode-{node}", Stream.Null, stop.Token))];
        Console.WriteLine($"the watch of a node: {(GC.GetTotalMemory(true) - listed) / Nodes} bytes of heap");
        await stop.CancelAsync();
        await Task.WhenAll(watches).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static string PathOf(string resource) => resource == "pods" ? "/api/v1" : "/apis/coordination.k8s.io/v1";

    /// <summary>A running pod, or a node's Lease, as a server stores it: with defaults and the owners of its fields.</summary>
    private static async Task<string> SampleAsync(string resource)
    {
        await using var bench = new RegistryBench();
        await bench.WaitUntilCurrentAsync();
        await SendAsync("POST", "/api/v1/namespaces", "application/yaml", $"metadata: {{name: {Namespace}}}");
        await SendAsync("POST", $"/api/v1/namespaces/{Namespace}/serviceaccounts", "application/yaml", "metadata: {name: default}");
        var path = $"{PathOf(resource)}/namespaces/{Namespace}/{resource}";
        var made = await SendAsync("POST", path, "application/yaml", resource == "pods" ? Pod : Lease);
        return resource == "pods" ? await SendAsync("PATCH", $"{path}/{Name}/status", "application/merge-patch+json", Status) : made;

        async Task<string> SendAsync(string method, string target, string type, string content)
        {
            using var answer = new MemoryStream();
            await bench.SendAsync(method, target, "?fieldManager=bench", type, content, answer);
            return Encoding.UTF8.GetString(ApiDocument.Parse(answer.ToArray()).ToStoredUtf8());
        }
    }

    private static IEnumerable<Operation> Copies(string resource, string sample, int count) => Enumerable.Range(0, count).Select(n =>
    {
        var (@namespace, name) = ($"load-{n / PodsPerNamespace}", $"web-5d5cb97b5f-{n:D6}");
        var json = new StringBuilder(sample).Replace(Namespace, @namespace).Replace(Name, name).Replace(Node, $"node-{n % Nodes}").ToString();
        return Operation.Put($"/registry/{(resource == "pods" ? "" : "coordination.k8s.io/")}{resource}/{@namespace}/{name}", Encoding.UTF8.GetBytes(json));
    });

    private static async Task PutAsync(IRevisionedStore store, IEnumerable<Operation> puts)
    {
        foreach (var batch in puts.Chunk(Transaction.MaxOperations))
        {
            await store.CommitAsync(new Transaction([], batch));
        }
    }
}
