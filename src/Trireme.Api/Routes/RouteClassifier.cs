using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Networking.V1;

namespace Trireme.Api.Routes;

/// <summary>Looks up an object; returns null if it does not exist.</summary>
public delegate IKubernetesObject? FindObject(ResourceInfo resource, string? namespaceName, string name);

/// <summary>
/// Decides which Ingresses, Gateways and routes are closed because of a restriction that Trireme does not enforce.
/// The ingress, admission, <c>check</c> and <c>upgrade plan</c> share it, so that they agree.
/// </summary>
public sealed partial class RouteClassifier
{
    /// <summary>The controller name of the GatewayClasses that Trireme serves.</summary>
    public const string GatewayController = "trireme.dev/gateway";

    private readonly FindObject _find;
    private readonly Func<Ingress, bool> _isServed;
    private readonly ILookup<(string? Namespace, string Host), (string? Ingress, string Key)> _hostWide;

    /// <param name="classes">All IngressClasses.</param>
    /// <param name="ingresses">At least the Ingresses that share a host with those to classify.</param>
    /// <param name="find">Finds Services, Gateways and GatewayClasses.</param>
    public RouteClassifier(IReadOnlyCollection<IngressClass> classes, IEnumerable<Ingress> ingresses, FindObject find)
    {
        (_classes, _classNameOf, _find) = (classes, ClassNamesOf(classes), find);
        _isServed = ServedBy(classes);
        var served = ingresses.Where(_isServed).ToList();
        _regexHosts = [.. served.SelectMany(RegexHostsOf)];
        _hostWide = (
            from ingress in served
            where !AccessRestrictions.AreWaived(ingress.Metadata)
            from key in IsMergeableMaster(ingress)
                ? AccessRestrictions.In(ingress.Metadata.Annotations)
                : RestrictingKeys(ingress)
            where RouteAnnotations.AppliesToHost(key) || IsMergeableMaster(ingress)
            from host in HostsOf(ingress)
            select (Host: (ingress.Metadata.Namespace, host), Source: (ingress.Metadata.Name, key))
        ).ToLookup(entry => entry.Host, entry => entry.Source);
    }

    /// <summary>A classifier over objects that have been read already. They must have their kinds set.</summary>
    public static RouteClassifier Over(IReadOnlyCollection<IKubernetesObject> objects)
    {
        var byName = objects
            .Where(o => o is Service or IGatewayObject)
            .ToLookup(o => (o.Kind, o.Metadata.Namespace ?? "", o.Metadata.Name));
        return new([.. objects.OfType<IngressClass>()], objects.OfType<Ingress>(), (resource, space, name) =>
            byName[(resource.Kind, space ?? "", name)].LastOrDefault()
        );
    }

    /// <summary>A test for whether an Ingress is of a class that Trireme serves.</summary>
    public static Func<Ingress, bool> ServedBy(IReadOnlyCollection<IngressClass> classes)
    {
        var ours = classes.Where(IsOurs).Select(c => c.Metadata.Name).ToHashSet();
        var classNameOf = ClassNamesOf(classes);
        return ingress => ours.Contains(classNameOf(ingress));
    }

    /// <summary>The hosts of an Ingress's rules; the empty name stands for a rule without one.</summary>
    public static IEnumerable<string> HostsOf(Ingress ingress) =>
        (ingress.Spec?.Rules ?? []).Select(rule => rule.Host ?? "").Distinct();

    /// <summary>Whether plain HTTP requests for a route are redirected to HTTPS.</summary>
    public static bool RequiresHttps(IKubernetesObject route) =>
        RequiresHttps(route, route is Ingress ingress ? new NginxAnnotations(ingress) : null);

    /// <summary>The same, with the annotations of an Ingress already parsed.</summary>
    public static bool RequiresHttps(IKubernetesObject route, NginxAnnotations? nginx)
    {
        // Without a certificate here, a proxy in front may terminate TLS. The redirect would then loop.
        var hasTls = route is Ingress { Spec.Tls.Count: > 0 };
        var isWaived = !hasTls && AccessRestrictions.AreWaived(route.Metadata);

        // ingress-nginx redirects by default, which its users rely on to keep passwords and sessions encrypted.
        if (hasTls && nginx is { HasLogin: true } && nginx.Flag("ssl-redirect") != false)
        {
            return true;
        }

        return !isWaived
            && route.Metadata.Annotations?.Any(a => RouteAnnotations.RequiresHttps(a.Key, a.Value ?? "", hasTls))
                == true;
    }

    /// <summary>Whether an object is an Ingress, a Gateway or a route that Trireme serves.</summary>
    public bool IsServed(IKubernetesObject? candidate) =>
        candidate switch
        {
            Ingress ingress => _isServed(ingress),
            IGatewayObject { Kind: "Gateway" } gateway => _find(
                GatewayDocument.Classes,
                null,
                gateway.RawSpec?["gatewayClassName"]?.AsString() ?? ""
            )
                is IGatewayObject found
                && found.RawSpec?["controllerName"]?.AsString() == GatewayController,
            IGatewayObject route => Items(route.RawSpec, "parentRefs")
                .Any(parent => IsServed(Follow(route, parent, GatewayDocument.Gateways))),
            _ => false,
        };

    /// <summary>The restrictions that close all or part of an object; none if it is not served or they are waived.</summary>
    public IReadOnlyList<string> Unenforced(IKubernetesObject candidate)
    {
        if (
            !IsServed(candidate)
            || AccessRestrictions.AreWaived(candidate.Metadata)
            || (candidate is Ingress solver && IsAcmeSolver(solver))
        )
        {
            return [];
        }

        var inSpec = candidate switch
        {
            Ingress ingress => OfBackends(ingress).Concat(HostsOf(ingress).SelectMany(host => OfHost(ingress, host))),
            IGatewayObject { Kind: "Gateway" } gateway => OfGateway(gateway.RawSpec),
            _ => OfRules((IGatewayObject)candidate),
        };
        return [.. RestrictingKeys(candidate).Concat(inSpec).Distinct()];
    }

    /// <summary>Whether one path or the default backend of an Ingress is closed.</summary>
    /// <param name="ingress">The Ingress.</param>
    /// <param name="host">The host of the path; null for the default backend, which serves all its hosts.</param>
    /// <param name="backend">The backend.</param>
    public bool IsClosed(Ingress ingress, string? host, IngressBackend? backend) =>
        IsClosed(
            ingress,
            OfBackend(ingress, backend)
                .Concat((host is null ? HostsOf(ingress) : [host]).SelectMany(h => OfHost(ingress, h)))
        );

    /// <summary>Whether annotations close the rule of a route with this index. Filters are not considered.</summary>
    public bool IsRuleClosed(IGatewayObject route, int index) =>
        IsClosed(route, OfBackends(route, route.RawSpec?["rules"]?[index]));

    /// <summary>Whether the listener of a Gateway with this index is closed.</summary>
    public bool IsListenerClosed(IGatewayObject gateway, int index) =>
        IsClosed(gateway, AccessRestrictions.OfListener(gateway.RawSpec?["listeners"]?[index]));

    private bool IsClosed(IKubernetesObject owner, IEnumerable<string> ofPart) =>
        !AccessRestrictions.AreWaived(owner.Metadata) && RestrictingKeys(owner).Concat(ofPart).Any();

    // F5's NGINX controller applies the annotations of a master to the minions of its host.
    private static bool IsMergeableMaster(Ingress ingress) =>
        ingress.Metadata.Annotations?.GetValueOrDefault("nginx.org/mergeable-ingress-type") == "master";

    private static IEnumerable<ApiObject> Items(ApiNode? parent, string name) =>
        parent?[name]?.AsArray()?.Objects ?? [];

    private static IEnumerable<string> OfGateway(ApiNode? spec)
    {
        var listeners = Items(spec, "listeners").ToList();
        var validatesClients =
            spec?["tls"]?["frontend"] is not null && listeners.Exists(l => l.GetString("protocol") == "HTTPS");
        return listeners
            .SelectMany(AccessRestrictions.OfListener)
            .Concat(validatesClients ? ["spec.tls.frontend"] : []);
    }

    private static IEnumerable<string> OfFilters(ApiObject rule) =>
        from holder in Items(rule, "backendRefs").Prepend(rule)
        from filter in Items(holder, "filters")
        where AccessRestrictions.IsRestrictingFilter(filter.GetString("type"))
        select $"filter {filter.GetString("type")}";

    private IEnumerable<string> OfRules(IGatewayObject route) =>
        Items(route.RawSpec, "rules").SelectMany(rule => OfFilters(rule).Concat(OfBackends(route, rule)));

    private IEnumerable<string> OfHost(Ingress ingress, string host) =>
        from source in _hostWide[(ingress.Metadata.Namespace, host)]
        where source.Ingress != ingress.Metadata.Name
        select $"{source.Key} of Ingress {source.Ingress} for the same host";

    private IEnumerable<string> OfBackends(Ingress ingress) =>
        (ingress.Spec?.Rules ?? [])
            .SelectMany(rule => rule.Http?.Paths ?? [])
            .Select(path => path.Backend)
            .Append(ingress.Spec?.DefaultBackend)
            .DistinctBy(backend => backend?.Service?.Name)
            .SelectMany(backend => OfBackend(ingress, backend));

    private IEnumerable<string> OfBackend(Ingress ingress, IngressBackend? backend) =>
        AccessRestrictions.OfService(
            _find(Service.Resource, ingress.Metadata.Namespace, backend?.Service?.Name ?? "")?.Metadata
        );

    private IEnumerable<string> OfBackends(IGatewayObject route, ApiNode? rule) =>
        Items(rule, "backendRefs")
            .SelectMany(backend => AccessRestrictions.OfService(Follow(route, backend, Service.Resource)?.Metadata));

    private IKubernetesObject? Follow(IGatewayObject route, ApiObject reference, ResourceInfo expected)
    {
        var isExpected =
            (reference.GetString("kind") ?? expected.Kind) == expected.Kind
            && (reference.GetString("group") ?? expected.Group) == expected.Group;
        return isExpected
            ? _find(
                expected,
                reference.GetString("namespace") ?? route.Metadata.Namespace,
                reference.GetString("name") ?? ""
            )
            : null;
    }
}
