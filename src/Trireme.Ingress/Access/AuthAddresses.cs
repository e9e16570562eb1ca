using System.Net;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Ingress.Backends;
using Trireme.Ingress.Routing;

namespace Trireme.Ingress.Access;

/// <summary>Keeps <c>auth-url</c> away from what only a node can reach: the proxy runs on the host network.</summary>
internal static class AuthAddresses
{
    /// <summary>Why an address may not be dialed, or null.</summary>
    public static string? Refusal(
        IPAddress address,
        IEnumerable<IPAddress> own,
        IEnumerable<Node> nodes,
        IEnumerable<Service> services
    )
    {
        address = address.Canonical();
        if (!Upstreams.IsOutside(address))
        {
            return $"{address} is a loopback, link-local or unspecified address";
        }

        if (own.Concat(nodes.SelectMany(AddressesOf)).Contains(address))
        {
            return $"{address} belongs to a node";
        }

        // The kernel would translate it to an endpoint that was not checked.
        return services.SelectMany(AddressesOf).Contains(address)
            ? $"{address} belongs to a Service: use the name SERVICE.NAMESPACE.svc"
            : null;
    }

    public static IEnumerable<IPAddress> Parse(IEnumerable<string?> texts) =>
        texts.Select(text => IPAddress.TryParse(text, out var address) ? address : null).OfType<IPAddress>();

    private static IEnumerable<IPAddress> AddressesOf(Service service) =>
        Parse([
            .. service.Spec?.ClusterIPs ?? [],
            .. service.Spec?.ExternalIPs ?? [],
            .. (service.Status?.LoadBalancer?.Ingress ?? []).Select(entry => entry.Ip),
        ]);

    // The first two addresses of a pod range are those of the node's tunnel and bridge.
    private static IEnumerable<IPAddress> AddressesOf(Node node) =>
        (node.Spec?.PodCIDRs ?? [])
            .SelectMany<string, IPAddress>(text =>
                IPNetwork.TryParse(text, out var range) ? [range.BaseAddress, ClusterDefaults.ApiAddressIn(range)] : []
            )
            .Concat(Parse((node.Status?.Addresses ?? []).Select(entry => entry.Address)));
}
