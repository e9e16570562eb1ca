using System.Globalization;
using System.Net;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Validation;
using Trireme.ApiServer.Bootstrap;
using Trireme.ApiServer.Requests;
using Trireme.Primitives;

namespace Trireme.ApiServer.Connect;

/// <summary>
/// Where this server connects to because an object says so. Nodes and tenants write these objects: they must not lead it to what it reaches and they do not,
/// which is itself first of all (CVE-2022-3294).
/// </summary>
internal sealed class ReachableAddresses(IResourceReader reader, ApiServerOptions options)
{
    private readonly AddressRanges _services = ServiceRange.Parse(options.ServiceClusterIPRange);

    /// <summary>Port of every API server; a kubelet never has it, at whatever address.</summary>
    public int ApiServerPort => options.SecurePort;

    /// <summary>Reads a port number; 0 when the text is none.</summary>
    public static int PortOf(string text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var port) && port <= IPEndPoint.MaxPort ? port : 0;

    /// <summary>Reads an address and port to which connections may go.</summary>
    /// <exception cref="ApiStatusException">503: there is no address yet; 400: none may go there.</exception>
    public IPEndPoint Demand(string? text, int port)
    {
        if (string.IsNullOrEmpty(text))
        {
            throw new ApiStatusException(ApiStatus.ServiceUnavailable("no address is known yet", retryAfterSeconds: 0));
        }

        return Find(text, port) ?? throw new ApiStatusException(ApiStatus.BadRequest("address not allowed"));
    }

    /// <summary>As <see cref="Demand"/>; null where no connection may go.</summary>
    public IPEndPoint? Find(string text, int port) =>
        AddressRules.TryParse(text, out var address) && port is > 0 and <= IPEndPoint.MaxPort && IsAllowed(address, port) ? new IPEndPoint(address, port) : null;

    private bool IsAllowed(IPAddress address, int port) =>
        AddressRules.IsGlobalUnicast(address) && !IsService(address) && !(port == options.SecurePort && IsApiServer(address));

    private bool IsService(IPAddress address) =>
        _services.Contains(address) || ServiceCidrRanges.Reserved(ServiceRange.Additional(reader)).Any(range => range.Contains(address));

    private bool IsApiServer(IPAddress address) =>
        address.Equals(options.AdvertiseAddress) || options.BindAddresses.Contains(address)
        || (reader.Get("discovery.k8s.io", "endpointslices", "default", "kubernetes") is { } servers
            && (ModelJson.Read<EndpointSlice>(servers.Json.Span).Endpoints ?? []).Any(e => e.Addresses?.Contains(address.ToString()) == true));
}
