using System.Net;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api.Discovery;
using Trireme.Api.Documents;
using Trireme.ApiServer.Aggregation;
using Trireme.ApiServer.Peers;
using Trireme.ApiServer.Presence;
using Trireme.ApiServer.Requests;
using Trireme.ApiServer.Tests.Pipeline;
using Trireme.Cluster.Pki;
using Trireme.Component.Certificates;
using Trireme.Storage;
using Trireme.Storage.InMemory;
using Trireme.TestKit;
using static Trireme.ApiServer.Tests.Pipeline.HostHarness;

namespace Trireme.ApiServer.Tests.Peers;

/// <summary>API servers over one store that do not serve the same, with the certificates of a real cluster.</summary>
public sealed class PeerProxyTests : IAsyncDisposable
{
    private const string Beta = "storagemigration.k8s.io/v1beta1";
    private const string Migrations = $"/apis/{Beta}/storageversionmigrations";
    private const string Leases = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";

    private readonly InMemoryStore _store = new();
    private readonly HostHarness _harness = new();
    private readonly PkiDirectory _pki;

    public PeerProxyTests()
    {
        _pki = new PkiDirectory(_harness.PathOf("pki"), TimeProvider.System, NullLogger.Instance);
        _pki.EnsureAuthorities();
        _pki.EnsureLeaves(ServerCertificates.For(new MachineNames("kubernetes.default.svc", [IPAddress.Loopback]), withEtcd: false).Concat(
        [
            new("root", PkiDirectory.ClusterCa, new CertificateSpec("root", CertificateUsage.Client) { Organizations = [UserInfo.SystemMasters], Lifetime = TimeSpan.FromHours(1) }),
            new("namesake", PkiDirectory.ClusterCa, new CertificateSpec("front-proxy-client", CertificateUsage.Client)),
            new("other-proxy", PkiDirectory.FrontProxyCa, new CertificateSpec("other", CertificateUsage.Client)),
            new("other-server", PkiDirectory.ClusterCa, new CertificateSpec("other", CertificateUsage.Server) { Addresses = [IPAddress.Loopback] }),
            new("foreign-server", PkiDirectory.EtcdCa, new CertificateSpec("kube-apiserver", CertificateUsage.Server) { DnsNames = ["kubernetes.default.svc"] }),
        ]));
    }

    public async ValueTask DisposeAsync()
    {
        await _harness.DisposeAsync();
        await _store.DisposeAsync();
    }

    [Fact]
    public async Task What_only_peers_serve_is_theirs_to_answer_for_as_long_as_one_lives()
    {
        var plain = await StartAsync();
        using var root = Client(plain, "root");
        Assert.Equal(HttpStatusCode.NotFound, (await root.GetAsync(Migrations)).StatusCode);

        var first = await StartAsync(Beta);
        var lease = await LeaseAsync(root, first);
        await ServedAsync(root);
        var second = await StartAsync(Beta);
        await LeaseAsync(root, second);

        using (var watch = await root.GetAsync(Migrations + "?watch=true", HttpCompletionOption.ResponseHeadersRead))
        {
            var created = await root.PostAsync(Migrations, Migration("a"));
            Assert.Equal(HttpStatusCode.Created, created.StatusCode);
            Assert.Single(created.Headers.GetValues("Audit-Id"));
            using var events = new StreamReader(await watch.Content.ReadAsStreamAsync());
            Assert.Equal("a", ApiNode.Parse((await events.ReadLineAsync())!).Find("object", "metadata", "name")?.AsString());
        }

        Assert.Equal(HttpStatusCode.NotFound, (await root.GetAsync($"/apis/{Beta}/others")).StatusCode);
        Assert.Equal(HttpStatusCode.NotFound, (await SendAsync(root, Migrations, (PeerTransport.ProxiedHeader, "true"))).StatusCode);
        Assert.Contains("apiserver_rerouted_request_total{code=\"201\"} 1", await root.GetStringAsync("/metrics"), StringComparison.Ordinal);

        using var direct = Client(second, "root");
        Assert.Equal(await DiscoveryAsync(direct, ";profile=nopeer"), await DiscoveryAsync(root, ""));
        Assert.Contains("storageversionmigrations", await DiscoveryAsync(root, ""), StringComparison.Ordinal);
        Assert.DoesNotContain("storageversionmigrations", await DiscoveryAsync(root, ";profile=nopeer"), StringComparison.Ordinal);

        // As if it had been killed a moment ago: its Lease is there and fresh, so it is tried first.
        await first.StopAsync();
        await ServedAsync(root);
        lease["metadata"]!.AsObject()!.Remove("resourceVersion");
        Assert.Equal(HttpStatusCode.Created, (await root.PostAsync(Leases, Json(lease.ToString()))).StatusCode);
        await LeaseAsync(root, first);
        Assert.Equal(HttpStatusCode.Created, (await root.PostAsync(Migrations, Migration("b"))).StatusCode);
        Assert.Equal(2, (await JsonAsync(await root.GetAsync(Migrations))).GetProperty("items").GetArrayLength());

        await second.StopAsync();
        Assert.Equal(HttpStatusCode.ServiceUnavailable, (await root.GetAsync(Migrations)).StatusCode);
        Assert.Equal(HttpStatusCode.NotFound, (await root.GetAsync($"/apis/{Beta}/others")).StatusCode);
    }

    [Fact]
    public async Task A_peer_learns_who_asks_from_the_front_proxy_and_from_nobody_else()
    {
        var (plain, serving) = (await StartAsync(), await StartAsync(Beta));
        using var root = Client(plain, "root");
        await ServedAsync(root);
        var master = (PeerIdentity.Header, PeerIdentity.Of(new UserInfo("mallory", UserInfo.SystemMasters)));

        // Admission runs at the peer only: what it says of the user is what has arrived there.
        var policy = """
            {"metadata":{"name":"who"},"spec":{"matchConstraints":{"resourceRules":[{"apiGroups":["storagemigration.k8s.io"],"apiVersions":["*"],"operations":["CREATE"],"resources":["*"]}]},
             "validations":[{"expression":"false","messageExpression":
               "[request.userInfo.username, request.userInfo.uid, request.userInfo.groups.join('+'), request.userInfo.extra['k'][0]].join('|')"}]}}
            """;
        const string Admission = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic";
        (await root.PostAsync(Admission + "ies", Json(policy))).EnsureSuccessStatusCode();
        (await root.PostAsync(Admission + "ybindings", Json("""{"metadata":{"name":"who"},"spec":{"policyName":"who","validationActions":["Deny"]}}"""))).EnsureSuccessStatusCode();
        var said = "";
        await Eventually.HoldsAsync(
            async () =>
            {
                using var request = new HttpRequestMessage(HttpMethod.Post, Migrations + "?dryRun=All") { Content = Migration("a") };
                (string, string)[] headers = [master, ("Impersonate-User", "bob, jr"), ("Impersonate-Uid", "7"), ("Impersonate-Group", UserInfo.SystemMasters), ("Impersonate-Extra-K", "v")];
                Array.ForEach(headers, h => request.Headers.TryAddWithoutValidation(h.Item1, h.Item2));
                var answer = await root.SendAsync(request);
                said = await answer.Content.ReadAsStringAsync();
                return !answer.IsSuccessStatusCode;
            },
            "the policy holds");
        Assert.Contains("bob, jr|7|system:masters+system:authenticated|v", said, StringComparison.Ordinal);

        (string? Certificate, HttpStatusCode Code)[] attempts =
        [
            (null, HttpStatusCode.Forbidden), ("namesake", HttpStatusCode.Forbidden), ("other-proxy", HttpStatusCode.Unauthorized), (ServerCertificates.FrontProxyClient, HttpStatusCode.OK),
        ];
        foreach (var (certificate, code) in attempts)
        {
            using var client = Client(serving, certificate);
            Assert.Equal(code, (await SendAsync(client, Migrations, master)).StatusCode);
        }

        // An APIService that leads to the API servers themselves comes with the right certificate, but never with the header.
        using var passed = new HttpRequestMessage { Headers = { { master.Item1, master.Item2 } } };
        new FrontProxy(new RequestHeaderOptions { ClientCaFile = "" }, null).Introduce(passed.Headers, new UserInfo("mallory", UserInfo.SystemMasters));
        using var proxy = Client(serving, ServerCertificates.FrontProxyClient);
        Assert.Equal(HttpStatusCode.Unauthorized, (await SendAsync(proxy, Migrations, [.. passed.Headers.Select(h => (h.Key, h.Value.First()))])).StatusCode);
    }

    [Fact]
    public async Task Nothing_is_sent_to_who_cannot_prove_to_be_an_API_server()
    {
        using var connections = new HttpMessageInvoker(
            new PeerTransport(Files(ServerCertificates.FrontProxyClient), new CertificateAuthorityFile(_pki.PathOf("ca.crt"), TimeProvider.System, NullLogger.Instance)));

        // The node has the API's name, and so has its certificate.
        foreach (var (name, isTrusted) in ((string, bool)[])[(ServerCertificates.Kubelet, false), ("other-server", false), ("foreign-server", false), (ServerCertificates.ApiServer, true)])
        {
            using var listener = new System.Net.Sockets.TcpListener(IPAddress.Loopback, 0);
            listener.Start();
            using var request = new HttpRequestMessage(HttpMethod.Get, $"https://{listener.LocalEndpoint}/");
            var asking = connections.SendAsync(request, CancellationToken.None);
            using var socket = await listener.AcceptTcpClientAsync();
            await using var tls = new System.Net.Security.SslStream(socket.GetStream());
            var read = 0;
            await Record.ExceptionAsync(async () =>
            {
                await tls.AuthenticateAsServerAsync(Files(name).Current.Certificate);
                read = await tls.ReadAsync(new byte[4096]);
                await tls.WriteAsync("HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n"u8.ToArray());
            });
            var failure = await Record.ExceptionAsync(() => asking);
            Assert.Equal((name, isTrusted, !isTrusted), (name, read > 0, PeerTransport.NothingWasDone(failure)));
        }
    }

    [Fact]
    public async Task A_peer_is_ready_only_while_it_says_so()
    {
        var store = new UnreliableStore(_store);
        var host = await StartAsync(store, []);
        var authorities = new CertificateAuthorityFile(_pki.PathOf("ca.crt"), TimeProvider.System, NullLogger.Instance);
        using var readiness = new PeerReadiness(Files(ServerCertificates.FrontProxyClient), authorities, TimeProvider.System);
        var address = new ServerAddress(IPAddress.Loopback, host.Port);
        await Eventually.HoldsAsync(async () => await readiness.IsReadyAsync(address, CancellationToken.None), "the peer is ready");

        store.IsDown = true;

        await Eventually.HoldsAsync(async () => !await readiness.IsReadyAsync(address, CancellationToken.None), "a peer without a quorum is not");
    }

    private static StringContent Json(string json) => new(json, Encoding.UTF8, "application/json");

    private static StringContent Migration(string name) => Json($$"""{"metadata":{"name":"{{name}}"},"spec":{"resource":{"group":"ex.com","resource":"things"} } }""");

    private static async Task<HttpResponseMessage> SendAsync(HttpClient client, string path, params (string Name, string Value)[] headers)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, path);
        Array.ForEach(headers, h => request.Headers.TryAddWithoutValidation(h.Name, h.Value));
        return await client.SendAsync(request);
    }

    private static async Task<string> DiscoveryAsync(HttpClient client, string profile) =>
        await (await SendAsync(client, "/apis", ("Accept", $"{DiscoveryDocuments.AggregatedMediaType}{profile},application/json"))).Content.ReadAsStringAsync();

    private static Task ServedAsync(HttpClient client) => Eventually.HoldsAsync(async () => (await client.GetAsync(Migrations)).IsSuccessStatusCode, "a peer that lives has told what it serves");

    /// <summary>Waits until the client's server has seen the Lease of another.</summary>
    private static async Task<ApiNode> LeaseAsync(HttpClient client, RunningHost of)
    {
        var path = $"{Leases}/{ServerLeases.NameOf(new ServerAddress(IPAddress.Loopback, of.Port))}";
        await Eventually.HoldsAsync(async () => (await client.GetAsync(path)).IsSuccessStatusCode, "the server has a Lease");
        return ApiNode.Parse(await client.GetStringAsync(path));
    }

    private CertificateFiles Files(string name) => new(_pki.PathOf(name + ".crt"), _pki.PathOf(name + ".key"), TimeProvider.System, NullLogger.Instance);

    private Task<RunningHost> StartAsync(params string[] runtimeConfig) => StartAsync(_store, runtimeConfig);

    private Task<RunningHost> StartAsync(IRevisionedStore store, string[] runtimeConfig) => _harness.StartAsync(store, options => options with
    {
        AdvertiseAddress = IPAddress.Loopback,
        RuntimeConfig = runtimeConfig,
        TlsCertificateFile = _pki.PathOf(ServerCertificates.ApiServer + ".crt"),
        TlsPrivateKeyFile = _pki.PathOf(ServerCertificates.ApiServer + ".key"),
        ClientCaFile = _pki.PathOf("ca.crt"),
        ProxyClientCertificateFile = _pki.PathOf(ServerCertificates.FrontProxyClient + ".crt"),
        ProxyClientKeyFile = _pki.PathOf(ServerCertificates.FrontProxyClient + ".key"),
        RequestHeader = new RequestHeaderOptions { ClientCaFile = _pki.PathOf(PkiDirectory.FrontProxyCa + ".crt") },
    });

    private HttpClient Client(RunningHost host, string? certificate)
    {
        X509Certificate2? shown = certificate is null ? null : Files(certificate).Current.Certificate;
        var handler = new SocketsHttpHandler
        {
            SslOptions = { RemoteCertificateValidationCallback = (_, serving, _, _) => host.LastServing(serving), LocalCertificateSelectionCallback = (_, _, _, _, _) => shown! },
        };
        return new HttpClient(handler) { BaseAddress = new Uri($"https://127.0.0.1:{host.Port}"), DefaultRequestVersion = HttpVersion.Version20 };
    }
}
