using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Authentication.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.ApiServer.Requests;
using Trireme.Client.Access;
using Trireme.Component.Certificates;
using Trireme.Kubelet.Server;
using Trireme.TestKit.Client;

namespace Trireme.Kubelet.Tests.Server;

/// <summary>Who is let in at a node's port.</summary>
public sealed class KubeletServerTests : IAsyncLifetime
{
    private readonly string _directory = Directory.CreateTempSubdirectory("trireme-kubelet").FullName;
    private readonly TestApi _api = new();
    private readonly List<AuthorizationAttributes> _asked = [];
    private readonly X509Certificate2 _authority;
    private readonly ECDsa _key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
    private KubeletServer? _server;

    public KubeletServerTests()
    {
        var request = new CertificateRequest("CN=test-ca", _key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        _authority = request.CreateSelfSigned(DateTimeOffset.UtcNow.AddHours(-1), DateTimeOffset.UtcNow.AddDays(1));
        File.WriteAllText(Path.Combine(_directory, "ca.crt"), _authority.ExportCertificatePem());
        _api.Allows = question =>
        {
            _asked.Add(question);
            return question is { User.Name: "reader", Verb: "get" };
        };
    }

    public async ValueTask InitializeAsync()
    {
        var options = new KubeletOptions { NodeName = "n1", Address = "127.0.0.1", Port = 0, ClientCaFile = Path.Combine(_directory, "ca.crt") };

        // Nothing of it is reached by a path that does not exist.
        var endpoints = new KubeletEndpoints(null!, null!, null!, null!, null!, null!, null!, null!, () => null, TimeProvider.System, null);
        _server = await KubeletServer.StartAsync(
            options, new KubeletPaths(_directory, _directory), _api, endpoints, NullLoggerFactory.Instance, TimeProvider.System, CancellationToken.None);
    }

    public async ValueTask DisposeAsync()
    {
        await _server!.DisposeAsync();
        await _api.DisposeAsync();
        _authority.Dispose();
        _key.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task A_url_may_be_as_long_as_the_script_of_an_exec() =>
        Assert.Equal(HttpStatusCode.NotFound, await GetAsync(Issue("CN=reader"), "/nothing?command=" + new string('x', 50_000)));

    [Fact]
    public async Task The_API_says_who_may_use_a_kubelet()
    {
        Assert.Equal(HttpStatusCode.NotFound, await GetAsync(Issue("CN=reader, O=dev"), "/nothing"));
        Assert.Equal(HttpStatusCode.NotFound, await GetAsync(Issue("CN=reader, O=dev"), "/nothing"));
        var question = Assert.Single(_asked);
        Assert.Equal(("n1", "nodes", "proxy"), (question.Name, question.Resource, question.Subresource));
        Assert.Equal(["dev", "system:authenticated"], question.User.Groups);

        Assert.Equal(HttpStatusCode.Forbidden, await GetAsync(Issue("CN=reader, O=dev"), "/exec/default/p/c"));
        Assert.Equal(HttpStatusCode.Forbidden, await GetAsync(Issue("CN=kube-apiserver-kubelet-client"), "/nothing"));
        Assert.Equal(HttpStatusCode.Unauthorized, await GetAsync(Issue("CN=eve, CN=reader"), "/nothing"));
        Assert.Equal(HttpStatusCode.Unauthorized, await GetAsync(null, "/nothing"));
    }

    [Fact]
    public async Task A_strangers_certificate_sends_the_kubelet_nowhere()
    {
        using var elsewhere = new TcpListener(IPAddress.Loopback, 0);
        elsewhere.Start();
        var stranger = Issue("CN=stranger", new X500DistinguishedName("CN=unknown"), new X509AuthorityInformationAccessExtension(null, [$"http://{elsewhere.LocalEndpoint}/ca.crt"]));
        Assert.Equal(HttpStatusCode.Unauthorized, await GetAsync(stranger, "/nothing"));
        Assert.False(elsewhere.Pending());
    }

    [Fact]
    public async Task An_answer_is_remembered_for_a_while_and_no_longer()
    {
        var time = new FakeTimeProvider();
        var access = new NodeAccess(_api, "n1", time);
        var path = "/containerLogs/a/b/c";
        var reader = new Caller("reader", []);
        Assert.True(await access.MayAsync(reader, "GET", path, CancellationToken.None));
        _api.Allows = static _ => false;
        Assert.True(await access.MayAsync(reader, "GET", path, CancellationToken.None));
        time.Advance(TimeSpan.FromMinutes(6));
        Assert.False(await access.MayAsync(reader, "GET", path, CancellationToken.None));
    }

    [Fact]
    public async Task A_token_is_asked_about_again_after_a_while_and_strangers_neither_flood_the_API_nor_push_it_out()
    {
        var time = new FakeTimeProvider();
        var tokens = new BearerTokens(_api, time);
        _api.Seed(new ServiceAccount { Metadata = new() { Namespace = "default", Name = "prometheus" } });
        var issued = await _api.CreateSubresourceAsync<TokenRequest, TokenRequest>(
            ServiceAccount.Resource, "default", "prometheus", "token", new TokenRequest { Spec = new() }, CancellationToken.None);
        Assert.Equal("system:serviceaccount:default:prometheus", (await OwnerAsync(issued.Status!.Token!))?.Name);

        time.Advance(TimeSpan.FromMinutes(3));
        _api.ClearRequests();
        for (var guess = 0; guess < 100; guess++)
        {
            Assert.Null(await OwnerAsync($"guess-{guess}"));
        }

        Assert.NotNull(await OwnerAsync(issued.Status.Token!));
        Assert.Equal(20 + 1, _api.Requests.Count);

        Task<Caller?> OwnerAsync(string token) =>
            tokens.OwnerAsync($"Bearer {token}", CancellationToken.None);
    }

    private async Task<HttpStatusCode> GetAsync(X509Certificate2? certificate, string path)
    {
        using var handler = new SocketsHttpHandler { SslOptions = { RemoteCertificateValidationCallback = (_, _, _, _) => true } };
        if (certificate is not null)
        {
            handler.SslOptions.ClientCertificateContext = SslStreamCertificateContext.Create(certificate, null, offline: true);
        }

        using var client = new HttpClient(handler);
        using var answer = await client.GetAsync(new Uri($"https://127.0.0.1:{_server!.Port}{path}"));
        return answer.StatusCode;
    }

    private X509Certificate2 Issue(string subject, X500DistinguishedName? issuer = null, params X509Extension[] extensions)
    {
        var request = new CertificateRequest(subject, _key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid(KeyPurpose.ClientAuth)], false));
        foreach (var extension in extensions)
        {
            request.CertificateExtensions.Add(extension);
        }

        using var issued = request.Create(
            issuer ?? _authority.SubjectName, X509SignatureGenerator.CreateForECDsa(_key), DateTimeOffset.UtcNow.AddMinutes(-5), DateTimeOffset.UtcNow.AddHours(1), RandomNumberGenerator.GetBytes(8));
        return issued.CopyWithPrivateKey(_key);
    }
}
