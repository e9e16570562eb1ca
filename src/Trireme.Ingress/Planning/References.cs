using System.Net.Security;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;
using Trireme.Api.Routes;
using Trireme.Client;
using Trireme.Ingress.Objects;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Watching;

namespace Trireme.Ingress.Planning;

/// <summary>Follows what objects refer to while one plan is made, as far as they may and within the bounds of their namespace.</summary>
internal sealed partial class References(ClusterView view, Stock stock, Plan plan)
{
    private readonly Allowance _secrets = new(1000, "referenced Secrets and ConfigMaps");
    private readonly Dictionary<NamespacedName, Service?> _services = [];

    public Allowance Matches { get; } = new(50_000, "matches, counted for each host name and listener");

    public Allowance Patterns { get; } = new(100, "regular expressions");

    public Allowance Ports { get; } = new(128, "Gateway ports");

    /// <summary>Read once, so that a plan sees one version of each.</summary>
    public IReadOnlyCollection<IngressClass> Classes { get; } = view.IngressClasses.All;

    /// <summary>Says which routes are closed.</summary>
    public RouteClassifier Classifier => field ??= new(Classes, view.Ingresses.All, Find);

    public BackendTlsPolicies Policies => field ??= new(view, this, stock);

    /// <summary>Where objects compete the oldest wins, then the first in the alphabet.</summary>
    public static IEnumerable<T> OldestFirst<T>(IEnumerable<T> objects)
        where T : IKubernetesObject => objects.OrderBy(o => o.Metadata.CreationTimestamp).ThenBy(o => NamespacedName.Of(o).ToString(), StringComparer.Ordinal);

    public RouteMeter MeterOf(string kind, IKubernetesObject route)
    {
        var meter = stock.Meters[$"{kind}/{NamespacedName.Of(route)}"];
        meter.Health?.Regarding = route;
        return meter;
    }

    /// <summary>Records an event if an access restriction closes all or part of an object, and returns whether one does.</summary>
    public bool ReportIfClosed(IKubernetesObject route)
    {
        var restrictions = Classifier.Unenforced(route);
        if (restrictions.Count > 0)
        {
            plan.Notices.Add(new Notice(route, AccessRestrictions.EventReason, AccessRestrictions.Explain(restrictions)));
        }

        return restrictions.Count > 0;
    }

    public Dice NewDice() => new(stock.Random.Next());

    /// <summary>The backend of a route; one without an upstream, and why, if it cannot be had.</summary>
    public (Backend Backend, Problem? Problem) Backend(IKubernetesObject route, Reference to, bool isGrpc, TunnelMode tunnel)
    {
        var name = new NamespacedName(to.Namespace ?? route.Metadata.Namespace!, to.Name ?? "");
        var (backend, problem) = (to.Group ?? "", to.Kind ?? "Service") != ("", "Service") ? Nowhere("InvalidKind", $"{to.Kind}.{to.Group} \"{to.Name}\" is not a Service")
            : !IsPermitted(route, "Service", name) ? Nowhere("RefNotPermitted", $"No ReferenceGrant permits the reference to Service \"{name}\"")
            : Backend(name, to.Port ?? 0, null, isGrpc);
        if (problem is not null || tunnel == TunnelMode.Passthrough)
        {
            return (backend, problem);
        }

        return Policies.Find(route, name, backend.PortName) switch
        {
            (_, { } invalid) => Nowhere(invalid.Reason, invalid.Message),
            (null, _) when backend.ExpectsTls => Nowhere("UnsupportedProtocol", $"Service \"{name}\" requires TLS: add a BackendTLSPolicy for it"),
            var (tls, _) => (stock.WithTransport(backend, tls), null),
        };
    }

    /// <summary>The backend of an Ingress. An ExternalName is followed once, if the class allows it and it names a Service.</summary>
    public (Backend Backend, Problem? Problem) Backend(NamespacedName name, ServiceBackendPort? port, bool isGrpc, IngressClassSettings settings)
    {
        if (FindService(name)?.Spec is not { Type: "ExternalName" } alias || stock.Auth.ServiceOf(alias.ExternalName) is not { } target)
        {
            return Backend(name, port?.Number ?? 0, port?.Name, isGrpc);
        }

        if (!settings.FollowsExternalNames)
        {
            return Nowhere("RefNotPermitted", $"Service \"{name}\" is an ExternalName, which needs {IngressClassSettings.ExternalNamesKey}=true on IngressClass {settings.Name}");
        }

        if (AccessRestrictions.OfService(FindService(target)?.Metadata).FirstOrDefault() is { } restriction)
        {
            return Nowhere(AccessRestrictions.EventReason, $"Trireme does not enforce {restriction}");
        }

        // As in ingress-nginx, the alias may map the port.
        var mapped = alias.Ports?.Find(p => port?.Name is null or "" ? p.Port == port?.Number : p.Name == port.Name);
        var number = mapped?.TargetPort is { IsString: false, IntValue: > 0 } targetPort ? targetPort.IntValue : mapped?.Port;
        return Backend(target, number ?? port?.Number ?? 0, mapped is null ? port?.Name : null, isGrpc);
    }

    /// <summary>A port of a Service, by its name or else by its number.</summary>
    public (Backend Backend, Problem? Problem) Backend(NamespacedName name, int number, string? portName, bool isGrpc)
    {
        return FindService(name)?.Spec switch
        {
            null => Nowhere("BackendNotFound", $"Service \"{name}\" not found"),
            { Type: "ExternalName" } => Nowhere("BackendNotFound", $"Service \"{name}\" is of type ExternalName, which only an Ingress can use, and only for SERVICE.NAMESPACE.svc"),
            var spec => spec.Ports?.Find(p => p.Protocol is null or "TCP" && (portName is null or "" ? p.Port == number : p.Name == portName)) switch
            {
                null => Nowhere("BackendNotFound", $"Service \"{name}\" has no TCP port {(portName is null or "" ? $"{number}" : portName)}"),
                var port => (new Backend(stock.Upstreams[(name, port.Name ?? "")], isGrpc || IsHttp2(port)) { PortName = port.Name ?? "", ExpectsTls = IsTls(port) }, null),
            },
        };
    }

    /// <summary>A certificate of a Gateway's listener.</summary>
    public (SslServerAuthenticationOptions? Tls, Problem? Problem) Certificate(Gateway gateway, Reference to)
    {
        var name = new NamespacedName(to.Namespace ?? gateway.Metadata.Namespace!, to.Name ?? "");
        return (to.Group ?? "", to.Kind ?? "Secret") != ("", "Secret") ? (null, new("InvalidCertificateRef", $"{to.Kind}.{to.Group} \"{to.Name}\" is not a Secret"))
            : !IsPermitted(gateway, "Secret", name) ? (null, new("RefNotPermitted", $"No ReferenceGrant permits the reference to Secret \"{name}\""))
            : Certificate(gateway, name);
    }

    /// <summary>A certificate that an object may refer to.</summary>
    public (SslServerAuthenticationOptions? Tls, Problem? Problem) Certificate(IKubernetesObject from, NamespacedName name)
    {
        var (tls, problem) = Secret(from, name);
        return (tls, problem is null ? null : new("InvalidCertificateRef", problem));
    }

    private static (Backend, Problem?) Nowhere(string reason, string message) => (new Backend(null, false), new Problem(reason, message));

    private static bool IsHttp2(ServicePort port) => port.AppProtocol is "kubernetes.io/h2c" or "h2c" or "http2" or "grpc" or "grpcs";

    private static bool IsTls(ServicePort port) => port.AppProtocol is "https" or "HTTPS" or "grpcs" or "kubernetes.io/wss";

    private IKubernetesObject? Find(ResourceInfo resource, string? @namespace, string name) => resource.Kind switch
    {
        "Service" => FindService(new NamespacedName(@namespace!, name)),
        "Gateway" => view.Gateways.Get(@namespace, name),
        _ => view.GatewayClasses.Get(null, name),
    };

    // Each Service is read once, so that a plan cannot check one version for restrictions and serve another.
    private Service? FindService(NamespacedName name)
    {
        plan.Services.Add(name);
        return _services.TryGetValue(name, out var known) ? known : _services[name] = view.Services.Get(name.Namespace, name.Name);
    }

    private bool IsPermitted(IKubernetesObject from, string kind, NamespacedName to) => to.Namespace == from.Metadata.Namespace || view.Grants.In(to.Namespace).Any(grant =>
        grant.Spec.From.Exists(f => f.Group == GatewayApi.Group && f.Kind == from.Kind && f.Namespace == from.Metadata.Namespace)
        && grant.Spec.To.Exists(t => string.IsNullOrEmpty(t.Group) && t.Kind == kind && (t.Name is null || t.Name == to.Name)));
}
