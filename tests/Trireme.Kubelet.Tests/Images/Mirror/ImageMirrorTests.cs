using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Pki;
using Trireme.Kubelet.Images;
using Trireme.TestKit;
using Trireme.TestKit.Client;
using Trireme.TestKit.Containerd;
using Trireme.TestKit.Network;

namespace Trireme.Kubelet.Tests.Images.Mirror;

/// <summary>Three nodes and a registry. Node b is alone in its zone, so the others prefer it for copies.</summary>
public sealed class ImageMirrorTests : IAsyncLifetime
{
    private readonly TestApi _api = new(null, "other");
    private readonly CertificateAuthority _ca = CertificateAuthority.Create("test", TimeProvider.System);
    private readonly RegistryProcess _registry = new(new IPEndPoint(IPAddress.Loopback, FreePort.Next()));
    private MirrorNode[] _nodes = [];

    public async ValueTask InitializeAsync()
    {
        Assert.SkipWhen(ContainerdProcess.Unavailable is not null, ContainerdProcess.Unavailable ?? "");
        _nodes = await Task.WhenAll(
            MirrorNode.CreateAsync("a", "east", _api, _ca),
            MirrorNode.CreateAsync("b", "west", _api, _ca),
            MirrorNode.CreateAsync("c", "east", _api, _ca)
        );
    }

    public async ValueTask DisposeAsync()
    {
        _registry.Dispose();
        await Task.WhenAll(_nodes.Select(n => n.DisposeAsync().AsTask()));
        await _api.DisposeAsync();
        _ca.Dispose();
    }

    [Fact]
    public async Task A_tag_survives_its_registry_and_its_node_and_the_registry_decides_again_when_it_returns()
    {
        var (a, b, c) = (_nodes[0], _nodes[1], _nodes[2]);
        var (registry, image) = ($"{_registry.Endpoint}", $"{_registry.Endpoint}/team/app:latest");
        await _registry.StartAsync();
        var digest = await _registry.PushAsync("team/app", "latest");

        // The pod starts before the mirror does, as in an upgrade.
        await a.StartAsync(enabled: false);
        var began = DateTimeOffset.UtcNow;
        AssertPulled(digest, await a.PullAsync(image));
        var progress = a.Cri.CreatePullProgress();
        Assert.False(await progress.IsSilentAsync(registry, "team/app", began, default));
        Assert.True(await progress.IsSilentAsync(registry, "team/app", DateTimeOffset.UtcNow, default));
        await a.StartAsync();
        await a.UntilCopiedAsync(image, "b");

        _registry.Stop();
        await a.StopAsync();
        _api.Remove<Pod>("default", _api.PeekAll<Pod>().Single().Name());
        await b.StartAsync();
        AssertFailed("connection refused", await c.PullAsync(image, "other"));
        c.MayUsePeers = false;
        AssertFailed("connection refused", await c.PullAsync(image));
        c.MayUsePeers = true;
        AssertPulled(digest, await c.PullAsync(image));
        Assert.Null(await c.Cri.ImageStatusAsync(image, default));
        await c.UntilCopiedAsync(image, "b");

        using (var silent = new TcpListener(_registry.Endpoint))
        {
            silent.Start();
            await b.StartAsync(registryTimeout: TimeSpan.FromMilliseconds(50));
            AssertPulled(digest, await b.PullAsync(image));
        }

        await b.StartAsync(enabled: false);
        Assert.False(Directory.Exists(b.PathOf("image-mirror")));
        await a.StartAsync();
        await c.UntilCopiedAsync(image, "a");

        await _registry.StartAsync();
        AssertPulled(await _registry.PushAsync("team/app", "latest"), await c.PullAsync(image));
        AssertFailed("not found", await c.PullAsync($"{registry}/team/app:missing"));
        _registry.Stop();
        await _registry.StartAsync(requireLogin: true);
        AssertFailed("no basic auth credentials", await c.PullAsync(image));
    }

    [Fact]
    public async Task A_rollout_waits_for_a_slow_or_stopped_registry_while_lost_pods_are_replaced()
    {
        var (a, c) = (_nodes[0], _nodes[2]);
        string[] kinds = ["ReplicaSet", "StatefulSet", "DaemonSet"];
        var image = $"{_registry.Endpoint}/app:latest";
        await _registry.StartAsync();
        var oldDigest = await _registry.PushAsync("app", "latest");
        Assert.All(await PullAsync(a, "1"), result => AssertPulled(oldDigest, result));
        var newDigest = await _registry.PushAsync("app", "latest");

        // Three waiting pulls are more than the node runs at once.
        await c.StartAsync(registryTimeout: TimeSpan.FromMilliseconds(50));
        await _registry.PauseAsync();
        var rollout = PullAsync(c, "2");
        await Eventually.HoldsAsync(
            () =>
                rollout.IsCompleted
                || c.Events.Count(e => e.StartsWith("Waiting for", StringComparison.Ordinal)) >= kinds.Length,
            "the rollout has asked the other nodes"
        );
        Assert.All(await PullAsync(c, "1"), result => AssertPulled(oldDigest, result));
        await _registry.ResumeAsync();
        Assert.All(await rollout, result => AssertPulled(newDigest, result));

        _registry.Stop();
        Assert.All(await PullAsync(a, "3"), result => AssertFailed("connection refused", result));
        Assert.All(await PullAsync(a, "2"), result => AssertPulled(newDigest, result));
        Assert.All(await PullAsync(a, "1"), result => AssertPulled(oldDigest, result));

        Task<ImageResult[]> PullAsync(MirrorNode node, string revision) =>
            Task.WhenAll(
                kinds.Select(kind => node.PullAsync(image, configure: PodRevisionTests.OwnedBy(kind, revision)))
            );
    }

    [Fact]
    public async Task A_revision_survives_its_only_node_and_its_registry()
    {
        var (a, c) = (_nodes[0], _nodes[2]);
        var image = $"{_registry.Endpoint}/app:latest";
        var revision = PodRevisionTests.OwnedBy("ReplicaSet", "1");
        await _registry.StartAsync();
        var digest = await _registry.PushAsync("app", "latest");
        await a.PullAsync(image, configure: revision);
        await a.UntilCopiedAsync(image, "b");

        _registry.Stop();
        await a.StopAsync();
        _api.Remove<Pod>("default", _api.PeekAll<Pod>().Single().Name());

        AssertPulled(digest, await c.PullAsync(image, configure: revision));
        AssertFailed(
            "connection refused",
            await c.PullAsync(image, configure: PodRevisionTests.OwnedBy("ReplicaSet", "2"))
        );
    }

    [Fact]
    public async Task A_private_image_is_only_for_nodes_and_for_pods_with_its_pull_secret()
    {
        var (a, b, c) = (_nodes[0], _nodes[1], _nodes[2]);
        await _registry.StartAsync(requireLogin: true);
        var digest = await _registry.PushAsync("app", "1");
        var (tagged, pinned) = ($"{_registry.Endpoint}/app:1", $"{_registry.Endpoint}/app@{digest}");
        foreach (var image in new[] { tagged, pinned })
        {
            AssertPulled(digest, await a.PullAsync(image, withSecret: true));
            await a.UntilCopiedAsync(image, "b");
        }

        _registry.Stop();
        await a.StopAsync();
        foreach (var image in new[] { tagged, pinned })
        {
            AssertPulled(digest, await c.PullAsync(image, withSecret: true));
            foreach (var node in new[] { b, c })
            {
                AssertFailed("connection refused", await node.PullAsync(image));
                AssertFailed("connection refused", await node.PullAsync(image, "other", withSecret: true));
            }
        }

        var alias = (await c.PullAsync(tagged, withSecret: true)).Image!.RepoDigests.Single();
        Assert.Equal("InvalidImageName", (await c.PullAsync(alias, "other")).Reason);

        var url = new Uri($"https://127.0.0.1:{b.Port}/image-mirror/v2/app/manifests/{digest}");
        var ofNode = new CertificateSpec("system:node:c", CertificateUsage.Client) { Organizations = ["system:nodes"] };
        using var otherCa = CertificateAuthority.Create("test", TimeProvider.System);
        Assert.Equal(HttpStatusCode.OK, await GetAsync(url, _ca.Issue(ofNode)));
        Assert.Equal(HttpStatusCode.Forbidden, await GetAsync(url, null));
        Assert.Equal(HttpStatusCode.Forbidden, await GetAsync(url, otherCa.Issue(ofNode)));
        Assert.Equal(HttpStatusCode.Forbidden, await GetAsync(url, _ca.Issue(ofNode with { Organizations = [] })));
    }

    [Fact]
    public async Task A_copy_stays_usable_after_the_CA_and_all_certificates_are_replaced()
    {
        var (a, b, c) = (_nodes[0], _nodes[1], _nodes[2]);
        var image = $"{_registry.Endpoint}/app:1";
        await _registry.StartAsync();
        AssertPulled(await _registry.PushAsync("app", "1"), await a.PullAsync(image));
        await a.UntilCopiedAsync(image, "b");
        _registry.Stop();
        await c.StopAsync();
        var held = Directory.GetFiles(b.PathOf("image-mirror/held")).Single();
        var before = File.ReadAllText(held);

        using var next = CertificateAuthority.Create("next", TimeProvider.System);
        foreach (var (node, name) in _nodes.Zip(["a", "b", "c"]))
        {
            MirrorNode.Issue(node.PathOf(""), name, next);
        }

        await Eventually.HoldsAsync(() => File.ReadAllText(held) != before, "the record is signed again");
        await a.StopAsync();
        await c.StartAsync();
        await Eventually.HoldsAsync(async () => (await c.PullAsync(image)).Image is not null, "the copy is pulled");
    }

    [Fact]
    public async Task Registry_settings_give_every_pod_a_mirror_and_its_login_and_a_proxied_node_relays_copies()
    {
        var (a, c) = (_nodes[0], _nodes[2]);
        await _registry.StartAsync(requireLogin: true);
        var digest = await _registry.PushAsync("cache/app", "1");
        var origin = $"127.0.0.1:{FreePort.Next()}";
        var image = $"{origin}/app:1";

        // The origin's login is not sent to its mirror.
        a.SetRegistries(Settings(loginFor: origin));
        Assert.Null((await a.PullAsync(image)).Image);
        a.SetRegistries(Settings(loginFor: $"{_registry.Endpoint}"));
        AssertPulled(digest, await a.PullAsync(image));
        await a.UntilCopiedAsync(image, "b");

        await c.StartAsync(behindProxy: true);
        AssertPulled(digest, await c.PullAsync(image));

        string Settings(string loginFor) =>
            $"""
                mirrors:
                  "{origin}":
                    endpoint: ["http://{_registry.Endpoint}/v2/cache"]
                configs:
                  "{loginFor}":
                    auth:
                      username: {RegistryProcess.User}
                      password: {RegistryProcess.Password}
                """;
    }

    private void AssertPulled(string digest, ImageResult result) =>
        Assert.True(
            result.Image?.RepoDigests.Any(d => d.EndsWith(digest, StringComparison.Ordinal)),
            string.Join('\n', _nodes.SelectMany(n => n.Events))
        );

    private static void AssertFailed(string error, ImageResult result)
    {
        Assert.Null(result.Image);
        Assert.Contains(error, result.Message, StringComparison.Ordinal);
    }

    private static async Task<HttpStatusCode> GetAsync(Uri url, PemKeyPair? client)
    {
        using var certificate = client is { } pair
            ? X509Certificate2.CreateFromPem(pair.CertificatePem, pair.PrivateKeyPem)
            : null;
        using var handler = new SocketsHttpHandler { UseProxy = false };
        handler.SslOptions.RemoteCertificateValidationCallback = (_, _, _, _) => true;
        handler.SslOptions.LocalCertificateSelectionCallback = (_, _, _, _, _) => certificate!;
        handler.SslOptions.AllowTlsResume = false;
        using var http = new HttpClient(handler);
        using var response = await http.GetAsync(url);
        return response.StatusCode;
    }
}
