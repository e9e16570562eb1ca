using System.Text.Json;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Pki;

namespace Trireme.Cluster.Tests.Joining;

public sealed class ClusterDiscoveryTests : IAsyncLifetime
{
    private readonly CertificateAuthority _authority = CertificateAuthority.Create("kubernetes", TimeProvider.System);
    private readonly CertificateAuthority _other = CertificateAuthority.Create("kubernetes", TimeProvider.System);
    private TlsServer? _server;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    [Fact]
    public async Task A_cluster_whose_authority_matches_the_pin_is_trusted()
    {
        var url = await Serve(serving: _authority, _authority);
        var found = await Discover(url, _authority);
        Assert.Equal(_authority.Pem.CertificatePem, found.AuthorityPem);
        Assert.Contains(new Uri("https://10.0.0.1:6443"), found.Servers);
    }

    [Fact]
    public async Task A_cluster_with_another_authority_is_refused()
    {
        var url = await Serve(serving: _other, _other);
        var refused = await Assert.ThrowsAsync<DiscoveryException>(() => Discover(url, _authority));
        Assert.Contains("--ca-cert-hash", refused.Message);
    }

    [Fact]
    public async Task Somebody_in_between_who_announces_the_right_authority_cannot_serve_under_it()
    {
        var url = await Serve(serving: _other, _authority);
        await Assert.ThrowsAsync<HttpRequestException>(() => Discover(url, _authority));
    }

    [Fact]
    public async Task An_authority_that_is_announced_beside_the_pinned_one_vouches_for_nobody()
    {
        var url = await Serve(serving: _other, _authority, _other);
        await Assert.ThrowsAsync<HttpRequestException>(() => Discover(url, _authority));
    }

    [Fact]
    public async Task An_authority_that_is_announced_beside_the_pinned_one_is_not_taken_over()
    {
        var url = await Serve(serving: _authority, _authority, _other);
        Assert.Equal(_authority.Pem.CertificatePem, (await Discover(url, _authority)).AuthorityPem);
    }

    [Fact]
    public async Task The_servers_time_is_known_even_if_its_certificate_is_rejected()
    {
        var url = await Serve(serving: _other, _authority);
        DateTimeOffset? seen = null;
        var discovery = new ClusterDiscovery([CertificateInspection.PublicKeyHash(_authority.Certificate)]) { CheckClock = (_, date) => seen = date };
        await Assert.ThrowsAsync<HttpRequestException>(() => discovery.DiscoverAsync(url, TestContext.Current.CancellationToken));
        Assert.NotNull(seen);
    }

    public async ValueTask DisposeAsync()
    {
        if (_server is not null)
        {
            await _server.DisposeAsync();
        }

        _authority.Dispose();
        _other.Dispose();
    }

    private static Task<DiscoveredCluster> Discover(Uri url, CertificateAuthority pinned) =>
        new ClusterDiscovery([CertificateInspection.PublicKeyHash(pinned.Certificate)]).DiscoverAsync(url, TestContext.Current.CancellationToken);

    private async Task<Uri> Serve(CertificateAuthority serving, params CertificateAuthority[] announced)
    {
        var kubeconfig = KubeconfigWriter.Announcement(string.Concat(announced.Select(a => a.Pem.CertificatePem)), [new Uri("https://10.0.0.100:6443"), new Uri("https://10.0.0.1:6443")]);
        _server = await TlsServer.StartAsync(
            serving,
            "/api/v1/namespaces/kube-public/configmaps/cluster-info",
            $$"""{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"cluster-info"},"data":{"kubeconfig":{{JsonSerializer.Serialize(kubeconfig)}} } }""");
        return _server.Url;
    }
}
