using System.Text.Json;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Meta.V1;

namespace Trireme.Api.Routes;

/// <summary>A Gateway API object with an untyped spec.</summary>
public interface IGatewayObject : IKubernetesObject
{
    /// <summary>The spec as it was written: its fields depend on the installed CRDs.</summary>
    ApiNode? RawSpec { get; }
}

/// <summary>Any Gateway API object, for readers that have no model of it.</summary>
/// <param name="document">The whole object.</param>
public sealed class GatewayDocument(ApiObject document) : IGatewayObject
{
    /// <summary>The API group.</summary>
    public const string Group = "gateway.networking.k8s.io";

    public static ResourceInfo Classes { get; } = new(Group, "v1", "GatewayClass", "gatewayclasses", false);

    public static ResourceInfo Gateways { get; } = new(Group, "v1", "Gateway", "gateways", true);

    /// <summary>The kinds of routes that Trireme serves.</summary>
    public static IReadOnlyList<ResourceInfo> Routes { get; } =
    [
        new(Group, "v1", "HTTPRoute", "httproutes", true),
        new(Group, "v1", "GRPCRoute", "grpcroutes", true),
        new(Group, "v1", "TLSRoute", "tlsroutes", true),
    ];

    /// <summary>Classes, Gateways and routes.</summary>
    public static IReadOnlyList<ResourceInfo> Resources { get; } = [Classes, Gateways, .. Routes];

    public string? ApiVersion { get; set; } = document.GetString("apiVersion");

    public string? Kind { get; set; } = document.GetString("kind");

    public ObjectMeta Metadata { get; set; } =
        ModelJson.Read<ObjectMeta>((document.GetObject("metadata") ?? []).ToUtf8());

    public ApiNode? RawSpec => document["spec"];

    /// <summary>The items of a list response.</summary>
    public static IEnumerable<GatewayDocument> ReadList(byte[] json) =>
        (ApiNode.Parse(json)["items"]?.AsArray()?.Objects ?? []).Select(item => new GatewayDocument(item));

    public void Write(Utf8JsonWriter writer) => document.Write(writer);
}
