using System.Text;
using Trireme.Api.Balancers;
using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Routes;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Admission;

/// <summary>Warns when a write has annotations that do not apply, or closes a route.</summary>
/// <remarks>It reads only caches and refuses nothing.</remarks>
internal sealed class RouteWarnings(IResourceReader reader) : IAdmissionPlugin
{
    public string Name => "RouteWarnings";

    public ValueTask ValidateAsync(AdmissionRequest request, CancellationToken cancellationToken)
    {
        if (request is not { Subresource: "", Object: { } document })
        {
            return ValueTask.CompletedTask;
        }

        switch (request.Resource)
        {
            case { Group: "networking.k8s.io", Plural: "ingresses" }:
                var ingress = ModelJson.Read<Ingress>(document.ToUtf8());
                var neighbours = WithSameHost(ingress).Where(other => other.Metadata.Name != ingress.Metadata.Name);
                Warn(request, ingress, Classifier(request, neighbours.Append(ingress)));
                break;
            case { Group: "networking.k8s.io", Plural: "ingressclasses" }:
                Warn(request, ModelJson.Read<IngressClass>(document.ToUtf8()), Classifier(request, []));
                break;
            case { Group: GatewayDocument.Group, Plural: "gateways" or "httproutes" or "grpcroutes" or "tlsroutes" }:
                var route = new GatewayDocument(document.Root);
                Warn(request, route, Classifier(request, []));
                break;
            case { Group: "", Plural: "services" }
                when document.Root.Find("metadata", "annotations") is not null
                    || document.Spec?.GetString("type") is "ExternalName" or "LoadBalancer":
                var service = ModelJson.Read<Service>(document.ToUtf8());
                WarnOfRoutesTo(service, request);
                WarnOfExternalName(service, request);
                WarnOfBalancerAnnotations(service, request);
                break;
        }

        return ValueTask.CompletedTask;
    }

    private static void Warn(AdmissionRequest request, IKubernetesObject route, RouteClassifier classifier)
    {
        foreach (var problem in classifier.Problems(route))
        {
            request.Warn($"{route.Kind} {route.Metadata.Name}: {problem.Message}");
        }
    }

    private static void Warn(AdmissionRequest request, IKubernetesObject route, IReadOnlyList<string> restrictions)
    {
        if (restrictions.Count > 0)
        {
            request.Warn($"{route.Kind} {route.Metadata.Name}: {AccessRestrictions.Explain(restrictions)}");
        }
    }

    private static IKubernetesObject Parse(ResourceInfo resource, CachedObject cached) =>
        resource.Kind switch
        {
            "Service" => ModelJson.Read<Service>(cached.Json.Span),
            "Ingress" => ModelJson.Read<Ingress>(cached.Json.Span),
            _ => new GatewayDocument(ApiDocument.Parse(cached.Json.Span).Root),
        };

    private void WarnOfRoutesTo(Service service, AdmissionRequest request)
    {
        var restrictions = AccessRestrictions.OfService(service.Metadata).ToList();
        if (restrictions.Count == 0)
        {
            return;
        }

        var classifier = Classifier(request, [], service);
        foreach (var resource in GatewayDocument.Routes.Prepend(Ingress.Resource))
        {
            foreach (var route in List(resource, request.Namespace).Select(cached => Parse(resource, cached)))
            {
                Warn(request, route, [.. classifier.Unenforced(route).Intersect(restrictions)]);
            }
        }
    }

    private void WarnOfExternalName(Service service, AdmissionRequest request)
    {
        if (service.Spec?.Type != "ExternalName")
        {
            return;
        }

        var classifier = Classifier(request, [], service);
        foreach (var cached in List(Ingress.Resource, request.Namespace))
        {
            foreach (var problem in classifier.ExternalNameProblems(ModelJson.Read<Ingress>(cached.Json.Span)))
            {
                request.Warn($"Ingress {cached.Name}: {problem.Message}");
            }
        }
    }

    private void WarnOfBalancerAnnotations(Service service, AdmissionRequest request)
    {
        if (
            service.Spec?.Type != "LoadBalancer"
            || !IsCached(ConfigMap.Resource)
            || reader.Get("", "configmaps", "kube-system", LoadBalancers.Settings) is not { } cached
        )
        {
            return;
        }

        var settings = ModelJson.Read<ConfigMap>(cached.Json.Span);
        var hasOtherBalancer =
            settings.Data?.GetValueOrDefault(LoadBalancers.AddressesKey)?.Trim() == $"{AddressPool.None}"
            || (service.BalancerAddresses().Any() && service.Assignment() is null);
        foreach (
            var problem in hasOtherBalancer
                ? []
                : BalancerAnnotations.Problems(service, BalancerAnnotations.AreOn(settings))
        )
        {
            request.Warn($"Service {service.Metadata.Name}: {problem}");
        }
    }

    private RouteClassifier Classifier(
        AdmissionRequest request,
        IEnumerable<Ingress> ingresses,
        Service? written = null
    )
    {
        return new(
            [.. List(IngressClass.Resource, null).Select(cached => ModelJson.Read<IngressClass>(cached.Json.Span))],
            ingresses,
            Find
        );

        IKubernetesObject? Find(ResourceInfo resource, string? space, string name)
        {
            // A warning must not reveal the Services of another namespace.
            if (resource == Service.Resource && space != request.Namespace)
            {
                return null;
            }

            if (resource == Service.Resource && written is not null)
            {
                return name == written.Metadata.Name ? written : null;
            }

            return IsCached(resource) && reader.Get(resource.Group, resource.Plural, space, name) is { } cached
                ? Parse(resource, cached)
                : null;
        }
    }

    // Searching the bytes first avoids parsing every Ingress of the namespace on each write.
    private IEnumerable<Ingress> WithSameHost(Ingress ingress)
    {
        const int MaxSearches = 16;
        var hosts = RouteClassifier.HostsOf(ingress).Select(host => Encoding.UTF8.GetBytes(host)).ToList();
        return List(Ingress.Resource, ingress.Metadata.Namespace)
            .Where(cached => hosts.Count > MaxSearches || hosts.Exists(host => cached.Json.Span.IndexOf(host) >= 0))
            .Select(cached => ModelJson.Read<Ingress>(cached.Json.Span));
    }

    private IReadOnlyList<CachedObject> List(ResourceInfo resource, string? space) =>
        IsCached(resource) ? reader.List(resource.Group, resource.Plural, space) : [];

    private bool IsCached(ResourceInfo resource) =>
        reader.Has(resource.Group, resource.Plural) && reader.HasSynced(resource.Group, resource.Plural);
}
