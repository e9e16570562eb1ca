using System.Buffers;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Trireme.Ingress.Backends;
using Trireme.Ingress.Serving;

namespace Trireme.Ingress.Tests;

/// <summary>Client certificates, TLS to backends, and tunnels.</summary>
public sealed class TlsTests(ServingRig rig) : IClassFixture<ServingRig>
{
    private static readonly DateTimeOffset s_now = DateTimeOffset.UtcNow;
    private static readonly X509Certificate2 s_ca = Issue("CN=ca", null);
    private static readonly X509Certificate2 s_otherCa = Issue("CN=other", null);

    [Fact]
    public async Task Client_certificates_protect_every_path_of_a_host_on_every_connection()
    {
        var (site, open) = (await Site.CreateAsync(rig, tls: true), await Site.CreateAsync(rig, tls: true));
        await site.SecretAsync("ca", ("ca.crt", s_ca.ExportCertificatePem()));
        await open.ApplyAsync("i", "/");
        await site.ApplyAsync("sibling", "/");
        Assert.Empty(await site.ApplyAsync("i", "/admin", "auth-tls-secret=ca", "auth-tls-match-cn=^CN=ann(,|$)"));
        var url = site.Host + "/";
        var middle = Issue("CN=middle", s_ca);
        var lower = Issue("CN=lower", middle);

        using var response = await With(Issue("CN=ann, O=\"A, B\"", s_ca))
            .SendAsync(url, null, true, "ssl-client-cert: forged");
        Assert.Equal(
            ("SUCCESS", @"CN=ann,O=A\, B", null),
            (
                response.Header("Saw-ssl-client-verify"),
                response.Header("Saw-ssl-client-subject-dn"),
                response.Header("Saw-ssl-client-cert")
            )
        );
        Assert.Equal("a /", await With(Issue("CN=ann", middle), middle).AskAsync(url));
        Assert.Equal("400", await With(Issue("CN=ann", lower), lower, middle).AskAsync(url));
        Assert.Equal("400", await With(Issue("CN=ann", s_otherCa)).AskAsync(url));
        Assert.Equal("403", await With(Issue("CN=bob", s_ca)).AskAsync(url));
        Assert.Equal(("400", "308"), (await site.Secure.AskAsync(url), await site.AskAsync("/")));
        Assert.Equal("421", await site.Secure.HandshakeAsync(open.Host, site.Host));

        var connected = With(Issue("CN=ann", s_ca));
        Assert.Equal("a /", await connected.AskAsync(url));
        await site.SecretAsync("ca", ("ca.crt", s_otherCa.ExportCertificatePem()));
        await Rig.BecomesAsync("400", () => connected.AskAsync(url));

        await site.ApplyAsync("i", "/admin", "auth-tls-secret=ca", "auth-tls-verify-client=optional");
        Assert.Equal("200 NONE", await site.HeaderAsync("/", "Saw-ssl-client-verify", "ssl-client-verify: SUCCESS"));

        Visitor With(X509Certificate2 leaf, params X509Certificate2[] chain) =>
            rig.Own(
                new Visitor(site.Secure.Port, true, SslStreamCertificateContext.Create(leaf, [.. chain], offline: true))
            );
    }

    [Theory]
    [InlineData("200 HTTP/1.1", "backend-protocol=HTTPS")]
    [InlineData("200 HTTP/2", "backend-protocol=GRPCS")]
    [InlineData("200 HTTP/1.1 CN=proxy", "proxy-ssl-secret=own", "proxy-ssl-verify=on", "proxy-ssl-name=backend.test")]
    [InlineData("502", "proxy-ssl-secret=own", "proxy-ssl-verify=on", "proxy-ssl-name=other.test")]
    [InlineData("502", "proxy-ssl-secret=other", "proxy-ssl-verify=on", "proxy-ssl-name=backend.test")]
    [InlineData("503", "proxy-ssl-secret=missing")]
    public async Task An_ingress_uses_tls_to_its_backend(string expected, params string[] annotations)
    {
        var (site, proxy) = (await SiteWithTlsBackendAsync(), Issue("CN=proxy", s_ca));
        await site.SecretAsync("other", ("ca.crt", s_otherCa.ExportCertificatePem()));
        await site.SecretAsync(
            "own",
            ("ca.crt", s_ca.ExportCertificatePem()),
            ("tls.crt", proxy.ExportCertificatePem()),
            ("tls.key", proxy.GetECDsaPrivateKey()!.ExportPkcs8PrivateKeyPem())
        );
        Assert.Empty(await site.ApplyAsync("i", "/ secure", ["backend-protocol=HTTPS", .. annotations]));
        Assert.Equal(expected, await site.HeaderAsync("/", "Peer"));
    }

    [Fact]
    public async Task A_failed_handshake_with_a_backend_names_its_cause()
    {
        var backend = rig.Own(await Echo.StartAsync("backend", Issue("CN=backend", s_ca)));
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, backend.Port, Rig.Token);
        var tls = new BackendTls("backend.test") { Names = "backend.test", Authorities = [s_otherCa] };

        var error = await Assert.ThrowsAsync<NotConnectedException>(async () =>
            await tls.HandshakeAsync(client.GetStream(), null, TimeProvider.System, Rig.Token)
        );

        Assert.Contains("certificate was rejected", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_external_auth_server_needs_a_trusted_certificate()
    {
        var site = await Site.CreateAsync(rig);
        var login = rig.Own(await Echo.StartAsync("login", Issue("CN=backend", s_ca)));
        await site.ApplyAsync("i", "/", $"auth-url=https://198.51.100.7.test:{login.Port}");
        Assert.Equal("500", await site.AskAsync("/"));
        Assert.Empty(login.Seen);
    }

    [Fact]
    public async Task Passthrough_leaves_the_handshake_to_the_backend_and_bypasses_no_restriction()
    {
        var (site, open) = (await SiteWithTlsBackendAsync(), await Site.CreateAsync(rig, tls: true));
        await open.ApplyAsync("i", "/");
        Assert.Empty(await site.ApplyAsync("i", "/ secure", "ssl-passthrough=true"));

        Assert.Equal(
            ("backend", "site"),
            (await site.Secure.HandshakeAsync(site.Host), await site.Secure.HandshakeAsync(open.Host))
        );
        var body = new string('x', 1 << 20);
        using var response = await site.Secure.SendAsync($"POST {site.Host}/", body);
        Assert.Equal($"secure / {body}", await response.Content.ReadAsStringAsync(Rig.Token));
        Assert.Equal(
            ("308", "421"),
            (await site.AskAsync("/"), await site.Secure.HandshakeAsync(open.Host, site.Host))
        );

        await site.ApplyAsync("i", "/ secure", "ssl-passthrough=true", "denylist-source-range=127.0.0.1");
        Assert.Equal("refused", await site.Secure.HandshakeAsync(site.Host));
        await site.ApplyAsync("i", "/ secure", "ssl-passthrough=true");
        await site.ApplyAsync("admin", "/admin secure", "denylist-source-range=127.0.0.1");
        Assert.Equal("refused", await site.Secure.HandshakeAsync(site.Host));
    }

    [Fact]
    public async Task Tls_routes_share_a_port_with_https()
    {
        var ns = (await SiteWithTlsBackendAsync()).Namespace;
        await rig.ApplyAsync(
            "Gateway",
            ns,
            "g",
            """
            spec:
              gatewayClassName: trireme
              listeners:
              - {name: pass, port: 443, protocol: TLS, hostname: '*.pass.test', tls: {mode: Passthrough}}
              - {name: end, port: 443, protocol: TLS, hostname: end.test, tls: {certificateRefs: [{name: tls}]}}
              - {name: web, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: tls}]}}
            """
        );
        await RouteAsync("pass", "a.pass.test", "secure");
        await RouteAsync("end", "end.test", "a");
        await rig.SaysAsync(
            "Gateway",
            ns,
            "g",
            "pass:Programmed=True/Programmed",
            "pass:kinds=TLSRoute",
            "pass:routes=1",
            "end:routes=1",
            "web:routes=0"
        );
        await rig.SaysAsync("TLSRoute", ns, "pass", "0:Accepted=True/Accepted", "0:ResolvedRefs=True/ResolvedRefs");
        var visitor = await rig.VisitorAsync(ns, "trireme-gateway-g", "https-443");

        Assert.Equal(
            ("backend", "refused"),
            (await visitor.HandshakeAsync("a.pass.test"), await visitor.HandshakeAsync("b.pass.test"))
        );
        Assert.Equal(
            ("site", "a /x/../y"),
            (await visitor.HandshakeAsync("end.test"), await visitor.AskAsync("end.test/x/../y"))
        );
        Assert.Equal(
            ("404", "421"),
            (await visitor.AskAsync("web.test/"), await visitor.HandshakeAsync("web.test", "a.pass.test"))
        );

        Task RouteAsync(string name, string host, string service) =>
            rig.ApplyAsync(
                "TLSRoute",
                ns,
                name,
                $$"""
                spec:
                  parentRefs: [{name: g}]
                  hostnames: [{{host}}]
                  rules: [{backendRefs: [{name: {{service}}, port: 80}]}]
                """
            );
    }

    [Fact]
    public async Task A_backend_tls_policy_verifies_the_backend_or_refuses_requests()
    {
        const string Kind = "BackendTLSPolicy";
        var ns = (await SiteWithTlsBackendAsync()).Namespace;
        var visitor = await rig.RouteAsync(ns, "- backendRefs: [{name: secure, port: 80}]");
        await PolicyAsync("p", "hostname: backend.test");
        await rig.SaysAsync(
            Kind,
            ns,
            "p",
            "0:Accepted=False/NoValidCACertificate",
            "0:ResolvedRefs=False/InvalidCACertificateRef"
        );
        Assert.Equal("500", await visitor.WhoAsync("/"));

        await rig.ApplyAsync(
            "ConfigMap",
            ns,
            "ca",
            $"data: {new JsonObject { ["ca.crt"] = s_ca.ExportCertificatePem() }.ToJsonString()}"
        );
        await PolicyAsync("q", "hostname: other.test");
        await rig.SaysAsync(Kind, ns, "q", "0:Accepted=False/Conflicted");
        await rig.SaysAsync(Kind, ns, "p", "0:Accepted=True/Accepted");
        Assert.Equal("secure", await visitor.WhoAsync("/"));

        await PolicyAsync("p", "hostname: backend.test, subjectAltNames: [{type: Hostname, hostname: other.test}]");
        await Rig.BecomesAsync("502", () => visitor.WhoAsync("/"));
        await PolicyAsync("p", "hostname: other.test, subjectAltNames: [{type: URI, uri: 'spiffe://test/backend'}]");
        await Rig.BecomesAsync("secure", () => visitor.WhoAsync("/"));

        Task PolicyAsync(string name, string names) =>
            rig.ApplyAsync(
                Kind,
                ns,
                name,
                $$"""
                spec:
                  targetRefs: [{group: '', kind: Service, name: secure}]
                  validation: {caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}], {{names}} }
                """
            );
    }

    [Fact]
    public async Task A_server_name_is_found_in_a_split_hello_and_damage_throws_nothing()
    {
        using var sent = new MemoryStream();
        await using var tls = new SslStream(sent);
        await Assert.ThrowsAsync<IOException>(() => tls.AuthenticateAsClientAsync("a.test"));
        byte[] split =
        [
            .. sent.ToArray()[5..]
                .Chunk(50)
                .SelectMany<byte[], byte>(part => [22, 3, 1, 0, (byte)part.Length, .. part]),
        ];

        Assert.Equal((OperationStatus.Done, "a.test"), (ClientHello.Parse(split, out _, out var name), name));
        for (var i = 0; i < split.Length; i++)
        {
            Assert.Equal(OperationStatus.NeedMoreData, ClientHello.Parse(split.AsSpan(0, i), out _, out _));
            ClientHello.Parse([.. split[..i], 255, .. split[(i + 1)..]], out _, out _);
        }
    }

    private static X509Certificate2 Issue(string subject, X509Certificate2? issuer)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest(subject, key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName("backend.test");
        names.AddUri(new Uri("spiffe://test/backend"));
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        var (from, until) = (s_now.AddHours(-1), s_now.AddHours(1));
        return issuer is null
            ? request.CreateSelfSigned(from, until)
            : request.Create(issuer, from, until, RandomNumberGenerator.GetBytes(8)).CopyWithPrivateKey(key);
    }

    private async Task<Site> SiteWithTlsBackendAsync()
    {
        var site = await Site.CreateAsync(rig, tls: true);
        var echo = await rig.ServiceAsync(site.Namespace, "secure", certificate: Issue("CN=backend", s_ca));
        echo.Intercept = http =>
            http.Response.Headers["Peer"] =
                $"{http.Request.Protocol} {http.Connection.ClientCertificate?.Subject}".TrimEnd();
        return site;
    }
}
