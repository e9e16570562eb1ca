using System.Net.Security;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Trireme.Api.Models;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Routes;
using Trireme.Api.Selectors;
using Trireme.Ingress.Objects;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Watching;

namespace Trireme.Ingress.Planning;

/// <summary>One listener of a Gateway while a plan is made: whether it can be served, which routes it takes, and those that it has.</summary>
internal sealed class Listener
{
    private static readonly string[] s_kinds = [HttpRoute.Resource.Kind, GrpcRoute.Resource.Kind];

    private readonly Gateway _gateway;
    private readonly LabelRequirements _selector;
    private readonly Dictionary<string, List<RouteMatch>> _hosts = [];
    private readonly HashSet<IKubernetesObject> _routes = [];
    private readonly List<SslServerAuthenticationOptions> _certificates = [];
    private readonly string[] _kinds;
    private readonly Problem? _conflict;
    private readonly Problem? _badCertificate;
    private readonly Problem? _badKind;
    private readonly bool _isClosed;
    private readonly RouteMatch _refuseAll;

    public Listener(Gateway gateway, ListenerSpec spec, References references)
    {
        (_gateway, Spec, _selector) = (gateway, spec, SelectorOf(spec.AllowedRoutes.Namespaces.Selector));
        var possible = spec.Protocol switch
        {
            "HTTP" or "HTTPS" => s_kinds,
            "TLS" => [TlsRoute.Resource.Kind],
            _ => [],
        };
        var asked = spec.AllowedRoutes.Kinds.ConvertAll(k => k.Group is null or GatewayApi.Group ? k.Kind ?? "" : $"{k.Kind}.{k.Group}");
        _kinds = asked.Count == 0 ? possible : [.. asked.Intersect(possible)];
        _badKind = asked.Except(possible).FirstOrDefault() is { } kind ? new("InvalidRouteKinds", $"Routes of kind \"{kind}\" are not supported here") : null;

        var neighbours = gateway.Spec.Listeners.FindAll(l => l != spec && l.Port == spec.Port && l.Protocol != "UDP");
        _conflict = !IsSupported(spec) ? null
            : neighbours.Find(l => IsSupported(l) && (l.Protocol != "HTTP") != IsTls) is { } other ? new("ProtocolConflict", $"Listener \"{other.Name}\" has the same port and a different protocol")
            : neighbours.Find(l => IsSupported(l) && l.Hostname == spec.Hostname) is { } twin ? new("HostnameConflict", $"Listener \"{twin.Name}\" has the same port and host name")
            : null;
        Refusal = !IsSupported(spec) ? new("UnsupportedProtocol", $"Protocol \"{spec.Protocol}\" is not supported: use HTTP, HTTPS or TLS")
            : spec.Port is < 1 or > ushort.MaxValue ? new("PortUnavailable", $"{spec.Port} is not a valid port")
            : spec.Protocol == "HTTPS" && spec.Tls is { Mode: not "Terminate" } ? new("UnsupportedValue", "HTTPS requires tls.mode Terminate")
            : NeedsCertificate && gateway.Spec.Tls?.Frontend is not null && !AccessRestrictions.AreWaived(gateway.Metadata)
                ? new("UnsupportedValue", "Client certificate validation (spec.tls.frontend) is not supported, so all clients are rejected")
            : _conflict;
        if (Refusal is null && !references.Ports.TryTake(gateway.Metadata.Namespace!, $"{gateway.Metadata.Name}:{spec.Port}"))
        {
            Refusal = new("PortUnavailable", references.Ports.Exceeded);
        }

        _refuseAll = RouteMatch.OfPrefix(Rule.Closed(references.MeterOf("Gateway", gateway), Tunnel), new RequestPath("/", "/"));
        _isClosed = references.Classifier.IsListenerClosed(gateway, gateway.Spec.Listeners.IndexOf(spec));
        if (_isClosed)
        {
            _hosts[""] = [_refuseAll];
        }

        if (NeedsCertificate && Refusal is null)
        {
            var found = (spec.Tls?.CertificateRefs ?? []).ConvertAll(to => references.Certificate(gateway, to));
            _certificates.AddRange(found.Select(f => f.Tls).OfType<SslServerAuthenticationOptions>());
            _badCertificate = found.Count == 0 ? new("InvalidCertificateRef", $"{spec.Protocol} needs tls.certificateRefs") : found.Find(f => f.Problem is not null).Problem;
        }
    }

    public ListenerSpec Spec { get; }

    /// <summary>Why it is not accepted; null if it is.</summary>
    public Problem? Refusal { get; }

    public bool IsTls => Spec.Protocol is "HTTPS" or "TLS";

    public TunnelMode Tunnel => Spec switch
    {
        { Protocol: "TLS", Tls.Mode: "Passthrough" } => TunnelMode.Passthrough,
        { Protocol: "TLS" } => TunnelMode.Terminate,
        _ => TunnelMode.None,
    };

    private bool NeedsCertificate => IsTls && Tunnel != TunnelMode.Passthrough;

    /// <summary>The name of its first certificate, if that is a Secret beside the Gateway.</summary>
    public string? OwnSecret => NeedsCertificate && Spec.Tls?.CertificateRefs is [{ Group: null or "", Kind: null or "Secret" } first, ..]
        && (first.Namespace ?? _gateway.Metadata.Namespace) == _gateway.Metadata.Namespace ? first.Name : null;

    /// <summary>Whether requests can reach it.</summary>
    public bool IsUsable => Refusal is null && (!NeedsCertificate || _certificates.Count > 0);

    public bool Allows(IKubernetesObject route, ClusterView view) => _kinds.Contains(route.Kind) && Spec.AllowedRoutes.Namespaces.From switch
    {
        "Same" => route.Metadata.Namespace == _gateway.Metadata.Namespace,
        "All" => true,
        "Selector" => view.Namespaces.Get(null, route.Metadata.Namespace!) is { } known && _selector.Matches(known.Metadata.Labels),
        _ => false,
    };

    /// <summary>The names that both this listener and a route serve.</summary>
    public List<string> HostsOf(RouteSpec route) => route.Hostnames.Count == 0 ? [Spec.Hostname]
        : [.. route.Hostnames.Select(host => Covers(Spec.Hostname, host) ? host : Covers(host, Spec.Hostname) ? Spec.Hostname : null).OfType<string>().Distinct()];

    /// <summary>Takes a route, once however often it asks. The oldest come first.</summary>
    public void Attach(GatewayObject<RouteSpec> route, List<RouteMatch> matches)
    {
        if (_routes.Add(route))
        {
            AddMatches(route, matches);
        }
    }

    /// <summary>Serves matches without counting their route as attached.</summary>
    public void AddMatches(GatewayObject<RouteSpec> route, List<RouteMatch> matches)
    {
        foreach (var host in _isClosed ? [] : HostsOf(route.Spec))
        {
            (_hosts.TryGetValue(host, out var known) ? known : _hosts[host] = []).AddRange(matches);
        }
    }

    /// <summary>Also without a certificate it keeps its names: they must not fall to a listener with a wildcard.</summary>
    public void AddTo(Door door)
    {
        var table = new HostTable<RouteMatch[]>();
        foreach (var (host, matches) in _hosts)
        {
            table.Add(host, RouteMatch.InOrder(matches));
        }

        if (Tunnel != TunnelMode.None)
        {
            // A name without a route is disconnected, and not answered in HTTP.
            table.Add("", [_refuseAll]);
            door.HasTlsRules = true;
        }

        door.Listeners.Add(Spec.Hostname, table);
        door.Certificates.Add(Spec.Hostname, [.. _certificates]);
    }

    /// <param name="writer">Makes the conditions.</param>
    /// <param name="former">The list of listeners in the status as it is.</param>
    /// <param name="waiting">Why the Gateway's doors are not open yet; null if they are.</param>
    public JsonObject Status(StatusWriter writer, JsonNode? former, Problem? waiting) => new()
    {
        ["name"] = Spec.Name,
        ["attachedRoutes"] = _routes.Count,
        ["supportedKinds"] = StatusWriter.ArrayOf(_kinds.Select(kind => new JsonObject { ["group"] = GatewayApi.Group, ["kind"] = kind })),
        ["conditions"] = writer.Conditions(
            _gateway,
            StatusWriter.Items(former).FirstOrDefault(l => StatusWriter.Text(l, "name") == Spec.Name)?["conditions"],
            StatusWriter.Unless("Accepted", Refusal, Spec.Tls?.Options.Count > 0 ? "The listener is valid; tls.options are ignored" : "The listener is valid"),
            new Verdict("Conflicted", _conflict is not null, _conflict?.Reason ?? "NoConflicts", _conflict?.Message ?? "The listener has no conflicts"),
            StatusWriter.Unless("ResolvedRefs", _badCertificate ?? _badKind, "All references are resolved"),
            StatusWriter.Unless("Programmed", IsUsable ? waiting : new Problem("Invalid", (Refusal ?? _badCertificate)!.Message), "The listener is programmed")),
    };

    private static bool IsSupported(ListenerSpec spec) => spec.Protocol is "HTTP" or "HTTPS" or "TLS";

    private static bool Covers(string wide, string narrow) => wide.Length == 0 || wide == narrow || (wide[0] == '*' && narrow.EndsWith(wide[1..], StringComparison.Ordinal));

    private static LabelRequirements SelectorOf(JsonElement? selector)
    {
        try
        {
            return selector is { } given ? LabelRequirements.Of(ModelJson.Read<LabelSelector>(Encoding.UTF8.GetBytes(given.GetRawText()))) : LabelRequirements.Nothing;
        }
        catch (JsonException)
        {
            return LabelRequirements.Nothing;
        }
    }
}
