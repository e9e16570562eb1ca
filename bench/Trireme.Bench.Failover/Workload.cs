using Trireme.Api;
using Trireme.Api.Pods;
using Trireme.Cluster.Images;

namespace Trireme.Bench.Failover;

/// <summary>A web server behind a NodePort, without tolerations or spread constraints.</summary>
internal sealed record Workload(string Name, int NodePort)
{
    public int Replicas { get; init; } = 1;

    /// <summary>A StatefulSet that opts in to self-fencing, instead of a Deployment.</summary>
    public bool IsFenced { get; init; }

    public string? PreferredNode { get; init; }

    public string? PriorityClass { get; init; }

    /// <summary>Whether it mounts a replicated volume of its own.</summary>
    public bool HasVolume { get; init; }

    public string Image { get; init; } = TriremeImages.TriremeReference;

    public string Selector => $"app={Name}";

    public async Task DeployAsync(BenchLab lab, CancellationToken cancellationToken)
    {
        await lab.KubectlAsync(["apply", "--validate=false", "-f", "-"], Manifest(), cancellationToken);
        await Wait.UntilAsync(
            $"{Name} is ready",
            async () => (await ReadyNodesAsync(lab, cancellationToken)).Count == Replicas,
            cancellationToken
        );
    }

    public Task DeleteAsync(BenchLab lab, CancellationToken cancellationToken) =>
        lab.KubectlAsync(["delete", "-f", "-"], Manifest(), cancellationToken);

    /// <summary>The node of each ready pod.</summary>
    public async Task<List<string>> ReadyNodesAsync(BenchLab lab, CancellationToken cancellationToken) =>
        [
            .. (await lab.PodsAsync(Selector, cancellationToken))
                .Where(pod => pod.IsReady())
                .Select(pod => pod.Spec!.NodeName!),
        ];

    public async Task<bool> IsSpreadAsync(BenchLab lab, CancellationToken cancellationToken)
    {
        var nodes = await ReadyNodesAsync(lab, cancellationToken);
        return FailoverChecks.IsSpread(nodes, Replicas);
    }

    public string Manifest()
    {
        var affinity = PreferredNode is null
            ? ""
            : "nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, preference: "
                + $"{{matchFields: [{{key: metadata.name, operator: In, values: [{PreferredNode}]}}]}}}}]}}";
        var claim = $$"""
            apiVersion: v1
            kind: PersistentVolumeClaim
            metadata: { name: {{Name}} }
            spec: { storageClassName: replicated, accessModes: [ReadWriteOnce], resources: { requests: { storage: 32Mi } } }
            """;
        return $$"""
            {{(HasVolume ? claim : "")}}
            ---
            apiVersion: apps/v1
            kind: {{(IsFenced ? "StatefulSet" : "Deployment")}}
            metadata: { name: {{Name}} }
            spec:
              replicas: {{Replicas}}
              selector: { matchLabels: { app: {{Name}} } }
              template:
                metadata:
                  labels: { app: {{Name}} }
                  annotations: { {{(IsFenced ? $"{FailoverAnnotations.Failover}: {FailoverAnnotations.Fence}" : "")}} }
                spec:
                  affinity: { {{affinity}} }
                  priorityClassName: "{{PriorityClass}}"
                  volumes: [{{(HasVolume ? $"{{ name: data, persistentVolumeClaim: {{ claimName: {Name} }} }}" : "")}}]
                  containers:
                  - name: web
                    image: {{Image}}
                    args: [demo]
                    volumeMounts: [{{(HasVolume ? "{ name: data, mountPath: /data }" : "")}}]
                    readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1 }
            ---
            apiVersion: v1
            kind: Service
            metadata: { name: {{Name}} }
            spec:
              type: NodePort
              selector: { app: {{Name}} }
              ports: [{ port: 8080, nodePort: {{NodePort}} }]
            """;
    }
}
