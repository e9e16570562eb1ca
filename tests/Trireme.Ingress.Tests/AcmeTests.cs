namespace Trireme.Ingress.Tests;

public sealed class AcmeTests : AcmeScenario
{
    [Fact]
    public async Task A_site_behind_a_login_gets_its_certificate_once_through_a_failover()
    {
        var secure = await StartAsync();
        await Pebble.MisdirectAsync("bad.test");
        await ApplyAsync("bad", "bad.test");
        await ApplyAsync("shop", "shop.test", "nginx.ingress.kubernetes.io/whitelist-source-range: 192.0.2.0/24");
        await ApplyAsync("admin", "admin.test", secret: "shop");

        await ServesAsync(secure, "shop.test");
        await ReportsAsync("bad", "CertificateFailing", "connection refused");
        await Rig.BecomesAsync("admin.test shop.test", () => Task.FromResult(NamesIn("shop")));
        Assert.Equal("403", await secure.AskAsync("shop.test/"));
        var orders = Pebble.Orders;

        await Leader.DisposeAsync();
        await ApplyAsync("later", "later.test");

        await ServesAsync(secure, "later.test");
        await ReportsAsync("later", "CertificateIssued", "later");
        Assert.Equal(orders + 1, Pebble.Orders);
    }

    [Fact]
    public async Task An_old_certificate_is_renewed_and_those_of_others_are_left_alone()
    {
        var secure = await StartAsync();
        SeedCertificate("old", "old.test", isOurs: true);
        SeedCertificate("manual", "manual.test", isOurs: false);
        SeedCertificate("adopted", "adopted.test", isOurs: true, "cert-manager.io/certificate-name");
        await Rig.ApplyAsync(
            "CustomResourceDefinition",
            null,
            "certificates.cert-manager.io",
            "spec: {group: cert-manager.io, scope: Namespaced, names: {kind: Certificate, plural: certificates},"
                + " versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}"
        );
        await ApplyAsync("issuer", "issuer.test", "cert-manager.io/cluster-issuer: other");
        await ApplyAsync("never", "never.test", "trireme.dev/acme: 'false'");
        await ApplyAsync("wild", "*.wild.test");
        await ApplyAsync("manual", "manual.test");
        await ApplyAsync("adopted", "adopted.test");
        await ApplyAsync("old", "old.test");

        await ServesAsync(secure, "old.test");

        await ReportsAsync("manual", "CertificateFailing", "was not ordered by Trireme");
        await ReportsAsync("wild", "CertificateNotOrdered", "acmeDNS");
        Assert.Equal(
            ["seeded", "seeded"],
            [await secure.HandshakeAsync("manual.test"), await secure.HandshakeAsync("adopted.test")]
        );
        Assert.Equal("a", await secure.WhoAsync("manual.test/.well-known/acme-challenge/token"));
        Assert.Equal(1, Pebble.Orders);
    }

    [Fact]
    public async Task A_gateway_gets_a_wildcard_by_dns_but_not_the_host_of_another_namespace()
    {
        await StartAsync(dns: "exec");
        await Rig.InstallGatewayApiAsync();
        var other = await Rig.NewNamespaceAsync();

        await Rig.ApplyAsync(
            "Gateway",
            other,
            "g",
            """
            spec:
              gatewayClassName: trireme
              listeners:
              - {name: a, port: 443, protocol: HTTPS, hostname: plain.test, tls: {certificateRefs: [{name: taken}]}}
              - {name: b, port: 443, protocol: HTTPS, hostname: '*.apps.test', tls: {certificateRefs: [{name: apps}]}}
            """
        );

        var visitor = await Rig.VisitorAsync(other, "trireme-gateway-g", "https-443", "two");
        await Rig.BecomesAsync("*.apps.test", () => visitor.HandshakeAsync("one.apps.test"));
        await ReportsAsync("g", "CertificateFailing", "another namespace names the host plain.test");
        Assert.Equal(1, Pebble.Orders);
    }

    [Fact]
    public async Task A_certificate_that_cannot_be_stored_is_not_ordered_again()
    {
        var secure = await StartAsync();
        await Rig.ApplyAsync("ResourceQuota", Space, "none", "spec: {hard: {secrets: '0'}}");
        await ApplyAsync("shop", "shop.test");
        await ReportsAsync("shop", "CertificateFailing", "cannot be stored");

        await Rig.DeleteAsync("ResourceQuota", Space, "none");
        await ApplyAsync("wake", "wake.test", "trireme.dev/acme: 'false'");

        await ServesAsync(secure, "shop.test");
        Assert.Equal(1, Pebble.Orders);
    }
}
