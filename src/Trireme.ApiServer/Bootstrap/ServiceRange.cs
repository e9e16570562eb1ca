using System.Net;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.ApiServer.Requests;
using Trireme.Primitives;

namespace Trireme.ApiServer.Bootstrap;

/// <summary>The range of cluster IPs and the service that the API server itself has in it.</summary>
internal static class ServiceRange
{
    /// <summary>Reads a range such as <c>10.96.0.0/16</c>, or one of each family.</summary>
    /// <exception cref="ConfigurationException">It is none.</exception>
    public static AddressRanges Parse(string text) => AddressRanges.TryParse(text, out var ranges)
        ? ranges
        : throw new ConfigurationException($"Service cluster IP range \"{text}\" is invalid: use a CIDR such as {ClusterDefaults.ServiceRange}, or one per IP family, separated by a comma");

    /// <summary>The ServiceCIDRs that users have added, as this server's cache has them.</summary>
    public static IEnumerable<ServiceCIDR> Additional(IResourceReader reader) =>
        (reader.Has("networking.k8s.io", "servicecidrs") ? reader.List("networking.k8s.io", "servicecidrs") : [])
            .Where(cached => cached.Name != ServiceCidrRanges.DefaultName)
            .Select(cached => ModelJson.Read<ServiceCIDR>(cached.Json.Span));

    /// <summary>Whether an IPAddress in this server's cache keeps an address from Services.</summary>
    public static bool IsReserved(IResourceReader reader, string address) =>
        reader.Has("networking.k8s.io", "ipaddresses") && reader.Get("networking.k8s.io", "ipaddresses", null, address) is { } cached
        && ModelJson.Read<IPAddressObject>(cached.Json.Span).IsReservation();

    /// <summary>Service <c>default/kubernetes</c>: no selector, its endpoints are the servers that live.</summary>
    public static Service KubernetesService(IPNetwork range, int securePort) => new()
    {
        Metadata = new ObjectMeta
        {
            Namespace = "default",
            Name = "kubernetes",
            Labels = new Dictionary<string, string> { ["component"] = "apiserver", ["provider"] = "kubernetes" },
        },
        Spec = new ServiceSpec
        {
            Type = "ClusterIP",
            ClusterIP = ClusterDefaults.ApiAddressIn(range).ToString(),
            ClusterIPs = [ClusterDefaults.ApiAddressIn(range).ToString()],
            SessionAffinity = "None",
            IpFamilyPolicy = "SingleStack",
            Ports = [new ServicePort { Name = "https", Port = 443, Protocol = "TCP", TargetPort = new Api.IntOrString(securePort) }],
        },
    };
}
