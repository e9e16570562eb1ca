using Trireme.Api.Models.Core.V1;
using Trireme.TestKit;
using IngressObject = Trireme.Api.Models.Networking.V1.Ingress;

namespace Trireme.Ingress.Tests;

/// <summary>The settings of a class that stand in for those of ingress-nginx's controller.</summary>
public sealed class IngressClassTests : IAsyncLifetime
{
    private const string Own = "kube-system";
    private const string Shared = "trireme-ingress";

    private readonly Rig _rig = new();
    private string _space = "";

    public async ValueTask InitializeAsync()
    {
        _rig.Start();
        _space = await _rig.NewNamespaceAsync();
        await _rig.ServiceAsync(_space, "a");
    }

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task An_internal_class_leaves_the_public_address_when_it_gets_its_own()
    {
        await ClassAsync("public", "address: shared");
        await ClassAsync("internal");
        Assert.Equal("", await ApplyAsync("shop", "public"));
        Assert.Contains("address of all other classes", await ApplyAsync("wiki", "internal"), StringComparison.Ordinal);
        var outside = await _rig.VisitorAsync(Own, Shared);
        await Rig.BecomesAsync("a", () => outside.WhoAsync("wiki.test/"));

        Assert.Contains(
            "must be shared, auto or",
            await ClassAsync("internal", "address: 10.0.0"),
            StringComparison.Ordinal
        );
        await Rig.BecomesAsync("404", () => outside.WhoAsync("wiki.test/"));
        await ClassAsync("internal", "address: 192.0.2.9");

        var inside = await _rig.VisitorAsync(Own, "trireme-ingress-internal");
        Assert.Equal("192.0.2.9", _rig.Api.Peek<Service>(Own, "trireme-ingress-internal")?.Spec?.LoadBalancerIP);
        Assert.Equal(
            ["a", "404", "a", "404"],
            [
                await inside.WhoAsync("wiki.test/"),
                await inside.WhoAsync("shop.test/"),
                await outside.WhoAsync("shop.test/"),
                await outside.WhoAsync("wiki.test/"),
            ]
        );
        await _rig.GiveAddressAsync(Own, "trireme-ingress-internal", "192.0.2.9");
        await Eventually.HoldsAsync(
            () => _rig.Api.Peek<IngressObject>(_space, "wiki")?.Status?.LoadBalancer?.Ingress is [{ Ip: "192.0.2.9" }],
            "it has that address"
        );

        // A rule for all hosts gets none that is claimed on another address.
        await _rig.ApplyAsync(
            "Ingress",
            _space,
            "all",
            "spec: {ingressClassName: public, defaultBackend: {service: {name: a, port: {number: 80}}}}"
        );
        await Rig.BecomesAsync("a", () => outside.WhoAsync("any.test/"));
        Assert.Equal("404", await outside.WhoAsync("wiki.test/"));
        await _rig.DeleteAsync("IngressClass", null, "internal");
        await Eventually.HoldsAsync(
            () => _rig.Api.Peek<Service>(Own, "trireme-ingress-internal") is null,
            "the Service is deleted"
        );
    }

    [Fact]
    public async Task A_tls_entry_without_a_secret_warns_until_the_class_has_a_certificate_and_redirects()
    {
        await ClassAsync("trireme");
        var warnings = await ApplyAsync("shop", "trireme", "tls: [{hosts: [shop.test]}],");
        await ApplyAsync("plain", "trireme");
        await ApplyAsync(
            "open",
            "trireme",
            "tls: [{hosts: [open.test]}],",
            "nginx.ingress.kubernetes.io/ssl-redirect: 'false'"
        );
        var (plain, secure) = (await _rig.VisitorAsync(Own, Shared), await _rig.VisitorAsync(Own, Shared, "https-443"));
        await Rig.BecomesAsync("a", () => plain.WhoAsync("open.test/"));
        Assert.Contains("serves plain HTTP", warnings, StringComparison.Ordinal);
        Assert.Contains("no secretName", warnings, StringComparison.Ordinal);
        Assert.Equal(["a", "refused"], [await plain.WhoAsync("shop.test/"), await secure.HandshakeAsync("shop.test")]);

        // The Secret comes after the class, and then changes.
        await ClassAsync("trireme", "ssl-redirect: 'true'", "default-certificate: kube-system/wildcard");
        foreach (var subject in (string[])["first", "second"])
        {
            await _rig.CertificateAsync(Own, "wildcard", subject);
            await Rig.BecomesAsync(subject, () => secure.HandshakeAsync("shop.test"));
        }

        Assert.Equal(
            ["308", "a", "a", "a"],
            [
                await plain.WhoAsync("shop.test/"),
                await secure.WhoAsync("shop.test/"),
                await plain.WhoAsync("plain.test/"),
                await plain.WhoAsync("open.test/"),
            ]
        );
        Assert.Equal("", await ApplyAsync("shop", "trireme", "tls: [{hosts: [shop.test]}],"));
    }

    [Fact]
    public async Task An_external_name_leads_to_a_service_only_with_the_consent_of_the_class()
    {
        var other = await _rig.NewNamespaceAsync();
        await _rig.ServiceAsync(other, "login");
        await ClassAsync("trireme");
        await ApplyAsync("shop", "trireme", service: "alias");
        var warnings = await _rig.ApplyAsync(
            "Service",
            _space,
            "alias",
            $"spec: {{type: ExternalName, externalName: login.{other}.svc.cluster.local}}"
        );
        var visitor = await _rig.VisitorAsync(Own, Shared);
        Assert.Contains("external-names=true", warnings, StringComparison.Ordinal);
        await Eventually.HoldsAsync(
            () => _rig.Api.PeekAll<Event>(_space).Any(e => e.Reason == "RefNotPermitted"),
            "an event says so"
        );
        Assert.Equal("503", await visitor.WhoAsync("shop.test/"));

        await ClassAsync("trireme", "external-names: 'true'");
        await Rig.BecomesAsync("login", () => visitor.WhoAsync("shop.test/"));

        warnings = await _rig.ApplyAsync(
            "Service",
            _space,
            "alias",
            "spec: {type: ExternalName, externalName: localhost}"
        );
        Assert.Contains("must be SERVICE.NAMESPACE.svc", warnings, StringComparison.Ordinal);
        await Rig.BecomesAsync("503", () => visitor.WhoAsync("shop.test/"));
    }

    [Fact]
    public async Task An_ingress_of_a_missing_class_warns()
    {
        await ClassAsync("trireme");

        Assert.Contains("no IngressClass nginx", await ApplyAsync("shop", "nginx"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("metallb.io/loadBalancerIPs: 192.0.2.9", "", "is ignored until")]
    [InlineData("metallb.io/address-pool: public", "", "is not supported")]
    [InlineData("", "loadBalancerClass: metallb.io/metallb", "gets no address from Trireme")]
    public async Task A_service_for_another_load_balancer_warns(string annotations, string field, string warning)
    {
        await _rig.ApplyAsync("ConfigMap", Own, "trireme-load-balancer", "data: {addresses: 192.0.2.0/28}");
        await _rig.GetAsync("ConfigMap", Own, "");

        var warnings = await _rig.ApplyAsync(
            "Service",
            _space,
            "b",
            $"spec: {{type: LoadBalancer, ports: [{{port: 80}}], {field}}}",
            $"annotations: {{{annotations}}}"
        );

        Assert.Contains(warning, warnings, StringComparison.Ordinal);
    }

    // The API server warns from its caches, which a list waits for.
    private async Task<string> ClassAsync(string name, params string[] settings)
    {
        var annotations = string.Join(", ", settings.Select(setting => $"trireme.dev/{setting}"));
        var warnings = await _rig.ApplyAsync(
            "IngressClass",
            null,
            name,
            "spec: {controller: trireme.dev/ingress-controller}",
            $"annotations: {{{annotations}}}"
        );
        await _rig.GetAsync("IngressClass", null, "");
        return warnings;
    }

    private async Task<string> ApplyAsync(
        string name,
        string className,
        string tls = "",
        string annotations = "",
        string service = "a"
    )
    {
        var paths =
            $$"""[{path: /, pathType: Prefix, backend: {service: {name: {{service}}, port: {number: 80} } } }]""";
        var spec =
            $$"""spec: {ingressClassName: {{className}}, {{tls}} rules: [{host: {{name}}.test, http: {paths: {{paths}} } }] }""";
        var warnings = await _rig.ApplyAsync("Ingress", _space, name, spec, $"annotations: {{{annotations}}}");
        await _rig.GetAsync("Ingress", _space, "");
        return warnings;
    }
}
