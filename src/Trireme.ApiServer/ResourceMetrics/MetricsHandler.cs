using System.Buffers;
using System.Globalization;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Trireme.Api;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Metrics.V1beta1;
using Trireme.Api.Schema;
using Trireme.Api.Selectors;
using Trireme.Api.Tables;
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
        var definition = BuiltInResources.Find(info.Group, info.Version, info.Resource)!;
        ResourceScope.Demand(definition, info);
        if (info.Verb is not ("get" or "list") || info.IsNamed != info.Verb is "get")
        {
            throw new ApiStatusException(ApiStatus.MethodNotAllowed());
        }

        if (definition.Namespaced && info.IsNamed && info.Namespace.Length == 0)
        {
            throw new ApiStatusException(ApiStatus.NotFoundPath());
        }

        var format = ResponseFormat.Negotiate(http.Request, hasMessage: false);
        var shape = format.Json();
        var items = definition.Namespaced ? await PodsAsync(definition, info, http.RequestAborted) : await NodesAsync(definition, info, http.RequestAborted);
        if (info.IsNamed && items.Count == 0)
        {
            throw new ApiStatusException(ApiStatus.NotFound(definition.GroupResource, definition.Namespaced ? $"{info.Namespace}/{info.Name}" : info.Name));
        }

        var body = Write(definition, shape, format.TableVersion, items, info.IsNamed, http.Request.Query["includeObject"].ToString());
        http.Response.ContentType = JsonAnswer.ContentType;
        await JsonAnswer.WriteAsync(http, Compression.Begin(http, body.Length) ? Compression.Gzip(body) : body);
    }

    private async Task<List<byte[]>> NodesAsync(ResourceDefinition definition, RequestInfo info, CancellationToken cancellationToken)
    {
        var nodes = Select("nodes", definition, info, static utf8 => ModelJson.Read<Node>(utf8.Span, s_fields));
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

    private async Task<List<byte[]>> PodsAsync(ResourceDefinition definition, RequestInfo info, CancellationToken cancellationToken)
    {
        var pods = Select("pods", definition, info, static utf8 => ModelJson.Read<Pod>(utf8.Span, s_fields)).Where(p => !string.IsNullOrEmpty(p.Spec?.NodeName)).ToList();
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
    private List<T> Select<T>(string resource, ResourceDefinition definition, RequestInfo info, Func<ReadOnlyMemory<byte>, T> read)
        where T : IKubernetesObject
    {
        var @namespace = info.Namespace.Length > 0 ? info.Namespace : null;
        if (info.IsNamed)
        {
            return reader.Get("", resource, @namespace, info.Name) is { } one ? [read(one.Json)] : [];
        }

        if (!LabelRequirements.TryParse(info.LabelSelector, out var labels, out var error)
            || !FieldRequirements.TryParse(info.FieldSelector, out var fields, out error)
            || !fields.TryBind(definition, out fields, out error))
        {
            throw new ApiStatusException(ApiStatus.BadRequest(error));
        }

        return
        [
            .. reader.List("", resource, @namespace)
                .Where(o => fields.Requirements.All(f => f.IsEqual == (f.Value == (f.Field == "metadata.name" ? o.Name : o.Namespace))))
                .Select(o => read(o.Json))
                .Where(o => labels.Matches(o.Metadata.Labels)),
        ];
    }

    private byte[] Write(ResourceDefinition definition, ResponseShape shape, string tableVersion, List<byte[]> items, bool isSingle, string includeObject)
    {
        if (isSingle && shape == ResponseShape.Object)
        {
            return items[0];
        }

        var buffer = new ArrayBufferWriter<byte>(4096);
        using var writer = new Utf8JsonWriter(buffer, DocumentWriter.Options);
        if (isSingle && shape == ResponseShape.PartialObjectMetadata)
        {
            WritePartial(writer, items[0]);
            writer.Flush();
            return buffer.WrittenSpan.ToArray();
        }

        writer.WriteStartObject();
        writer.WriteString("kind"u8, shape switch { ResponseShape.Table => "Table", ResponseShape.Object => definition.ListKind, _ => "PartialObjectMetadataList" });
        writer.WriteString("apiVersion"u8, shape == ResponseShape.Object ? definition.ApiVersion : tableVersion);
        writer.WriteStartObject("metadata"u8);
        writer.WriteEndObject();
        var table = new TableWriter(definition);
        if (shape == ResponseShape.Table)
        {
            table.WriteColumns(writer, withColumns: true);
        }

        writer.WriteStartArray(shape == ResponseShape.Table ? "rows"u8 : "items"u8);
        var include = includeObject switch { "None" => IncludeObject.None, "Object" => IncludeObject.Object, _ => IncludeObject.Metadata };
        foreach (var item in items)
        {
            switch (shape)
            {
                case ResponseShape.Table:
                    table.WriteRow(writer, item, time.GetUtcNow(), include, tableVersion);
                    break;
                case ResponseShape.PartialObjectMetadata:
                    WritePartial(writer, item);
                    break;
                default:
                    writer.WriteRawValue(item, skipInputValidation: true);
                    break;
            }
        }

        writer.WriteEndArray();
        writer.WriteEndObject();
        writer.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    private static void WritePartial(Utf8JsonWriter writer, byte[] item)
    {
        writer.WriteStartObject();
        writer.WriteString("kind"u8, "PartialObjectMetadata"u8);
        writer.WriteString("apiVersion"u8, "meta.k8s.io/v1"u8);
        writer.WritePropertyName("metadata"u8);
        writer.WriteRawValue(ObjectScanner.GetRaw(item, "metadata"), skipInputValidation: true);
        writer.WriteEndObject();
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
