using System.Net;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Primitives;

namespace Trireme.ApiServer.Bootstrap;

/// <summary>The range of cluster IPs and the service that the API server itself has in it.</summary>
internal static class ServiceRange
{
    /// <summary>Reads a range such as <c>10.96.0.0/16</c>; only the first of a list counts.</summary>
    /// <exception cref="ConfigurationException">It is none.</exception>
    public static IPNetwork Parse(string text) => IPNetwork.TryParse(text.Split(',')[0].Trim(), out var range)
        ? range
        : throw new ConfigurationException($"Service cluster IP range \"{text}\" is no CIDR such as {ClusterDefaults.ServiceRange}");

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
