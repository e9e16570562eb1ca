using Trireme.Api;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Client.Informers;

namespace Trireme.Proxy.Services;

/// <summary>Finds the slices of one service without looking at those of all.</summary>
internal sealed class ServiceSlices
{
    private const string ByService = "proxy-service";

    /// <param name="informers">Must not run yet.</param>
    public ServiceSlices(IInformerFactory informers)
    {
        Informer = informers.For<EndpointSlice>();
        Informer.Indexer.AddIndex(ByService, static s => s.Metadata.Labels?.GetValueOrDefault(WellKnownLabels.ServiceName) is { } name ? [$"{s.Metadata.Namespace}/{name}"] : []);
    }

    public ISharedInformer<EndpointSlice> Informer { get; }

    /// <summary>The slices of a service, which is named as <c>default/web</c>.</summary>
    public IReadOnlyCollection<EndpointSlice> Of(string service) => Informer.Indexer.ByIndex(ByService, service);
}
