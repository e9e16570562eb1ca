using System.Text.Json;

namespace Trireme.Bench.Macro;

/// <summary>Pods as they are in a cluster at work: with environment, probes, volumes, an owner, and a status that a kubelet has written. No kubelet runs them.</summary>
internal static class RunningPods
{
    private const int Nodes = 100;

    // A namespace takes a gigabyte.
    private const int PerNamespace = 50_000;

    private static readonly ParallelOptions s_callers = new() { MaxDegreeOfParallelism = 16 };

    private static readonly string s_environment = string.Join(',', Enumerable.Range(0, 12).Select(n =>
        $$"""{"name":"SERVICE_SETTING_{{n}}","value":"https://service-{{n}}.example.svc.cluster.local:8443/path"}"""));

    /// <summary>Creates them in namespaces of their own, spread over nodes that only exist as objects.</summary>
    /// <returns>The nodes' signs of life, which go on until <paramref name="stop"/>.</returns>
    public static async Task<Task> CreateAsync(ClusterUnderTest cluster, int count, CancellationToken stop)
    {
        var owners = new List<string>();
        for (var n = 0; n < count; n += PerNamespace)
        {
            await cluster.SendAsync(HttpMethod.Post, "/api/v1/namespaces", $$$"""{"metadata":{"name":"bench-{{{n / PerNamespace}}}"}}""");
            await cluster.SendAsync(HttpMethod.Post, $"{NamespaceOf(n)}/serviceaccounts", """{"metadata":{"name":"default"}}""");
            await cluster.SendAsync(HttpMethod.Post, $"{NamespaceOf(n)}/configmaps", """{"metadata":{"name":"owner"}}""");
            using var owner = JsonDocument.Parse(await cluster.Http.GetStringAsync($"{NamespaceOf(n)}/configmaps/owner", stop));
            owners.Add(owner.RootElement.GetProperty("metadata").GetProperty("uid").GetString()!);
        }

        await Parallel.ForEachAsync(Enumerable.Range(0, Nodes), s_callers, async (n, _) =>
        {
            await cluster.SendAsync(HttpMethod.Post, "/api/v1/nodes", $$$$"""{"metadata":{"name":"bench-{{{{n}}}}"}}""");
            await cluster.SendAsync(HttpMethod.Put, $"/api/v1/nodes/bench-{n}/status", $$$$"""
                {"apiVersion":"v1","kind":"Node","metadata":{"name":"bench-{{{{n}}}}"},"status":{"allocatable":{"cpu":"64","memory":"256Gi","pods":"250"},
                "conditions":[{"type":"Ready","status":"True","reason":"Bench","lastHeartbeatTime":"2099-01-01T00:00:00Z"}]}}
                """);
        });
        var heartbeats = Measurements.HeartbeatsAsync(cluster, Nodes, stop);
        await Parallel.ForEachAsync(Enumerable.Range(0, count), s_callers, async (n, _) =>
        {
            await cluster.SendAsync(HttpMethod.Post, $"{NamespaceOf(n)}/pods", Pod(n, owners[n / PerNamespace]));
            await cluster.SendAsync(HttpMethod.Patch, $"{NamespaceOf(n)}/pods/web-{n}/status", Status(n));
        });
        return heartbeats;
    }

    private static string NamespaceOf(int n) => $"/api/v1/namespaces/bench-{n / PerNamespace}";

    private static string Pod(int n, string owner) => $$$$"""
        {"metadata":{"name":"web-{{{{n}}}}","labels":{"app":"web-{{{{n % 200}}}}","pod-template-hash":"5d5cb97b5f","tier":"front"},
        "annotations":{"prometheus.io/scrape":"true","checksum/config":"0f3bd3f9a1d84b1a3f4d9c3b1cfa4f2e1be7c1e1c0c5b1b3a9b7ffb5d9b1b0aa"},
        "ownerReferences":[{"apiVersion":"v1","kind":"ConfigMap","name":"owner","uid":"{{{{owner}}}}"}]},
        "spec":{"nodeName":"bench-{{{{n % Nodes}}}}","securityContext":{"runAsNonRoot":true,"runAsUser":1000},
        "containers":[{"name":"web","image":"registry.example.com/shop/web:v1.{{{{n % 20}}}}.0","args":["--listen=:8080","--verbose"],"ports":[{"name":"http","containerPort":8080}],
        "env":[{{{{s_environment}}}}],"resources":{"requests":{"cpu":"100m","memory":"64Mi"},"limits":{"memory":"128Mi"}},
        "readinessProbe":{"httpGet":{"path":"/ready","port":"http"}},"livenessProbe":{"httpGet":{"path":"/live","port":"http"}},
        "volumeMounts":[{"name":"config","mountPath":"/etc/web"},{"name":"cache","mountPath":"/var/cache/web"}]}],
        "volumes":[{"name":"config","configMap":{"name":"web"}},{"name":"cache","emptyDir":{}}]}}
        """;

    private static string Status(int n) => $$$$"""
        {"status":{"phase":"Running","hostIP":"10.0.0.{{{{n % Nodes}}}}","podIP":"10.{{{{n >> 16}}}}.{{{{(n >> 8) & 255}}}}.{{{{n & 255}}}}","podIPs":[{"ip":"10.{{{{n >> 16}}}}.{{{{(n >> 8) & 255}}}}.{{{{n & 255}}}}"}],"startTime":"2026-01-01T00:00:00Z",
        "conditions":[{{{{string.Join(',', new[] { "PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled" }.Select(t => $$"""{"type":"{{t}}","status":"True","lastTransitionTime":"{{new DateTime(2026, 1, 1).AddSeconds(n):s}}Z"}"""))}}}}],
        "containerStatuses":[{"name":"web","image":"registry.example.com/shop/web:v1.{{{{n % 20}}}}.0","imageID":"registry.example.com/shop/web@sha256:{{{{n:x64}}}}",
        "containerID":"containerd://{{{{n:x64}}}}","ready":true,"started":true,"restartCount":0,"state":{"running":{"startedAt":"2026-01-01T00:00:00Z"}}}]}}
        """;
}
