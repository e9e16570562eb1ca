using Trireme.Api;
using Trireme.Api.Apply;
using Trireme.Api.Defaulting;
using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Webhooks;

namespace Trireme.ApiServer.Registry;

/// <summary>
/// One served version of a custom resource. What is stored gets the defaults that its version has by now; then it is renamed, or converted by the definition's webhook, and pruned.
/// </summary>
internal sealed class CustomConverter : IVersionConverter, IKindVersions
{
    private const int ObjectsPerCall = 20;
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(30);

    private readonly ResourceDefinition _served;
    private readonly Dictionary<string, Lazy<SchemaNode>> _schemas = [];
    private readonly ApiObject? _webhook;
    private readonly WebhookClient? _client;
    private readonly bool _hasDefaults;

    public CustomConverter(ResourceDefinition served, IResourceReader reader, TimeProvider time)
    {
        (_served, _webhook, _hasDefaults) = (served, WebhookOf(served), HasDefaults(served));
        _client = _webhook is null ? null : new WebhookClient(_webhook.GetObject("clientConfig") ?? [], reader, time);
        foreach (var version in served.CustomSpec?.GetArray("versions")?.Objects ?? [])
        {
            _schemas[$"{served.Group}/{version.GetString("name")}"] = new(() =>
                (version.GetString("name") != served.Version && version.Find("schema", "openAPIV3Schema") is ApiObject schema ? ResourceSchema.FromOpenApi(schema) : served.Schema).Root);
        }
    }

    public bool HasWebhook => _client is not null;

    /// <summary>Whether what is stored reads the same under both.</summary>
    public static bool AreAlike(ResourceDefinition a, ResourceDefinition b) => ApiNode.DeepEquals(a.CustomSpec, b.CustomSpec)
        || new[] { a, b }.All(d => d.CustomSpec?.GetArray("versions")?.Count == 1 && WebhookOf(d) is null && !HasDefaults(d));

    public async ValueTask<ApiDocument> ToServedAsync(ApiDocument stored, CancellationToken cancellationToken) =>
        (await ConvertAsync([Defaulted(stored)], _served.ApiVersion, cancellationToken))[0];

    public async ValueTask<ApiDocument> ToStoredAsync(ApiDocument served, CancellationToken cancellationToken) =>
        (await ConvertAsync([served], _served.StorageKind.ApiVersion, cancellationToken))[0];

    /// <summary>For a cache, without a webhook. What is stored as it is served is not touched.</summary>
    public ReadOnlyMemory<byte> ToServed(ReadOnlyMemory<byte> stored) => !_hasDefaults && ObjectScanner.TextEquals(stored.Span, ["apiVersion"], _served.ApiVersion)
        ? stored
        : Renamed(Defaulted(ApiDocument.Parse(stored.Span)), _served.ApiVersion).ToUtf8();

    /// <summary>For a cache, with one.</summary>
    public async Task<IReadOnlyList<byte[]>> ToServedAsync(IEnumerable<ReadOnlyMemory<byte>> stored, CancellationToken cancellationToken)
    {
        var served = new List<byte[]>();
        foreach (var some in stored.Select(bytes => Defaulted(ApiDocument.Parse(bytes.Span))).Chunk(ObjectsPerCall))
        {
            served.AddRange((await ConvertAsync(some, _served.ApiVersion, cancellationToken)).Select(obj => obj.ToUtf8()));
        }

        return served;
    }

    /// <inheritdoc/>
    public SchemaNode? SchemaOf(string apiVersion) => _schemas.GetValueOrDefault(apiVersion)?.Value;

    // Without a webhook nothing is pruned: a field that only one version has keeps its owner on the way through another.
    ValueTask<ApiDocument[]> IKindVersions.ConvertAsync(ApiDocument[] objects, string apiVersion, CancellationToken cancellationToken) =>
        HasWebhook ? ConvertAsync(objects, apiVersion, cancellationToken) : new(Array.ConvertAll(objects, o => new ApiDocument(o.Root) { ApiVersion = apiVersion }));

    private static ApiObject? WebhookOf(ResourceDefinition resource) => resource.CustomSpec?.Find("conversion", "webhook")?.AsObject();

    private static bool HasDefaults(ResourceDefinition resource) => resource.CustomSpec?.ToUtf8().AsSpan().IndexOf("\"default\":"u8) >= 0;

    private ApiDocument Defaulted(ApiDocument stored)
    {
        if (_hasDefaults && _schemas.TryGetValue(stored.ApiVersion, out var schema))
        {
            ObjectDefaults.Apply(stored.Root, schema.Value);
        }

        return stored;
    }

    private ApiDocument Renamed(ApiDocument obj, string apiVersion) => obj.ApiVersion == apiVersion ? obj : Pruned(new ApiDocument(obj.Root) { ApiVersion = apiVersion });

    private ApiDocument Pruned(ApiDocument obj)
    {
        ObjectDecoder.Decode(obj.Root, _schemas[obj.ApiVersion].Value, isCustom: true);
        return obj;
    }

    /// <exception cref="ApiStatusException">The webhook fails.</exception>
    private async ValueTask<ApiDocument[]> ConvertAsync(ApiDocument[] objects, string apiVersion, CancellationToken cancellationToken)
    {
        var others = Array.FindAll(objects, o => o.ApiVersion != apiVersion);
        if (_client is null || others.Length == 0)
        {
            return Array.ConvertAll(objects, o => Renamed(o, apiVersion));
        }

        try
        {
            var request = new ApiObject { ["desiredAPIVersion"] = apiVersion, ["objects"] = new ApiArray(others.Select(o => o.Root)) };
            var response = await _client.ReviewAsync(("apiextensions.k8s.io", "ConversionReview"), _webhook!.GetArray("conversionReviewVersions"), request, s_patience, cancellationToken);
            var converted = new Queue<ApiObject>(response.GetArray("convertedObjects")?.Objects ?? []);
            return response["result"]?["status"]?.AsString() != "Success" ? throw new WebhookException(response["result"]?["message"]?.AsString() ?? "response.result.status was not 'Success'")
                : converted.Count != others.Length ? throw new WebhookException($"returned {converted.Count} objects, expected {others.Length}")
                : Array.ConvertAll(objects, o => o.ApiVersion == apiVersion ? o : Checked(new ApiDocument(converted.Dequeue()), o, apiVersion));
        }
        catch (WebhookException e)
        {
            throw new ApiStatusException(new ApiStatus { Code = 500, Message = $"conversion webhook for {GroupVersionKind.Of(others[0])} failed: {e.Message}" });
        }
    }

    // Of the metadata it may change labels and annotations.
    private ApiDocument Checked(ApiDocument converted, ApiDocument original, string apiVersion)
    {
        var (labels, annotations) = (converted.Metadata.Labels, converted.Metadata.Annotations);
        if ((converted.ApiVersion, converted.Kind, converted.Metadata.Name, converted.Metadata.Uid) != (apiVersion, original.Kind, original.Metadata.Name, original.Metadata.Uid)
            || (labels ?? []).Concat(annotations ?? []).Any(entry => entry.Value.AsString() is null) || converted.Root.Any(f => f.Key != "metadata" && f.Value.IsDeeperThan(JsonDepth.Intake)))
        {
            throw new WebhookException($"returned invalid object: it must be {original.Kind} \"{original.Metadata.Name}\" of {apiVersion}, with the same uid");
        }

        var metadata = original.Root.GetOrAddObject("metadata");
        (metadata["labels"], metadata["annotations"], converted["metadata"]) = (labels, annotations, metadata);
        return Pruned(converted);
    }
}
