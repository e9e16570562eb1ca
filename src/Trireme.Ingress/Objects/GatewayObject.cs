using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Routes;

namespace Trireme.Ingress.Objects;

/// <summary>An object of Gateway API. Its kinds are custom resources that the user installs: of a spec the part is read that is acted on, with the specification's defaults.</summary>
internal abstract class GatewayObject<TSpec> : IGatewayObject
    where TSpec : class, new()
{
    private RawJson? _spec;
    private RawJson? _status;

    public string? ApiVersion { get; set; }

    public string? Kind { get; set; }

    public ObjectMeta Metadata { get; set; } = new();

    public TSpec Spec { get; private set; } = new();

    public ApiNode? RawSpec => field ??= _spec is { } spec ? ApiNode.Parse(spec.Utf8.Span) : null;

    /// <summary>A copy of the status, with all that others have written there.</summary>
    public JsonObject ReadStatus() => (_status is { } status ? JsonNode.Parse(status.Utf8.Span) as JsonObject : null) ?? [];

    public void Write(Utf8JsonWriter writer)
    {
        writer.WriteStartObject();
        writer.WriteString("apiVersion"u8, ApiVersion);
        writer.WriteString("kind"u8, Kind);
        writer.WritePropertyName("metadata"u8);
        Metadata.Write(writer);
        if (_spec is { } spec)
        {
            writer.WritePropertyName("spec"u8);
            spec.Write(writer);
        }

        writer.WriteEndObject();
    }

    protected static T Read<T>(ref ModelReader reader, JsonTypeInfo<TSpec> spec)
        where T : GatewayObject<TSpec>, IKubernetesObject<T>, new()
    {
        var value = new T { ApiVersion = T.Resource.ApiVersion, Kind = T.Resource.Kind };
        reader.BeginObject();
        while (reader.NextProperty())
        {
            if (reader.PropertyName.SequenceEqual("metadata"u8))
            {
                reader.Advance();
                value.Metadata = ObjectMeta.Read(ref reader);
            }
            else if (reader.PropertyName.SequenceEqual("spec"u8))
            {
                reader.Advance();
                value._spec = reader.ReadRaw();
                value.Spec = JsonSerializer.Deserialize(value._spec.Value.Utf8.Span, spec) ?? new();
            }
            else if (reader.PropertyName.SequenceEqual("status"u8))
            {
                reader.Advance();
                value._status = reader.ReadRaw();
            }
            else
            {
                reader.SkipProperty();
            }
        }

        return value;
    }
}

internal static class GatewayApi
{
    public const string Group = GatewayDocument.Group;

    /// <summary>On what is made for a Gateway.</summary>
    public const string NameLabel = Group + "/gateway-name";
}

internal sealed class GatewayClass : GatewayObject<GatewayClassSpec>, IKubernetesObject<GatewayClass>
{
    public static ResourceInfo Resource { get; } = new(GatewayApi.Group, "v1", "GatewayClass", "gatewayclasses", false);

    public static GatewayClass Read(ref ModelReader reader) => Read<GatewayClass>(ref reader, GatewayJson.Default.GatewayClassSpec);
}

internal sealed class Gateway : GatewayObject<GatewaySpec>, IKubernetesObject<Gateway>
{
    public static ResourceInfo Resource { get; } = new(GatewayApi.Group, "v1", "Gateway", "gateways", true);

    public static Gateway Read(ref ModelReader reader) => Read<Gateway>(ref reader, GatewayJson.Default.GatewaySpec);
}

internal sealed class HttpRoute : GatewayObject<RouteSpec>, IKubernetesObject<HttpRoute>
{
    public static ResourceInfo Resource { get; } = new(GatewayApi.Group, "v1", "HTTPRoute", "httproutes", true);

    public static HttpRoute Read(ref ModelReader reader) => Read<HttpRoute>(ref reader, GatewayJson.Default.RouteSpec);
}

internal sealed class GrpcRoute : GatewayObject<RouteSpec>, IKubernetesObject<GrpcRoute>
{
    public static ResourceInfo Resource { get; } = new(GatewayApi.Group, "v1", "GRPCRoute", "grpcroutes", true);

    public static GrpcRoute Read(ref ModelReader reader) => Read<GrpcRoute>(ref reader, GatewayJson.Default.RouteSpec);
}

internal sealed class TlsRoute : GatewayObject<RouteSpec>, IKubernetesObject<TlsRoute>
{
    public static ResourceInfo Resource { get; } = new(GatewayApi.Group, "v1", "TLSRoute", "tlsroutes", true);

    public static TlsRoute Read(ref ModelReader reader) => Read<TlsRoute>(ref reader, GatewayJson.Default.RouteSpec);
}

internal sealed class BackendTlsPolicy : GatewayObject<BackendTlsPolicySpec>, IKubernetesObject<BackendTlsPolicy>
{
    public static ResourceInfo Resource { get; } = new(GatewayApi.Group, "v1", "BackendTLSPolicy", "backendtlspolicies", true);

    public static BackendTlsPolicy Read(ref ModelReader reader) => Read<BackendTlsPolicy>(ref reader, GatewayJson.Default.BackendTlsPolicySpec);
}

/// <summary>In the version that every release of Gateway API since 1.0 serves.</summary>
internal sealed class ReferenceGrant : GatewayObject<GrantSpec>, IKubernetesObject<ReferenceGrant>
{
    public static ResourceInfo Resource { get; } = new(GatewayApi.Group, "v1beta1", "ReferenceGrant", "referencegrants", true);

    public static ReferenceGrant Read(ref ModelReader reader) => Read<ReferenceGrant>(ref reader, GatewayJson.Default.GrantSpec);
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, RespectNullableAnnotations = true, GenerationMode = JsonSourceGenerationMode.Metadata)]
[JsonSerializable(typeof(GatewayClassSpec))]
[JsonSerializable(typeof(GatewaySpec))]
[JsonSerializable(typeof(RouteSpec))]
[JsonSerializable(typeof(GrantSpec))]
[JsonSerializable(typeof(BackendTlsPolicySpec))]
internal sealed partial class GatewayJson : JsonSerializerContext;
