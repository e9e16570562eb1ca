using System.Security.Authentication;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Routes;
using Trireme.Client;
using Trireme.Ingress.Access;
using Trireme.Ingress.Backends;
using Trireme.Ingress.Routing;
using IngressObject = Trireme.Api.Models.Networking.V1.Ingress;

namespace Trireme.Ingress.Planning;

/// <summary>Compiles the paths and default backends of Ingresses, with their annotations, to rules.</summary>
internal sealed class IngressRules(
    List<IngressObject> ingresses,
    HostClaims claims,
    References references,
    Stock stock,
    Plan plan
)
{
    private const string AcmeChallenges = "/.well-known/acme-challenge/";
    private const int MaxHeaderKiB = 1024;

    private readonly Dictionary<(IngressObject, IngressObject?), Guard?> _guards = [];
    private readonly ILookup<(string? Namespace, string Host), IngressObject> _certificateHosts = (
        from ingress in ingresses
        where
            references.Classifier.AnnotationsOf(ingress) is { IsCanary: false } nginx
            && GuardCompiler.AsksForCertificates(nginx)
        from host in RouteClassifier
            .HostsOf(ingress)
            .Concat((ingress.Spec?.Tls ?? []).SelectMany(tls => tls.Hosts ?? []))
        select (Key: (ingress.Metadata.Namespace, host), ingress)
    ).ToLookup(entry => entry.Key, entry => entry.ingress);

    private readonly HashSet<(string? Namespace, string Host)> _tlsHosts =
    [
        .. ingresses.SelectMany(TlsHostsOf, (ingress, host) => (ingress.Metadata.Namespace, host)),
    ];

    public IngressCanaries Canaries { get; } = new(ingresses, references, plan);

    /// <summary>
    /// The Ingress whose client certificate settings cover a host: the namespace's own, or the host owner's.
    /// </summary>
    public IngressObject? CertificatesOf(IngressObject ingress, string host) =>
        _certificateHosts[(ingress.Metadata.Namespace, host)]
            .Concat(_certificateHosts[(claims.OwnerOf(host)?.Metadata.Namespace, host)])
            .FirstOrDefault();

    /// <param name="ingress">The Ingress.</param>
    /// <param name="host">The host that the rule serves.</param>
    /// <param name="path">Null for the default backend.</param>
    /// <param name="to">The backend.</param>
    /// <param name="redirect">Answers in place of the backend.</param>
    public Rule Compile(IngressObject ingress, string host, string? path, IngressBackend? to, Location? redirect = null)
    {
        var meter = references.MeterOf("Ingress", ingress);
        if (RouteClassifier.IsAcmeChallenge(path))
        {
            return new Rule(meter, [Find(ingress, to, isGrpc: false)], references.NewDice()) { WithoutBackend = 503 };
        }

        if (
            references.Classifier.IsClosed(ingress, host, to)
            || (path is null && references.Classifier.IsClosed(ingress, null, to))
        )
        {
            return Rule.Closed(meter);
        }

        try
        {
            var nginx = references.Classifier.AnnotationsOf(ingress);
            var guard = GuardOf(ingress, path is null ? RouteClassifier.HostsOf(ingress).Prepend(host) : [host]);
            var filters = NginxFilters.Compile(nginx, path, ingress.Metadata.Namespace!, to?.Service?.Name ?? "");
            var isPassthrough = nginx.Flag("ssl-passthrough") == true;

            // An HTTP-01 challenge has to pass before there is a certificate to redirect to.
            var prefersHttps =
                (RouteClassifier.RequiresHttps(ingress, nginx) || RedirectsByClass(ingress, nginx, host))
                && filters.Redirect is null
                && path?.StartsWith(AcmeChallenges, StringComparison.Ordinal) != true;
            return new Rule(
                meter,
                filters.Redirect is null ? [BackendOf(ingress, nginx, to)] : [],
                references.NewDice()
            )
            {
                WithoutBackend = 503,
                RequiresHttps = prefersHttps || isPassthrough || guard?.Certificates?.IsRequired == true,
                Tunnel = isPassthrough ? TunnelMode.Passthrough : TunnelMode.None,
                Guard = guard,
                Filters = redirect is null ? filters : new Filters { Redirect = redirect },
                Canary = isPassthrough
                    ? null
                    : Canaries.For(ingress, host, path, other => BackendOf(ingress, nginx, other)),
                Session = NginxFilters.Session(nginx, path),
                MaxBodyBytes = AnnotationValues.Size(nginx["proxy-body-size"]) is > 0 and var bytes ? bytes : null,
                IdleTimeout = NginxFilters.IdleTimeout(nginx),
                ConnectTimeout = TimeSpan.FromSeconds(
                    nginx.Number("proxy-connect-timeout") ?? Rule.DefaultConnectTimeout.TotalSeconds
                ),
                Retry = nginx["proxy-next-upstream"] == "off" ? new RetryPolicy(0, [], TimeSpan.Zero) : null,
                IsPatient = IsGrpc(nginx),
            };
        }
        catch (UnsupportedValueException e)
        {
            plan.Warn(ingress, AccessRestrictions.EventReason, $"Requests are refused with 503. {e.Message}");
            return Rule.Closed(meter);
        }
    }

    private static bool IsGrpc(NginxAnnotations nginx) =>
        nginx["backend-protocol"]?.ToUpperInvariant() is "GRPC" or "GRPCS";

    private static IEnumerable<string> TlsHostsOf(IngressObject ingress) =>
        (ingress.Spec?.Tls ?? []).SelectMany(tls => RouteClassifier.TlsHostsOf(ingress, tls));

    // In ingress-nginx, one Ingress with a TLS entry makes all Ingresses of that host redirect.
    private bool RedirectsByClass(IngressObject ingress, NginxAnnotations nginx, string host) =>
        references.Classifier.ClassOf(ingress).RedirectsToHttps == true
        && nginx.Flag("ssl-redirect") != false
        && (
            _tlsHosts.Contains((ingress.Metadata.Namespace, host))
            || TlsHostsOf(ingress).Contains(HostClaims.WildcardOf(host))
        );

    private Guard? GuardOf(IngressObject ingress, IEnumerable<string> hosts)
    {
        var nginx = references.Classifier.AnnotationsOf(ingress);
        var source = GuardCompiler.AsksForCertificates(nginx) ? ingress : null;
        if (!AccessRestrictions.AreWaived(ingress.Metadata))
        {
            source ??= hosts.Select(host => CertificatesOf(ingress, host)).FirstOrDefault(found => found is not null);
        }

        if (!_guards.TryGetValue((ingress, source), out var guard) && (nginx.IsUsed || source is not null))
        {
            var certificates = source is null
                ? null
                : new GuardCompiler(source, references, stock, plan).Certificates();
            guard = _guards[(ingress, source)] = new GuardCompiler(ingress, references, stock, plan).Compile(
                certificates
            );
        }

        return guard;
    }

    private Backend Find(IngressObject ingress, IngressBackend? to, bool isGrpc)
    {
        var (backend, problem) = to?.Service is { } service
            ? references.Backend(
                new NamespacedName(ingress.Metadata.Namespace!, service.Name ?? ""),
                service.Port,
                isGrpc,
                references.Classifier.ClassOf(ingress)
            )
            : (new Backend(null, false), new Problem("InvalidKind", "Only Services can be backends"));
        if (problem is not null)
        {
            plan.Warn(ingress, problem.Reason, problem.Message);
        }

        return backend;
    }

    private Backend BackendOf(IngressObject ingress, NginxAnnotations nginx, IngressBackend? to)
    {
        var backend = Find(ingress, to, IsGrpc(nginx));
        var protocol = nginx["backend-protocol"]?.ToUpperInvariant();
        var usesTls = protocol is null ? backend.ExpectsTls : protocol is "HTTPS" or "GRPCS";
        var tls = usesTls && nginx.Flag("ssl-passthrough") != true ? TlsOf(ingress, nginx, to?.Service?.Name) : null;
        var headerKiB = (AnnotationValues.Size(nginx["proxy-buffer-size"]) ?? 0) >> 10;
        return stock.WithTransport(backend, tls, (int)Math.Clamp(headerKiB, Upstreams.HeaderKiB, MaxHeaderKiB));
    }

    private BackendTls TlsOf(IngressObject ingress, NginxAnnotations nginx, string? service)
    {
        var name = nginx["proxy-ssl-name"] ?? $"{service}.{ingress.Metadata.Namespace}.svc";
        var verifies = nginx.Written("proxy-ssl-verify") is not (null or "off" or "false");
        var tls = new BackendTls(nginx["proxy-ssl-server-name"] == "on" ? name : "")
        {
            Names = verifies ? name : null,
            MaxIntermediates = nginx.Number("proxy-ssl-verify-depth") ?? 1,
            Protocols = nginx["proxy-ssl-protocols"] switch
            {
                "TLSv1.2" => SslProtocols.Tls12,
                "TLSv1.3" => SslProtocols.Tls13,
                _ => SslProtocols.Tls12 | SslProtocols.Tls13,
            },
        };
        if (nginx["proxy-ssl-secret"] is not { } secretName)
        {
            return tls;
        }

        // The Secret may hold only the CA.
        var secret = references.Secret(ingress, secretName);
        if (secret.Tls is null && secret.Data?.ContainsKey("tls.key") != false)
        {
            throw new UnsupportedValueException(secret.Problem!);
        }

        return tls with
        {
            Authorities = verifies ? references.Authorities(ingress, secretName) : null,
            ClientCertificate = secret.Tls?.ServerCertificateContext,
        };
    }
}
