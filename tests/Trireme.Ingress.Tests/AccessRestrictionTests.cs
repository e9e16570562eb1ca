using Trireme.Api.Models.Core.V1;
using Trireme.Api.Routes;
using Trireme.Client;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

public sealed class AccessRestrictionTests(ServingRig rig) : IClassFixture<ServingRig>
{
    private const string Nginx = "nginx.ingress.kubernetes.io/";
    private const string Traefik = "traefik.ingress.kubernetes.io/";
    private const string Password = Nginx + "auth-type: basic";
    private const string Waiver = "trireme.dev/serve-unprotected: 'true'";

    [Theory]
    [InlineData(Nginx + "whitelist-source-range", "192.0.2.0/24")]
    [InlineData(Nginx + "whitelist-source-range", "0.0.0.0/0,2001:db8::/32")]
    [InlineData(Nginx + "denylist-source-range", "0.0.0.0/0")]
    [InlineData(Nginx + "auth-url", "https://login.test")]
    [InlineData(Nginx + "auth-tls-verify-client", "on")]
    [InlineData(Nginx + "enable-modsecurity", "true")]
    [InlineData(Nginx + "configuration-snippet", "add_header A b; deny all;")]
    [InlineData(Nginx + "server-snippet", "location /admin { return 403; }")]
    [InlineData(Traefik + "router.middlewares", "default-login@kubernetescrd")]
    [InlineData(Traefik + "router.tls.options", "default-clients@kubernetescrd")]
    [InlineData(Traefik + "router.entrypoints", "vpn")]
    [InlineData("haproxy.org/allow-list", "192.0.2.1")]
    [InlineData("haproxy-ingress.github.io/allowlist-source-range", "0.0.0.0/0,!192.0.2.1")]
    [InlineData("haproxy.router.openshift.io/ip_whitelist", "192.0.2.1")]
    [InlineData("konghq.com/plugins", "login")]
    [InlineData("alb.ingress.kubernetes.io/scheme", "internal")]
    [InlineData("alb.ingress.kubernetes.io/inbound-cidrs", "192.0.2.0/24")]
    [InlineData("k8s.apisix.apache.org/blocklist-source-range", "192.0.2.1")]
    [InlineData("ingress.pomerium.io/allowed_domains", "[example.org]")]
    public void Restrictions_are_recognized(string key, string value) =>
        Assert.True(RouteAnnotations.Restricts(key, value));

    [Theory]
    [InlineData(Nginx + "whitelist-source-range", "0.0.0.0/0,::/0")]
    [InlineData(Nginx + "enable-global-auth", "false")]
    [InlineData(Nginx + "cors-allow-origin", "*")]
    [InlineData(Nginx + "limit-whitelist", "192.0.2.1")]
    [InlineData(Nginx + "proxy-body-size", "1g")]
    [InlineData(Nginx + "configuration-snippet", "# frames\nmore_set_headers \"X-Frame-Options: deny; a\";\n")]
    [InlineData(Traefik + "router.entrypoints", "web, websecure")]
    [InlineData("alb.ingress.kubernetes.io/auth-type", "none")]
    [InlineData("alb.ingress.kubernetes.io/ssl-policy", "modern")]
    [InlineData("helm.sh/resource-policy", "keep")]
    [InlineData("checksum/nginx.auth", "1f")]
    public void Other_annotations_close_nothing(string key, string value) =>
        Assert.False(RouteAnnotations.Restricts(key, value));

    [Fact]
    public async Task A_restricted_ingress_is_closed_and_reported_until_its_owner_waives_the_restriction()
    {
        var (ns, visitor) = await PublicSiteAsync();

        Assert.Contains("auth-type", await IngressAsync(ns, "admin", "/admin", Password), StringComparison.Ordinal);
        await Rig.BecomesAsync("503", () => visitor.WhoAsync($"{ns}.test/admin/users"));
        Assert.Equal("a", await visitor.WhoAsync($"{ns}.test/shop"));
        await ReportedAsync(ns);

        Assert.Empty(await IngressAsync(ns, "admin", "/admin", $"{Password}, {Waiver}"));
        await Rig.BecomesAsync("a", () => visitor.WhoAsync($"{ns}.test/admin/users"));
    }

    [Fact]
    public async Task An_ingress_of_another_controller_gets_no_warning()
    {
        await rig.ApplyAsync("IngressClass", null, "nginx", "spec: {controller: k8s.io/ingress-nginx}");
        await rig.GetAsync("IngressClass", null, "");

        Assert.Empty(await IngressAsync(await rig.NewNamespaceAsync(), "admin", "/", Password, className: "nginx"));
    }

    [Theory]
    [InlineData("/", "/", Password)]
    [InlineData("/admin(/|$)(.*)", "/Admin/users", Password)]
    [InlineData("/admin/*", "/admin/users", Password)]
    [InlineData("/one|/two", "/two", Password)]
    [InlineData("/admin", "/admin.php", Password)]
    [InlineData("/admin", "/shop", Nginx + "auth-tls-secret: ca")]
    public async Task Restricted_requests_do_not_fall_to_a_public_ingress(
        string path,
        string request,
        string annotation
    )
    {
        var (ns, visitor) = await PublicSiteAsync();

        await IngressAsync(ns, "restricted", path, annotation);

        await Rig.BecomesAsync("503", () => visitor.WhoAsync($"{ns}.test{request}"));
    }

    [Fact]
    public async Task A_restriction_on_a_service_closes_its_routes_until_it_is_removed()
    {
        const string Spec = "spec: {ports: [{name: web, port: 80}]}";
        var (ns, visitor) = await PublicSiteAsync();

        var warning = await rig.ApplyAsync("Service", ns, "a", Spec, "annotations: {konghq.com/plugins: login}");
        Assert.Contains("Ingress public", warning, StringComparison.Ordinal);
        await Rig.BecomesAsync("503", () => visitor.WhoAsync($"{ns}.test/"));

        await rig.ApplyAsync("Service", ns, "a", Spec);
        await Rig.BecomesAsync("a", () => visitor.WhoAsync($"{ns}.test/"));
    }

    [Theory]
    [InlineData(Nginx + "force-ssl-redirect: 'true'")]
    [InlineData(Traefik + "router.entrypoints: websecure")]
    [InlineData("kubernetes.io/ingress.allow-http: 'false'")]
    public async Task A_route_for_https_only_redirects_plain_http(string annotation)
    {
        var (ns, visitor) = await PublicSiteAsync();
        await rig.CertificateAsync(ns, "tls", "site");
        await IngressAsync(ns, "challenge", "/.well-known/acme-challenge/token", annotation);
        await IngressAsync(ns, "public", "/", annotation);

        await Rig.BecomesAsync("308", () => visitor.WhoAsync($"{ns}.test/"));
        using var response = await visitor.SendAsync($"{ns}.test/cart?item=1");
        Assert.Equal($"https://{ns}.test/cart?item=1", response.Header("Location"));
        Assert.Equal("a", await visitor.WhoAsync($"{ns}.test/.well-known/acme-challenge/token"));
        var secure = await rig.VisitorAsync("kube-system", "trireme-ingress", "https-443");
        await Rig.BecomesAsync("200", () => secure.HandshakeAsync($"{ns}.test", $"{ns}.test"));
    }

    [Theory]
    [InlineData("konghq.com/plugins: login", "", "503")]
    [InlineData("team: a", "{type: ExternalAuth}", "500")]
    [InlineData("team: a", "{type: ExtensionRef}", "500")]
    public async Task A_restricted_http_route_does_not_fall_to_another(string annotation, string filter, string status)
    {
        var ns = await rig.NewNamespaceAsync();
        await rig.ServiceAsync(ns, "a");
        var visitor = await rig.RouteAsync(ns, "- backendRefs: [{name: a, port: 80}]");
        var spec = $$"""
            spec:
              parentRefs: [{name: g}]
              rules: [{matches: [{path: {value: /admin} }], filters: [{{filter}}], backendRefs: [{name: a, port: 80}]}]
            """;

        Assert.NotEmpty(await rig.ApplyAsync("HTTPRoute", ns, "admin", spec, $"annotations: {{{annotation}}}"));
        await Rig.BecomesAsync(status, () => visitor.WhoAsync("/admin"));
        await ReportedAsync(ns);

        Assert.Empty(await rig.ApplyAsync("HTTPRoute", ns, "admin", spec, $"annotations: {{{annotation}, {Waiver}}}"));
        await Rig.BecomesAsync("a", () => visitor.WhoAsync("/admin"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_waiver_ends_the_redirect_only_without_a_certificate(bool hasTls)
    {
        var ingress = new Api.Models.Networking.V1.Ingress { Spec = new() { Tls = hasTls ? [new()] : null } };
        ingress.Metadata.Annotations = new()
        {
            [Nginx + "force-ssl-redirect"] = "true",
            [AccessRestrictions.ServeUnprotected] = "true",
        };

        Assert.Equal(hasTls, RouteClassifier.RequiresHttps(ingress));
    }

    [Fact]
    public async Task A_listener_that_asks_for_client_certificates_is_closed()
    {
        const string Spec = """
            spec:
              gatewayClassName: trireme
              listeners:
              - name: https
                port: 443
                protocol: HTTPS
                tls: {certificateRefs: [{name: tls}], frontendValidation: {caCertificateRefs: [{name: ca}]}}
            """;
        var ns = await rig.NewNamespaceAsync();
        await rig.ServiceAsync(ns, "a");
        await rig.CertificateAsync(ns, "tls", "site");
        await rig.RouteAsync(ns, "- backendRefs: [{name: a, port: 80}]");

        Assert.Contains("frontendValidation", await rig.ApplyAsync("Gateway", ns, "g", Spec), StringComparison.Ordinal);
        var visitor = await rig.VisitorAsync(ns, "trireme-gateway-g", "https-443");
        await Rig.BecomesAsync("503", () => visitor.HandshakeAsync("site.test", "site.test"));

        await rig.ApplyAsync("Gateway", ns, "g", Spec, $"annotations: {{{Waiver}}}");
        await Rig.BecomesAsync("200", () => visitor.HandshakeAsync("site.test", "site.test"));
    }

    private Task ReportedAsync(string ns) =>
        Eventually.HoldsAsync(
            () => rig.Api.PeekAll<Event>(ns).Any(e => e.Reason == "AccessRestrictionNotEnforced"),
            "the route has its event"
        );

    [Fact]
    public async Task A_deleted_ingress_service_returns_with_its_source_ranges()
    {
        await using var own = new ServingRig();
        await own.InitializeAsync();
        const string Spec =
            "spec: {ingressClassName: trireme, defaultBackend: {service: {name: a, port: {number: 80}}}}";
        await own.ApplyAsync("Ingress", await own.NewNamespaceAsync(), "site", Spec);
        await Eventually.HoldsAsync(() => Front() is not null, "the Service exists");

        // The ingress reverts the policy, which shows that it has seen the ranges.
        var edit =
            """{"spec":{"loadBalancerSourceRanges":["192.0.2.0/24"],"externalTrafficPolicy":"Cluster"}}"""u8.ToArray();
        var edited = await own.Api.PatchAsync<Service>(
            "kube-system",
            "trireme-ingress",
            Patch.Merge(edit),
            null,
            Rig.Token
        );
        await Eventually.HoldsAsync(() => Front()!.Spec!.ExternalTrafficPolicy == "Local", "the edit is seen");
        await own.Api.DeleteAsync<Service>("kube-system", "trireme-ingress", null, Rig.Token);

        await Eventually.HoldsAsync(
            () => Front() is { } back && back.Metadata.Uid != edited.Metadata.Uid,
            "the Service is back"
        );
        Assert.Equal(["192.0.2.0/24"], Front()!.Spec!.LoadBalancerSourceRanges);

        Service? Front() => own.Api.Peek<Service>("kube-system", "trireme-ingress");
    }

    private async Task<(string Namespace, Visitor Visitor)> PublicSiteAsync()
    {
        var ns = await rig.NewNamespaceAsync();
        await rig.ServiceAsync(ns, "a");
        await IngressAsync(ns, "public", "/", "");
        var visitor = await rig.VisitorAsync("kube-system", "trireme-ingress");
        await Rig.BecomesAsync("a", () => visitor.WhoAsync($"{ns}.test/"));
        return (ns, visitor);
    }

    private Task<string> IngressAsync(
        string ns,
        string name,
        string path,
        string annotations,
        string className = "trireme"
    ) =>
        rig.ApplyAsync(
            "Ingress",
            ns,
            name,
            $$"""
            spec:
              ingressClassName: {{className}}
              tls: [{secretName: tls}]
              rules:
              - host: {{ns}}.test
                http:
                  paths:
                  - path: '{{path}}'
                    pathType: ImplementationSpecific
                    backend: {service: {name: a, port: {number: 80} } }
            """,
            $"annotations: {{{annotations}}}"
        );
}
