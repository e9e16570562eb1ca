using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using Trireme.Api.Models;
using Trireme.Api.Routes;
using Trireme.Api.Validation;
using Trireme.Client;
using Trireme.Ingress.Objects;
using Trireme.Ingress.Routing;
using Trireme.Ingress.Watching;

namespace Trireme.Ingress.Planning;

/// <summary>Makes a front of each Gateway of our classes, attaches the routes, and says in every status what came of it.</summary>
internal sealed class GatewayPlanner(ClusterView view, References references, Stock stock, Plan plan, DateTimeOffset now)
{
    /// <summary>What a GatewayClass names to be ours.</summary>
    public const string Controller = RouteClassifier.GatewayController;

    private const string ClassName = "trireme";

    // By the names of Gateway API's conformance tests.
    private static readonly string[] s_features =
    [
        "BackendTLSPolicy", "BackendTLSPolicySANValidation",
        "GRPCRoute", "GRPCRouteNamedRouteRule", "Gateway", "GatewayAddressEmpty", "GatewayHTTPListenerIsolation", "GatewayHTTPSListenerDetectMisdirectedRequests",
        "GatewayInfrastructurePropagation", "GatewayPort8080", "GatewayStaticAddresses", "HTTPRoute", "HTTPRoute303RedirectStatusCode", "HTTPRoute307RedirectStatusCode",
        "HTTPRoute308RedirectStatusCode", "HTTPRouteBackendProtocolH2C", "HTTPRouteBackendProtocolWebSocket", "HTTPRouteBackendRequestHeaderModification", "HTTPRouteBackendTimeout",
        "HTTPRouteCORS", "HTTPRouteDestinationPortMatching", "HTTPRouteHostRewrite", "HTTPRouteMethodMatching", "HTTPRouteNamedRouteRule", "HTTPRouteParentRefPort",
        "HTTPRoutePathRedirect", "HTTPRoutePathRewrite", "HTTPRoutePortRedirect", "HTTPRouteQueryParamMatching", "HTTPRouteRequestMirror", "HTTPRouteRequestMultipleMirrors",
        "HTTPRouteRequestPercentageMirror", "HTTPRouteRequestTimeout", "HTTPRouteResponseHeaderModification", "HTTPRouteRetry", "HTTPRouteRetryBackendTimeout",
        "HTTPRouteRetryConnectionError", "HTTPRouteSchemeRedirect", "ReferenceGrant", "TLSRoute", "TLSRouteModeMixed", "TLSRouteModeTerminate",
    ];

    private readonly StatusWriter _writer = new(plan, now);
    private readonly Dictionary<NamespacedName, List<Listener>> _listeners = [];
    private readonly List<(IKubernetesObject Route, NamespacedName Gateway)> _parents = [];

    /// <summary>The Gateways that are ours to serve, the oldest first.</summary>
    public static List<Gateway> Ours(ClusterView view) =>
        [.. References.OldestFirst(view.Gateways.All.Where(g => g.Metadata.DeletionTimestamp is null && view.GatewayClasses.Get(null, g.Spec.GatewayClassName)?.Spec.ControllerName == Controller))];

    public void Add(List<Gateway> gateways)
    {
        AddClasses();
        foreach (var gateway in gateways)
        {
            references.ReportIfClosed(gateway);
            _listeners[NamespacedName.Of(gateway)] = gateway.Spec.Listeners.ConvertAll(spec => new Listener(gateway, spec, references));
        }

        foreach (var route in References.OldestFirst(view.HttpRoutes.All))
        {
            AddRoute(route);
        }

        foreach (var route in References.OldestFirst(view.GrpcRoutes.All))
        {
            AddRoute(route);
        }

        foreach (var route in References.OldestFirst(view.TlsRoutes.All))
        {
            AddRoute(route);
        }

        references.Policies.Report(_writer, _parents.ToLookup(p => p.Route, p => p.Gateway));
        gateways.ForEach(AddGateway);
    }

    private static Problem? ParametersOf(Reference? parameters) =>
        parameters is null ? null : new("InvalidParameters", $"Parameters are not supported: {parameters.Kind} \"{parameters.Name}\" cannot be used");

    // As the API server would have completed it.
    private static JsonObject ParentOf(Reference parent)
    {
        var json = new JsonObject
        {
            ["group"] = GatewayApi.Group,
            ["kind"] = Gateway.Resource.Kind,
            ["name"] = parent.Name,
            ["namespace"] = parent.Namespace,
            ["sectionName"] = parent.SectionName,
            ["port"] = parent.Port,
        };
        json.Where(p => p.Value is null).Select(p => p.Key).ToList().ForEach(name => json.Remove(name));
        return json;
    }

    private static Problem? AddressProblem(Front front, List<IPAddress> wanted) =>
        front.IsTaken ? new("AddressNotAssigned", $"Service \"{front.Name}\" exists and is not owned by this Gateway: delete it, or rename the Gateway")
        : wanted.Count > 1 ? new("AddressNotUsable", "A Gateway can request only one address")
        : wanted is [var one] && !front.Addresses.Exists(a => IPAddress.TryParse(a.Ip, out var given) && given.Equals(one))
            ? new("AddressNotUsable", $"Service \"{front.Name}\" was not assigned the address {one}: see its events")
        : front.Addresses.Count == 0 ? new("AddressNotAssigned", $"Service \"{front.Name}\" has no address yet: see its events, and those of the Gateway")
        : null;

    private void AddClasses()
    {
        if (view.HasGatewayApi && view.GatewayClasses.Get(null, ClassName) is null)
        {
            var made = ModelJson.Read<GatewayClass>(Encoding.UTF8.GetBytes($$"""{"metadata":{"name":"{{ClassName}}"},"spec":{"controllerName":"{{Controller}}"} }"""));
            plan.Chores.Add(new Chore($"{made.Kind}/{ClassName}", null, (client, token) => client.CreateAsync(made, token)));
        }

        foreach (var ours in view.GatewayClasses.All.Where(c => c.Spec.ControllerName == Controller))
        {
            var status = ours.ReadStatus();
            _writer.Write(ours, status, new JsonObject
            {
                ["conditions"] = _writer.Conditions(ours, status["conditions"], StatusWriter.Unless("Accepted", ParametersOf(ours.Spec.ParametersRef), "The GatewayClass is accepted")),
                ["supportedFeatures"] = StatusWriter.ArrayOf(s_features.Select(name => new JsonObject { ["name"] = name })),
            });
        }
    }

    private void AddRoute<T>(T route)
        where T : GatewayObject<RouteSpec>, IKubernetesObject<T>
    {
        List<(JsonObject, List<Verdict>)> ours = [];
        var byMode = new Kept<TunnelMode, RouteCompiler>(mode => new RouteCompiler(route, references, stock, mode));
        foreach (var parent in route.Spec.ParentRefs.Where(p => p is { Group: null or GatewayApi.Group, Kind: null or "Gateway" }))
        {
            var gateway = new NamespacedName(parent.Namespace ?? route.Metadata.Namespace!, parent.Name ?? "");
            if (!_listeners.TryGetValue(gateway, out var listeners))
            {
                continue;
            }

            var named = listeners.FindAll(l => (parent.SectionName ?? l.Spec.Name) == l.Spec.Name && (parent.Port ?? l.Spec.Port) == l.Spec.Port);
            var compiled = byMode[named.Find(l => l.Allows(route, view) && l.HostsOf(route.Spec).Count > 0)?.Tunnel ?? TunnelMode.None];
            var refusal = Attach(route, compiled, named, l => byMode[l.Tunnel].Matches);
            _parents.Add((route, gateway));
            List<Verdict> verdicts = [StatusWriter.Unless("Accepted", refusal, "The route is attached"), StatusWriter.Unless("ResolvedRefs", compiled.Unresolved, "All references are resolved")];
            if (refusal is null && compiled.Unsupported is { } partly)
            {
                verdicts.Add(new Verdict("PartiallyInvalid", true, partly.Reason, partly.Message));
            }

            ours.Add((ParentOf(parent), verdicts));
        }

        _writer.WriteEntries(route, route.ReadStatus(), "parent", ours);
    }

    private Problem? Attach(GatewayObject<RouteSpec> route, RouteCompiler compiled, List<Listener> named, Func<Listener, List<RouteMatch>> matchesOn)
    {
        var allowing = named.FindAll(l => l.Allows(route, view));
        var fitting = allowing.FindAll(l => l.HostsOf(route.Spec).Count > 0);
        Problem? refusal = named.Count == 0 ? new("NoMatchingParent", "The Gateway has no listener of this name and port")
            : allowing.Count == 0 ? new("NotAllowedByListeners", "No listener allows routes of this kind from this namespace")
            : fitting.Count == 0 ? new("NoMatchingListenerHostname", "No listener matches any of the route's hostnames")
            : compiled.HasNoValidRule ? compiled.Unsupported
            : !references.Matches.TryTake(route.Metadata.Namespace!, (long)compiled.Matches.Count * fitting.Sum(l => l.HostsOf(route.Spec).Count))
                ? new("UnsupportedValue", references.Matches.Exceeded)
            : null;
        if (refusal is null)
        {
            fitting.ForEach(l => l.Attach(route, matchesOn(l)));
        }
        else if (compiled.Matches.FindAll(m => m.Rule.IsClosed) is { Count: > 0 } closed
            && references.Matches.TryTake(route.Metadata.Namespace!, (long)closed.Count * fitting.Sum(l => l.HostsOf(route.Spec).Count)))
        {
            // The route is not accepted, but what it protects must not fall to another route.
            fitting.ForEach(l => l.AddMatches(route, closed));
        }

        return refusal;
    }

    private void AddGateway(Gateway gateway)
    {
        var (listeners, front, status) = (_listeners[NamespacedName.Of(gateway)], new Front(gateway, view, plan), gateway.ReadStatus());
        var wanted = gateway.Spec.Addresses.Select(a => AddressRules.TryParse(a.Value, out var address) ? address : null).OfType<IPAddress>().Distinct().ToList();
        var invalid = listeners.Where(l => l.Refusal is not null).Select(l => l.Spec.Name).ToList();
        var partly = invalid.Count == 0 ? null : new Problem("ListenersNotValid", $"These listeners are not valid: {string.Join(", ", invalid)}");
        var refusal = ParametersOf(gateway.Spec.Infrastructure.ParametersRef ?? view.GatewayClasses.Get(null, gateway.Spec.GatewayClassName)?.Spec.ParametersRef)
            ?? (gateway.Spec.Addresses.Exists(a => a.Type != "IPAddress" || (a.Value.Length > 0 && !AddressRules.TryParse(a.Value, out _)))
                ? new("UnsupportedAddress", "Only addresses of type IPAddress are supported")
                : invalid.Count == listeners.Count ? partly ?? new("ListenersNotValid", "The Gateway has no listener") : null);
        front.WantedAddress = wanted.FirstOrDefault()?.ToString();
        foreach (var port in listeners.Where(l => refusal is null && l.Refusal is null).GroupBy(l => (l.Spec.Port, l.IsTls)).OrderBy(p => p.Key.Port))
        {
            var door = new Door(front.Name, port.Key.Port, port.Key.IsTls) { Trust = new ProxyTrust(gateway.Metadata) };
            port.ToList().ForEach(l => l.AddTo(door));
            front.Doors.Add(door);
            foreach (var listener in port.Where(l => l.OwnSecret is not null))
            {
                references.NoteCertificateUse(gateway, front, listener.OwnSecret!, [listener.Spec.Hostname]);
            }
        }

        var waiting = refusal is not null ? new("Invalid", refusal.Message) : front.IsServed ? null : new Problem("Pending", "No replica serves the Gateway yet");
        var unserved = refusal is not null ? waiting : !listeners.Exists(l => l.IsUsable) ? new("Invalid", "No listener can be programmed") : AddressProblem(front, wanted) ?? waiting;
        var valid = gateway.Spec.Tls?.Backend is null ? "The Gateway is valid" : "The Gateway is valid; spec.tls.backend is ignored";
        _writer.Write(gateway, status, new JsonObject
        {
            ["addresses"] = StatusWriter.ArrayOf(front.Addresses.Take(16).Select(a => new JsonObject { ["type"] = a.Ip is null ? "Hostname" : "IPAddress", ["value"] = a.Ip ?? a.Hostname })),
            ["conditions"] = _writer.Conditions(
                gateway,
                status["conditions"],
                StatusWriter.Unless("Accepted", refusal ?? partly, valid) with { Holds = refusal is null },
                StatusWriter.Unless("Programmed", unserved, "The Gateway is programmed")),
            ["listeners"] = StatusWriter.ArrayOf(listeners.Select(l => l.Status(_writer, status["listeners"], waiting))),
        });
    }
}
