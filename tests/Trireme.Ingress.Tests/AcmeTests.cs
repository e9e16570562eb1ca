using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Routes;
using Trireme.Client;
using Trireme.TestKit;

namespace Trireme.Ingress.Tests;

/// <summary>Automatic HTTPS with the real lego and pebble. Replica one orders, and two gets the challenges.</summary>
public sealed class AcmeTests : IAsyncDisposable
{
    private const string Own = "kube-system";
    private const string Front = "trireme-ingress";

    private readonly Rig _rig = new();
    private readonly Pebble _pebble = new();
    private Replica _leader = null!;
    private string _space = "";

    public async ValueTask DisposeAsync()
    {
        await _rig.DisposeAsync();
        await _pebble.DisposeAsync();
    }

    [Fact]
    public async Task A_site_behind_a_login_gets_its_certificate_once_through_a_failover()
    {
        var secure = await StartAsync();
        await _pebble.MisdirectAsync("bad.test");
        await ApplyAsync("bad", "bad.test");
        await ApplyAsync("shop", "shop.test", "nginx.ingress.kubernetes.io/whitelist-source-range: 192.0.2.0/24");
        await ApplyAsync("admin", "admin.test", secret: "shop");

        await ServesAsync(secure, "shop.test");
        await ReportsAsync("bad", "CertificateFailing", "connection refused");
        await Rig.BecomesAsync("admin.test shop.test", () => Task.FromResult(NamesIn("shop")));
        Assert.Equal("403", await secure.AskAsync("shop.test/"));
        var orders = _pebble.Orders;

        await _leader.DisposeAsync();
        await ApplyAsync("later", "later.test");

        await ServesAsync(secure, "later.test");
        await ReportsAsync("later", "CertificateIssued", "later");
        Assert.Equal(orders + 1, _pebble.Orders);
    }

    [Fact]
    public async Task An_old_certificate_is_renewed_and_those_of_others_are_left_alone()
    {
        var secure = await StartAsync();
        SeedCertificate("old", "old.test", isOurs: true);
        SeedCertificate("manual", "manual.test", isOurs: false);
        SeedCertificate("adopted", "adopted.test", isOurs: true, "cert-manager.io/certificate-name");
        await _rig.ApplyAsync(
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
        Assert.Equal(1, _pebble.Orders);
    }

    [Fact]
    public async Task A_gateway_gets_a_wildcard_by_dns_but_not_the_host_of_another_namespace()
    {
        await StartAsync(dns: "exec");
        await _rig.InstallGatewayApiAsync();
        var other = await _rig.NewNamespaceAsync();

        await _rig.ApplyAsync(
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

        var visitor = await _rig.VisitorAsync(other, "trireme-gateway-g", "https-443", "two");
        await Rig.BecomesAsync("*.apps.test", () => visitor.HandshakeAsync("one.apps.test"));
        await ReportsAsync("g", "CertificateFailing", "another namespace names the host plain.test");
        Assert.Equal(1, _pebble.Orders);
    }

    [Fact]
    public async Task A_certificate_that_cannot_be_stored_is_not_ordered_again()
    {
        var secure = await StartAsync();
        await _rig.ApplyAsync("ResourceQuota", _space, "none", "spec: {hard: {secrets: '0'}}");
        await ApplyAsync("shop", "shop.test");
        await ReportsAsync("shop", "CertificateFailing", "cannot be stored");

        await _rig.DeleteAsync("ResourceQuota", _space, "none");
        await ApplyAsync("wake", "wake.test", "trireme.dev/acme: 'false'");

        await ServesAsync(secure, "shop.test");
        Assert.Equal(1, _pebble.Orders);
    }

    private async Task<Visitor> StartAsync(string? dns = null)
    {
        var account = _pebble.Account with { DnsProvider = dns };
        _space = await _rig.NewNamespaceAsync();
        await _rig.ServiceAsync(_space, "a");
        await _rig.ApplyAsync(
            "IngressClass",
            null,
            "trireme",
            "spec: {controller: trireme.dev/ingress-controller}",
            "annotations: {trireme.dev/ssl-redirect: 'true'}"
        );
        await _rig.ApplyAsync(
            "Ingress",
            _space,
            "plain",
            "spec: {ingressClassName: trireme, rules: [{host: plain.test}]}"
        );
        _leader = _rig.Start("one", options => options with { Acme = account });
        await _rig.GiveAddressAsync(Own, Front, "192.0.2.50");
        await _rig.VisitorAsync(Own, Front);
        _rig.Start("two", options => options with { Acme = account });
        await _pebble.StartAsync((await _rig.VisitorAsync(Own, Front, node: "two")).Port);
        return await _rig.VisitorAsync(Own, Front, "https-443", "two");
    }

    private Task<string> ApplyAsync(string name, string host, string annotations = "", string? secret = null) =>
        _rig.ApplyAsync(
            "Ingress",
            _space,
            name,
            $$"""
            spec:
              ingressClassName: trireme
              tls: [{secretName: {{secret ?? name}} }]
              rules:
              - host: '{{host}}'
                http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: a, port: {number: 80} } } }]}
            """,
            $"annotations: {{{annotations}}}"
        );

    private static Task ServesAsync(Visitor visitor, string host) =>
        Rig.BecomesAsync("issued", async () =>
            await visitor.HandshakeAsync(host) is "refused" or "seeded" ? "not yet" : "issued"
        );

    private string NamesIn(string secret)
    {
        using var certificate = X509Certificate2.CreateFromPem(
            Encoding.ASCII.GetString(_rig.Api.Peek<Secret>(_space, secret)!.Data!["tls.crt"])
        );
        return string.Join(
            ' ',
            certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().Single().EnumerateDnsNames().Order()
        );
    }

    private Task ReportsAsync(string name, string reason, string text) =>
        Eventually.HoldsAsync(
            () =>
                _rig
                    .Api.PeekAll<Event>()
                    .Any(e =>
                        (e.InvolvedObject?.Name, e.Reason) == (name, reason)
                        && e.Message!.Contains(text, StringComparison.Ordinal)
                    ),
            $"{name} reports {text}"
        );

    private void SeedCertificate(string name, string host, bool isOurs, string annotation = "note")
    {
        var secret = AcmeFixtures.Certificate(
            new NamespacedName(_space, name),
            [host],
            DateTimeOffset.UtcNow.AddDays(-85),
            _pebble.Account.Server
        );
        secret.Metadata.Annotations![annotation] = "x";
        if (!isOurs)
        {
            secret.Metadata.Annotations.Remove(AcmeSecrets.DigestAnnotation);
        }

        _rig.Api.Seed(secret);
    }
}

internal static class AcmeFixtures
{
    /// <summary>A Secret as Trireme stores it, with a certificate for 90 days.</summary>
    public static Secret Certificate(NamespacedName name, string[] hosts, DateTimeOffset issued, Uri server)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var (request, names) = (
            new CertificateRequest("CN=seeded", key, HashAlgorithmName.SHA256),
            new SubjectAlternativeNameBuilder()
        );
        Array.ForEach(hosts, names.AddDnsName);
        request.CertificateExtensions.Add(names.Build());
        using var certificate = request.CreateSelfSigned(issued, issued.AddDays(90));
        var pem = Encoding.ASCII.GetBytes(certificate.ExportCertificatePem());
        return new()
        {
            Metadata = new()
            {
                Namespace = name.Namespace,
                Name = name.Name,
                Annotations = new()
                {
                    [AcmeSecrets.DigestAnnotation] = AcmeSecrets.DigestOf(pem),
                    [AcmeSecrets.ServerAnnotation] = $"{server}",
                },
            },
            Type = AcmeSecrets.CertificateType,
            Data = new() { ["tls.crt"] = pem, ["tls.key"] = Encoding.ASCII.GetBytes(key.ExportPkcs8PrivateKeyPem()) },
        };
    }
}
