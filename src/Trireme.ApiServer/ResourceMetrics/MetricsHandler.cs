using System.Globalization;
using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Metrics.V1beta1;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.ResourceMetrics;

/// <summary>Serves <c>metrics.k8s.io</c>: what nodes and pods use at the moment, for <c>kubectl top</c> and autoscalers.</summary>
/// <remarks>
/// Pods and nodes come from the caches and their usage from the kubelets, so that a node speaks only for the pods that are bound to it. Who does not answer is
/// missing from lists.
/// </remarks>
internal sealed class MetricsHandler(IResourceReader reader, UsageCollector collector, TimeProvider time)
{
    /// <summary>The API group.</summary>
    public const string Group = "metrics.k8s.io";

    private static readonly Projection s_fields = Projection.Parse("metadata{name namespace labels} spec{nodeName}");

    /// <summary>Answers a request for <c>nodes</c> or <c>pods</c> of the group.</summary>
    /// <exception cref="ApiStatusException">The request is refused, or the object has no metrics.</exception>
    public async Task HandleAsync(HttpContext http, RequestInfo info)
    {
        var response = new ComputedResponse(http, info, time);
        await response.WriteAsync(info.Resource == "pods" ? await PodsAsync(response, info, http.RequestAborted) : await NodesAsync(response, info, http.RequestAborted));
    }

    private async Task<List<byte[]>> NodesAsync(ComputedResponse response, RequestInfo info, CancellationToken cancellationToken)
    {
        var nodes = Select("nodes", response, info, static utf8 => ModelJson.Read<Node>(utf8.Span, s_fields));
        var usages = await Task.WhenAll(nodes.Select(n => collector.OfAsync(n.Metadata.Name!, cancellationToken)));
        return
        [
            .. nodes.Zip(usages).Where(n => n.Second?.Node is not null).Select(n => ModelJson.ToUtf8(new NodeMetrics
            {
                Metadata = MetadataOf(n.First),
                Timestamp = n.Second!.Node!.Time,
                Window = Text(n.Second.Node.Window),
                Usage = UsageOf(n.Second.Node),
            })),
        ];
    }

    private async Task<List<byte[]>> PodsAsync(ComputedResponse response, RequestInfo info, CancellationToken cancellationToken)
    {
        var pods = Select("pods", response, info, static utf8 => ModelJson.Read<Pod>(utf8.Span, s_fields)).Where(p => !string.IsNullOrEmpty(p.Spec?.NodeName)).ToList();
        var nodes = pods.Select(p => p.Spec!.NodeName!).Distinct(StringComparer.Ordinal).ToList();
        var usages = await Task.WhenAll(nodes.Select(n => collector.OfAsync(n, cancellationToken)));
        var byNode = nodes.Zip(usages).ToDictionary(n => n.First, n => n.Second, StringComparer.Ordinal);
        var items = new List<byte[]>();
        foreach (var pod in pods)
        {
            if (byNode[pod.Spec!.NodeName!]?.Pods.GetValueOrDefault((pod.Metadata.Namespace!, pod.Metadata.Name!)) is not { Count: > 0 } containers)
            {
                continue;
            }

            // What holds for the whole pod is the earliest of what its containers say.
            items.Add(ModelJson.ToUtf8(new PodMetrics
            {
                Metadata = MetadataOf(pod),
                Timestamp = containers.Min(c => c.Rate.Time),
                Window = Text(containers.Max(c => c.Rate.Window)),
                Containers = [.. containers.Select(c => new ContainerMetrics { Name = c.Name, Usage = UsageOf(c.Rate) })],
            }));
        }

        return items;
    }

    /// <summary>The objects that a request is about.</summary>
    private List<T> Select<T>(string resource, ComputedResponse response, RequestInfo info, Func<ReadOnlyMemory<byte>, T> read)
        where T : IKubernetesObject
    {
        var @namespace = info.Namespace.Length > 0 ? info.Namespace : null;
        if (info.IsNamed)
        {
            return reader.Get("", resource, @namespace, info.Name) is { } one ? [read(one.Json)] : [];
        }

        return
        [
            .. reader.List("", resource, @namespace)
                .Where(o => response.SelectsName(o.Namespace, o.Name))
                .Select(o => read(o.Json))
                .Where(o => response.SelectsLabels(o.Metadata.Labels)),
        ];
    }

    private ObjectMeta MetadataOf(IKubernetesObject obj) => new()
    {
        Name = obj.Metadata.Name,
        Namespace = obj.Metadata.Namespace,
        Labels = obj.Metadata.Labels,
        CreationTimestamp = time.GetUtcNow(),
    };

    private static Dictionary<string, Quantity> UsageOf(UsageRate rate) => new()
    {
        ["cpu"] = Quantity.Of(decimal.Round(rate.Cores, 9)),
        ["memory"] = Quantity.Of(rate.MemoryBytes, QuantityFormat.BinarySI),
    };

    private static string Text(TimeSpan window) => window.TotalSeconds.ToString("0.###", CultureInfo.InvariantCulture) + "s";
}
