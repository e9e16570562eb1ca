using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Connect;

/// <summary>Who stands behind a Service. The server goes to them straight, and needs no proxy on its machine for it.</summary>
internal static class ReadyEndpoints
{
    /// <summary>The ready endpoints of one port, as their slices name them: see <see cref="ReachableAddresses"/>.</summary>
    public static List<(string Address, int Port)> Of(IResourceReader reader, Service service, ServicePort port) =>
    [
        .. from cached in reader.List("discovery.k8s.io", "endpointslices", service.Metadata.Namespace)
           let slice = ModelJson.Read<EndpointSlice>(cached.Json.Span)
           where slice.Metadata.Labels?.GetValueOrDefault(WellKnownLabels.ServiceName) == service.Metadata.Name
           let number = slice.Ports?.Find(p => (p.Name ?? "") == (port.Name ?? ""))?.Port
           where number is not null
           from endpoint in slice.Endpoints ?? []
           where endpoint.Conditions?.Ready != false && endpoint.Addresses?.Count > 0
           select (endpoint.Addresses![0], number.Value),
    ];
}
