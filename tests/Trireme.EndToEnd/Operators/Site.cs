using System.Globalization;
using System.Text.Json.Nodes;
using k8s;
using k8s.Models;

namespace Trireme.EndToEnd.Operators;

/// <summary>The custom resource of Manifests/sites.yaml, in the version that is stored.</summary>
internal sealed class Site : IKubernetesObject<V1ObjectMeta>
{
    public const string Group = "operator.trireme.test";
    public const string Plural = "sites";

    public string ApiVersion { get; set; } = Group + "/v1";

    public string Kind { get; set; } = "Site";

    public V1ObjectMeta Metadata { get; set; } = new();

    public SiteSpec? Spec { get; set; }

    public SiteStatus? Status { get; set; }

    /// <summary>Answers a ConversionReview: <c>v1alpha1</c> has one <c>address</c> where <c>v1</c> has <c>host</c> and <c>port</c>.</summary>
    public static JsonObject Convert(JsonNode request)
    {
        var version = (string)request["desiredAPIVersion"]!;
        var sites = request["objects"]!.DeepClone().AsArray();
        foreach (var site in sites)
        {
            site!["apiVersion"] = version;
            if (site["spec"] is { } spec)
            {
                site["spec"] = ((string?)spec["address"])?.Split(':') is [var host, var port]
                    ? new JsonObject { ["host"] = host, ["port"] = int.Parse(port, CultureInfo.InvariantCulture) }
                    : new JsonObject { ["address"] = $"{spec["host"]}:{spec["port"]}" };
            }
        }

        return new JsonObject { ["convertedObjects"] = sites, ["result"] = new JsonObject { ["status"] = "Success" } };
    }
}

internal sealed record SiteSpec(string Host, int Port);

/// <param name="ObservedGeneration">That of the spec which has been acted on.</param>
/// <param name="Replica">Which replica of the operator did so.</param>
internal sealed record SiteStatus(long? ObservedGeneration, string Replica);

internal sealed record SiteList(V1ListMeta Metadata, Site[] Items);
