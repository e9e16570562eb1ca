using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;

namespace Trireme.Api.Routes;

/// <content>Where an Ingress depends on settings of its former controller, which its class must now supply.</content>
public sealed partial class RouteClassifier
{
    private readonly IReadOnlyCollection<IngressClass> _classes;
    private readonly Func<Ingress, string?> _classNameOf;

    /// <summary>The hosts of a TLS entry. One that names none is for the hosts of the rules.</summary>
    public static List<string> TlsHostsOf(Ingress ingress, IngressTLS tls) =>
        tls.Hosts is { Count: > 0 } ? tls.Hosts : [.. HostsOf(ingress).DefaultIfEmpty("")];

    /// <summary>The settings of the class of an Ingress that Trireme serves.</summary>
    public IngressClassSettings ClassOf(Ingress ingress) =>
        new(_classes.First(found => found.Metadata.Name == _classNameOf(ingress)).Metadata);

    /// <summary>The problems of the backends of an Ingress that are ExternalName Services.</summary>
    public IEnumerable<RouteProblem> ExternalNameProblems(Ingress ingress)
    {
        var names = PathsOf(ingress)
            .Select(entry => entry.Path.Backend)
            .Append(ingress.Spec?.DefaultBackend)
            .Select(backend => backend?.Service?.Name)
            .OfType<string>()
            .Distinct();
        foreach (var name in _isServed(ingress) ? names : [])
        {
            if (
                _find(Service.Resource, ingress.Metadata.Namespace, name)
                is not Service { Spec: { Type: "ExternalName" } spec }
            )
            {
                continue;
            }

            if (spec.ExternalName?.Split('.') is not [_, _, "svc", ..])
            {
                yield return new(
                    $"Service {name} answers 503: an ExternalName must be SERVICE.NAMESPACE.svc. "
                        + "For a server outside the cluster, use a Service with an EndpointSlice",
                    true
                );
            }
            else if (ClassOf(ingress) is { FollowsExternalNames: false } settings)
            {
                yield return new(
                    $"the ExternalName Service {name} answers 503 until IngressClass {settings.Name} "
                        + $"has {IngressClassSettings.ExternalNamesKey}=true",
                    true
                );
            }
        }
    }

    private static bool IsOurs(IngressClass candidate) =>
        candidate.Spec?.Controller == ClusterDefaults.IngressController;

    private static Func<Ingress, string?> ClassNamesOf(IReadOnlyCollection<IngressClass> classes)
    {
        var byDefault = classes
            .Where(c => c.Metadata.Annotations?.GetValueOrDefault(WellKnownAnnotations.IsDefaultIngressClass) == "true")
            .OrderByDescending(c => c.Metadata.CreationTimestamp)
            .ThenBy(c => c.Metadata.Name, StringComparer.Ordinal)
            .FirstOrDefault()
            ?.Metadata.Name;
        return ingress =>
            ingress.Metadata.Annotations?.GetValueOrDefault(WellKnownAnnotations.IngressClass)
            ?? ingress.Spec?.IngressClassName
            ?? byDefault;
    }

    private IEnumerable<RouteProblem> ClassProblems(Ingress ingress)
    {
        if (!_isServed(ingress))
        {
            if (_classNameOf(ingress) is { } name && _classes.Any(IsOurs) && _classes.All(c => c.Metadata.Name != name))
            {
                yield return new(
                    $"no IngressClass {name} is defined, so Trireme neither serves nor checks it. "
                        + $"To change that, create the class with the controller {ClusterDefaults.IngressController}",
                    false
                );
            }

            yield break;
        }

        var (settings, nginx, tls) = (ClassOf(ingress), AnnotationsOf(ingress), ingress.Spec?.Tls ?? []);
        var advice = $"Annotate IngressClass {settings.Name} with";
        if (settings.SharesAddressByDefault)
        {
            yield return new(
                $"it answers on the address of all other classes. {advice} {IngressClassSettings.AddressKey}=auto "
                    + "to separate them, or with =shared",
                false
            );
        }

        var isRedirectDecided =
            (settings.RedirectsToHttps ?? nginx.Flag("ssl-redirect")) is not null
            || nginx.Flag("ssl-passthrough") == true
            || RequiresHttps(ingress, nginx);
        if (tls.Count > 0 && !isRedirectDecided)
        {
            yield return new(
                "it also serves plain HTTP, which ingress-nginx would redirect. "
                    + $"{advice} {IngressClassSettings.SslRedirectKey}=true, or with =false",
                false
            );
        }

        var needsDefault =
            tls.Exists(entry => string.IsNullOrEmpty(entry.SecretName)) && nginx.Flag("ssl-passthrough") != true;
        if (needsDefault && settings.DefaultCertificate is null)
        {
            yield return new(
                "a tls entry has no secretName, so handshakes fail unless another Ingress has a certificate for its "
                    + $"hosts. {advice} {IngressClassSettings.DefaultCertificateKey}=NAMESPACE/SECRET",
                false
            );
        }

        foreach (var problem in ExternalNameProblems(ingress))
        {
            yield return problem;
        }
    }
}
