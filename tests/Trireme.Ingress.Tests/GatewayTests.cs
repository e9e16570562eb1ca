using Trireme.Api.Models.Core.V1;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>Listeners, who may attach to them, and what the statuses say.</summary>
public class GatewayTests(ServingRig rig) : IClassFixture<ServingRig>
{
    private const string Front = "trireme-gateway-g";
    private const string Http = "{name: http, port: 80, protocol: HTTP}";

    [Fact]
    public async Task A_gateway_gets_a_service_and_is_programmed_when_that_has_its_address()
    {
        var ns = await rig.NewNamespaceAsync();
        await GatewayAsync(ns, Http, "addresses: [{value: 192.0.2.9}], infrastructure: {labels: {team: a}, annotations: {note: b}}");
        await rig.SaysAsync("GatewayClass", null, "trireme", "Accepted=True/Accepted");
        await rig.SaysAsync("Gateway", ns, "g", "Accepted=True/Accepted", "Programmed=False/AddressNotUsable", "http:kinds=HTTPRoute,GRPCRoute", "http:Conflicted=False/NoConflicts");
        await rig.GiveAddressAsync(ns, Front, "192.0.2.9");
        await rig.SaysAsync("Gateway", ns, "g", "Programmed=True/Programmed", "http:Programmed=True/Programmed");

        var service = rig.Api.Peek<Service>(ns, Front)!;
        Assert.Equal(("LoadBalancer", "Local", "192.0.2.9", null), (service.Spec!.Type, service.Spec.ExternalTrafficPolicy, service.Spec.LoadBalancerIP, service.Spec.Selector));
        Assert.Equal(("true", "a", "b"), (service.Metadata.Labels!["trireme.dev/ingress"], service.Metadata.Labels["team"], service.Metadata.Annotations!["note"]));
        Assert.Equal("192.0.2.9", $"{(await rig.GetAsync("Gateway", ns, "g"))!["status"]!["addresses"]![0]!["value"]}");

        // A mistake does not cost the address.
        await GatewayAsync(ns, "{name: tcp, port: 80, protocol: TCP}");
        await rig.SaysAsync("Gateway", ns, "g", "Accepted=False/ListenersNotValid", "tcp:Accepted=False/UnsupportedProtocol", "tcp:kinds=");
        await GatewayAsync(ns, "{name: other, port: 8080, protocol: HTTP}");
        await rig.SaysAsync("Gateway", ns, "g", "Programmed=True/Programmed");
        await Eventually.HoldsAsync(() => rig.Api.Peek<Service>(ns, Front)!.Spec!.Ports is [{ Port: 8080 }], "the Service follows");
        var changed = rig.Api.Peek<Service>(ns, Front)!;
        Assert.Equal((service.Metadata.Uid, false, null), (changed.Metadata.Uid, changed.Metadata.Labels!.ContainsKey("team"), changed.Spec!.LoadBalancerIP));

        await rig.DeleteAsync("Gateway", ns, "g");
        await Eventually.HoldsAsync(() => rig.Api.Peek<Service>(ns, Front) is null, "the Service goes");
    }

    [Fact]
    public async Task Somebody_elses_service_of_that_name_is_left_alone()
    {
        var ns = await rig.NewNamespaceAsync();
        await rig.ApplyAsync("Service", ns, Front, "spec: {selector: {app: mine}, ports: [{port: 1}]}");
        await GatewayAsync(ns, Http);

        await rig.SaysAsync("Gateway", ns, "g", "Programmed=False/AddressNotAssigned");
        Assert.Equal("ClusterIP", rig.Api.Peek<Service>(ns, Front)!.Spec!.Type);
    }

    [Fact]
    public async Task What_is_wrong_with_a_listener_is_said_and_the_others_are_served()
    {
        var ns = await rig.NewNamespaceAsync();
        await rig.ApplyAsync("Secret", ns, "junk", "stringData: {tls.crt: a, tls.key: b}");
        await GatewayAsync(ns, $$"""
            {{Http}}, {name: a, port: 81, protocol: HTTP}, {name: b, port: 81, protocol: HTTPS}, {name: c, port: 82, protocol: HTTP, hostname: x}, {name: d, port: 82, protocol: HTTP, hostname: x},
              {name: kinds, port: 83, protocol: HTTP, allowedRoutes: {kinds: [{kind: HTTPRoute}, {kind: Other}]} },
              {name: junk, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: junk}]} }, {name: odd, port: 444, protocol: HTTPS, tls: {certificateRefs: [{name: 'a,b=c'}]} }
            """);

        await rig.SaysAsync(
            "Gateway", ns, "g", "Accepted=True/ListenersNotValid", "http:Programmed=True/Programmed", "a:Conflicted=True/ProtocolConflict", "b:Accepted=False/ProtocolConflict",
            "c:Conflicted=True/HostnameConflict", "d:Programmed=False/Invalid", "kinds:ResolvedRefs=False/InvalidRouteKinds", "kinds:kinds=HTTPRoute",
            "junk:ResolvedRefs=False/InvalidCertificateRef", "junk:Programmed=False/Invalid", "odd:ResolvedRefs=False/InvalidCertificateRef");

        await GatewayAsync(ns, "{name: s, port: 443, protocol: HTTPS}", "tls: {frontend: {default: {}}}");
        await rig.SaysAsync("Gateway", ns, "g", "s:Accepted=False/UnsupportedValue");
        await GatewayAsync(ns, Http, "addresses: [{type: Hostname, value: a.example}]");
        await rig.SaysAsync("Gateway", ns, "g", "Accepted=False/UnsupportedAddress");
        await GatewayAsync(ns, Http, "infrastructure: {parametersRef: {kind: X, name: y}}");
        await rig.SaysAsync("Gateway", ns, "g", "Accepted=False/InvalidParameters");
    }

    [Fact]
    public async Task Routes_attach_where_they_are_allowed_and_a_request_belongs_to_one_listener()
    {
        var (ns, friend, stranger) = (await rig.NewNamespaceAsync(), await rig.NewNamespaceAsync("friend: 'yes'"), await rig.NewNamespaceAsync());
        await rig.ServiceAsync(ns, "own");
        await rig.ServiceAsync(friend, "friend");
        await GatewayAsync(ns, $$"""
            {{Http}}, {name: wild, port: 80, protocol: HTTP, hostname: '*.example.com', allowedRoutes: {namespaces: {from: Selector, selector: {matchLabels: {friend: 'yes'} } } } }
            """);
        await RouteAsync(ns, "{name: g, sectionName: http}, {name: g, port: 80}, {name: g, sectionName: none}, {name: g, sectionName: http, port: 81}", "", "{name: own, port: 80}");
        await RouteAsync(friend, $"{{name: g, namespace: {ns}}}", "'*.b.example.com', other.net", "{name: friend, port: 80}");
        await RouteAsync(stranger, $"{{name: g, namespace: {ns}}}", "other.net", "");

        await rig.SaysAsync("HTTPRoute", ns, "r", "0:Accepted=True/Accepted", "1:Accepted=True/Accepted", "2:Accepted=False/NoMatchingParent", "3:Accepted=False/NoMatchingParent");
        await rig.SaysAsync("HTTPRoute", stranger, "r", "0:Accepted=False/NotAllowedByListeners", "0:ResolvedRefs=True/ResolvedRefs");
        await rig.SaysAsync("Gateway", ns, "g", "http:routes=1", "wild:routes=1", "http:Programmed=True/Programmed");
        var visitor = await rig.VisitorAsync(ns, Front);
        Assert.Equal(
            ["friend", "friend", "404", "own", "own"],
            await Task.WhenAll(new[] { "a.b.example.com/", "x.A.b.example.com.:80/", "b.example.com/", "example.com/", "other.net/" }.Select(target => visitor.WhoAsync(target))));

        await rig.ApplyAsync("Namespace", null, stranger, "", "labels: {friend: 'yes'}");
        await rig.SaysAsync("HTTPRoute", stranger, "r", "0:Accepted=False/NoMatchingListenerHostname");
    }

    [Fact]
    public async Task Another_namespace_is_reached_only_while_it_grants_that()
    {
        var (ns, other) = (await rig.NewNamespaceAsync(), await rig.NewNamespaceAsync());
        await rig.ServiceAsync(other, "a");
        await rig.CertificateAsync(other, "theirs", "theirs");
        await GatewayAsync(ns, $"{Http}, {{name: s, port: 443, protocol: HTTPS, tls: {{certificateRefs: [{{name: theirs, namespace: {other}}}]}}}}");
        await RouteAsync(ns, "{name: g}", "", $"{{name: a, namespace: {other}, port: 80}}");
        await GrantAsync("GRPCRoute", "{group: '', kind: Service}, {group: '', kind: Secret, name: another}");
        await rig.SaysAsync("HTTPRoute", ns, "r", "0:ResolvedRefs=False/RefNotPermitted");
        await rig.SaysAsync("Gateway", ns, "g", "s:ResolvedRefs=False/RefNotPermitted", "s:routes=1");
        var (plain, secure) = (await rig.VisitorAsync(ns, Front), await rig.VisitorAsync(ns, Front, "https-443"));
        Assert.Equal(("500", "refused"), (await plain.WhoAsync("/"), await secure.HandshakeAsync("example.com")));

        await GrantAsync("HTTPRoute", "{group: '', kind: Service}, {group: '', kind: Secret, name: theirs}");
        await Rig.BecomesAsync("a", () => plain.WhoAsync("/"));
        await Rig.BecomesAsync("theirs", () => secure.HandshakeAsync("example.com"));

        await rig.DeleteAsync("ReferenceGrant", other, "grant");
        await Rig.BecomesAsync("500", () => plain.WhoAsync("/"));
        await Rig.BecomesAsync("refused", () => secure.HandshakeAsync("example.com"));

        Task GrantAsync(string kind, string to) => rig.ApplyAsync("ReferenceGrant", other, "grant", $$"""
            spec:
              from: [{group: gateway.networking.k8s.io, kind: {{kind}}, namespace: {{ns}} }, {group: gateway.networking.k8s.io, kind: Gateway, namespace: {{ns}} }]
              to: [{{to}}]
            """);
    }

    [Fact]
    public async Task Certificates_are_chosen_by_name_and_exchanged_under_open_connections()
    {
        var ns = await rig.NewNamespaceAsync();
        var echo = await rig.ServiceAsync(ns, "a");
        await rig.CertificateAsync(ns, "exact", "first");
        await rig.CertificateAsync(ns, "wild", "wild");
        await GatewayAsync(ns, """
            {name: exact, port: 443, protocol: HTTPS, hostname: a.example.com, tls: {certificateRefs: [{name: exact}]} },
              {name: wild, port: 443, protocol: HTTPS, hostname: '*.example.com', tls: {certificateRefs: [{name: wild}]} }
            """);
        await RouteAsync(ns, "{name: g}", "", "{name: a, port: 80}");
        await rig.SaysAsync("Gateway", ns, "g", "exact:Programmed=True/Programmed", "wild:Programmed=True/Programmed", "wild:routes=1");
        var visitor = await rig.VisitorAsync(ns, Front, "https-443");

        Assert.Equal(["first", "wild", "refused"], await Task.WhenAll(new[] { "a.example.com", "b.c.example.com", "example.net" }.Select(name => visitor.HandshakeAsync(name))));
        Assert.Equal(["421", "200", "404"], await Task.WhenAll(new[] { "a.example.com", "c.example.com", "example.net" }.Select(host => visitor.HandshakeAsync("b.example.com", host))));

        var held = visitor.SendAsync("a.example.com/?hold", http2: true);
        await Eventually.HoldsAsync(() => echo.Seen.Contains("/?hold"), "the request is there");
        await rig.CertificateAsync(ns, "exact", "second");
        await Rig.BecomesAsync("second", () => visitor.HandshakeAsync("a.example.com"));
        echo.Release.SetResult();
        using var answer = await held;
        Assert.Equal(("https", "max-age=1"), (answer.Header("Saw-X-Forwarded-Proto"), answer.Header("Strict-Transport-Security")));
    }

    [Fact]
    public async Task What_other_controllers_say_of_a_route_stays()
    {
        var ns = await rig.NewNamespaceAsync();
        await RouteAsync(ns, "{name: g}, {name: theirs}", "", "");
        await rig.PatchStatusAsync("HTTPRoute", ns, "r", """{"parents":[{"controllerName":"example.com/other","parentRef":{"name":"theirs"}}]}""");

        await GatewayAsync(ns, Http);
        await Rig.BecomesAsync("example.com/other trireme.dev/gateway", ControllersAsync);
        await rig.DeleteAsync("Gateway", ns, "g");
        await Rig.BecomesAsync("example.com/other", ControllersAsync);

        async Task<string> ControllersAsync() => string.Join(' ', (await rig.GetAsync("HTTPRoute", ns, "r"))!["status"]!["parents"]!.AsArray().Select(p => p!["controllerName"]));
    }

    private Task GatewayAsync(string ns, string listeners, string more = "") => rig.ApplyAsync("Gateway", ns, "g", $"spec: {{gatewayClassName: trireme, listeners: [{listeners}], {more}}}");

    private Task RouteAsync(string ns, string parents, string hosts, string backends) =>
        rig.ApplyAsync("HTTPRoute", ns, "r", $"spec: {{parentRefs: [{parents}], hostnames: [{hosts}], rules: [{{backendRefs: [{backends}]}}]}}");
}
