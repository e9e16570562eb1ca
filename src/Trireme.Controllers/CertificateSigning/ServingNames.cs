using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Client.Informers;
using Trireme.Primitives;

namespace Trireme.Controllers.CertificateSigning;

/// <summary>Which names a node gets a serving certificate for: its own, and none by which anybody looks for something else.</summary>
/// <remarks>
/// Clients of the API trust every certificate of the cluster's authority, and a node writes its addresses itself: one that got a certificate for an API
/// server's name or address could take the tokens of whoever it can divert.
/// </remarks>
internal sealed class ServingNames(ISharedInformer<Node> nodes, ISharedInformer<Api.Models.Core.V1.Endpoints> endpoints, ISharedInformer<ServiceCIDR> serviceCidrs, ControllerManagerOptions options)
{
    /// <summary>Why a request is for a person to decide; null when the node may have what it asks for.</summary>
    public string? WhyNot(NodeRequest request)
    {
        var (reservedNames, reservedAddresses) = OfApiServer();
        foreach (var name in request.Names.Dns)
        {
            if (name != request.Node)
            {
                return $"{name} is not the node's name";
            }

            if (IsOfServices(name) || reservedNames.Contains(name))
            {
                return $"{name} is reserved for the cluster";
            }
        }

        // A node that is new has said nothing yet of its addresses.
        var own = nodes.Indexer.Get(null, request.Node) is { } node ? AddressesOf(node).ToHashSet() : [];
        var taken = nodes.Indexer.List().Where(n => n.Metadata.Name != request.Node).SelectMany(AddressesOf)
            .Concat((endpoints.Indexer.Get("default", "kubernetes")?.Subsets ?? []).SelectMany(s => s.Addresses ?? []).SelectMany(a => Parse(a.Ip)))
            .Concat(reservedAddresses)
            .ToHashSet();
        var services = AddressRanges.TryParse(options.ServiceClusterIpRange, out var ranges) ? ranges : null;
        var additional = ServiceCidrRanges.Reserved(serviceCidrs.Indexer.List()).ToList();
        foreach (var address in request.Names.Addresses)
        {
            if (!IsOfOneMachine(address) || taken.Contains(address) || services?.Contains(address) != false || additional.Exists(range => range.Contains(address)))
            {
                return $"{address} is not unique to this node";
            }

            if (own.Count > 0 && !own.Contains(address))
            {
                return $"{address} is not among the node's addresses";
            }
        }

        return null;
    }

    private static IEnumerable<IPAddress> AddressesOf(Node node) => (node.Status?.Addresses ?? []).SelectMany(a => Parse(a.Address));

    private static IEnumerable<IPAddress> Parse(string? text) => IPAddress.TryParse(text, out var address) ? [address] : [];

    private static bool IsOfOneMachine(IPAddress address)
    {
        var bytes = address.GetAddressBytes();
        return address.AddressFamily == AddressFamily.InterNetwork
            ? !IPAddress.IsLoopback(address) && bytes[0] is > 0 and < 224 && (bytes[0], bytes[1]) != (169, 254)
            : !IPAddress.IsLoopback(address) && !address.Equals(IPAddress.IPv6Any) && address is { IsIPv6LinkLocal: false, IsIPv6Multicast: false, IsIPv4MappedToIPv6: false };
    }

    private static bool IsOfServices(string name) =>
        name is "localhost" or "kubernetes" || name.StartsWith("kubernetes.", StringComparison.OrdinalIgnoreCase)
        || name.EndsWith(".svc", StringComparison.OrdinalIgnoreCase) || name.Contains(".svc.", StringComparison.OrdinalIgnoreCase);

    /// <summary>The names and addresses in the API server's own certificate: the highly available endpoint's are known from nowhere else.</summary>
    private (IReadOnlySet<string> Names, IReadOnlyList<IPAddress> Addresses) OfApiServer()
    {
        if (options.ApiServerCertFile is not { } file)
        {
            return (new HashSet<string>(), []);
        }

        using var certificate = X509Certificate2.CreateFromPem(File.ReadAllText(file));
        var names = certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().FirstOrDefault()
            ?? throw new CryptographicException($"The API server's certificate {file} has no subject alternative names");
        return (names.EnumerateDnsNames().ToHashSet(StringComparer.OrdinalIgnoreCase), [.. names.EnumerateIPAddresses()]);
    }
}
