using System.Collections.Concurrent;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Certificates.V1beta1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client.Events;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Volumes;
using Trireme.Kubelet.Volumes.Certificates;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Kubelet.Tests.Volumes;

public sealed class CertificateProjectionTests : IEventRecorder, IAsyncDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly FakeTimeProvider _time = new();
    private readonly ConcurrentQueue<string> _woken = new();
    private readonly List<string> _reasons = [];
    private readonly Pod _pod = Pods.Make("a");
    private readonly TestApi _api;
    private readonly CheckpointStore _store;

    public CertificateProjectionTests()
    {
        _api = new(FeatureGates.PodCertificates | FeatureGates.TrustBundles, _time);
        _api.Seed(new Node { Metadata = new() { Name = "node-1" } });
        _store = new(_directory.Path);
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("ED25519", "1.3.101.112")]
    [InlineData("ECDSAP521", "1.2.840.10045.2.1")]
    [InlineData("RSA3072", "1.2.840.113549.1.1.1")]
    public async Task A_credential_survives_a_restart_without_the_API_and_goes_with_its_pod(string type, string oid)
    {
        using var first = Certificates();
        var issuing = GetAsync(first, type);
        await AnswerAsync();
        var credential = await issuing;
        using var leaf = X509Certificate2.CreateFromPem(credential.Chain);
        Assert.Equal(oid, leaf.PublicKey.Oid.Value);

        _api.Unreachable = true;
        using var second = Certificates();
        Assert.Equal(credential, await GetAsync(second, type));
        second.Release("uid-1");
        Assert.Empty(_store.ListBelow("pod-certificates"));
    }

    [Fact]
    public async Task The_old_credential_is_served_with_warnings_until_a_new_key_is_certified()
    {
        using var certificates = Certificates();
        var issuing = GetAsync(certificates);
        await AnswerAsync();
        var old = await issuing;
        foreach (var minutes in (int[])[31, 9, 30])
        {
            _time.Advance(TimeSpan.FromMinutes(minutes));
            Assert.Equal(old, await GetAsync(certificates));
        }

        Assert.Equal(["CertificateOverdueForRefresh", "CertificateExpired"], _reasons);
        await AnswerAsync();
        await UntilAsync(() => _woken.Count == 2);
        var renewed = await GetAsync(certificates);
        Assert.NotEqual(old.Key, renewed.Key);
        using var pair = X509Certificate2.CreateFromPem(renewed.Chain, renewed.Key);
        Assert.True(pair.HasPrivateKey);
    }

    [Fact]
    public async Task A_denial_is_reported_and_retried_after_a_pause()
    {
        _store.Save("pod-certificates/uid-1/tls.0.json", "{}"u8);
        using var certificates = Certificates();
        var answering = AnswerAsync(new() { Conditions = [TestSigner.Condition("Denied")] });
        for (var sync = 0; sync < 2; sync++)
        {
            var error = await Assert.ThrowsAsync<VolumeException>(() => GetAsync(certificates));
            Assert.Contains("is Denied (Test)", error.Message, StringComparison.Ordinal);
        }

        await answering;
        Assert.Single(_api.PeekAll<PodCertificateRequest>());
        _time.Advance(TimeSpan.FromMinutes(5));
        var issuing = GetAsync(certificates);
        await AnswerAsync();
        Assert.NotEmpty((await issuing).Chain);
    }

    [Fact]
    public async Task Bundles_are_merged_followed_and_kept_through_an_outage()
    {
        var (a, b) = (TestSigner.NewCaPem(), TestSigner.NewCaPem());
        SeedBundle("one", "a comment\n" + a);
        var all = new ClusterTrustBundleProjection { SignerName = TestSigner.Name, LabelSelector = new() };
        using var first = Bundles();
        await Assert.ThrowsAsync<VolumeException>(() => ReadAsync(first, new() { Name = "missing" }));
        Assert.Empty(await ReadAsync(first, new() { SignerName = TestSigner.Name, Optional = true }));
        Assert.Equal(a, await ReadAsync(first, all));

        SeedBundle("two", a + b);
        await Eventually.HoldsAsync(() => _woken.Count >= 2, "the pod is woken for each bundle");
        var merged = await ReadAsync(first, all);
        Assert.Contains(merged, (string[])[a + b, b + a]);

        _api.Unreachable = true;
        using var second = Bundles();
        var reading = ReadAsync(second, all);
        await UntilAsync(() => reading.IsCompleted);
        Assert.Equal(merged, await reading);
    }

    void IEventRecorder.Event(
        IKubernetesObject regarding,
        string type,
        string reason,
        string message,
        string? fieldPath
    ) => _reasons.Add(reason);

    public async ValueTask DisposeAsync()
    {
        await _api.DisposeAsync();
        _directory.Dispose();
    }

    private static Volume VolumeOf(VolumeProjection source) =>
        new()
        {
            Name = "tls",
            Projected = new() { Sources = [source] },
        };

    private PodCertificates Certificates() => new(_api, _store, this, _time, _woken.Enqueue);

    private TrustBundles Bundles() => new(_api, _store, _time, NullLoggerFactory.Instance, _woken.Enqueue);

    private Task<PodCredential> GetAsync(PodCertificates certificates, string keyType = "ECDSAP256") =>
        certificates.GetAsync(
            _pod,
            VolumeOf(
                new()
                {
                    PodCertificate = new() { SignerName = TestSigner.Name, KeyType = keyType },
                }
            ),
            0,
            Token
        );

    private async Task<string> ReadAsync(TrustBundles bundles, ClusterTrustBundleProjection source) =>
        Encoding.UTF8.GetString(
            await bundles.GetAsync(_pod, VolumeOf(new() { ClusterTrustBundle = source }), 0, Token)
        );

    private void SeedBundle(string name, string pem) =>
        _api.Seed(
            new ClusterTrustBundle
            {
                Metadata = new() { Name = "example.com:test:" + name },
                Spec = new() { SignerName = TestSigner.Name, TrustBundle = pem },
            }
        );

    private Task UntilAsync(Func<bool> holds) =>
        Eventually.HoldsAsync(
            () =>
            {
                _time.Advance(TimeSpan.FromMilliseconds(200));
                return holds();
            },
            "the background work ends"
        );

    private async Task AnswerAsync(PodCertificateRequestStatus? status = null)
    {
        await Eventually.HoldsAsync(() => Pending() is not null, "a request is pending");
        var request = Pending()!;
        request.Status = status ?? TestSigner.Issue(request, _time.GetUtcNow());
        await _api.UpdateStatusAsync(request, Token);

        PodCertificateRequest? Pending() =>
            _api.PeekAll<PodCertificateRequest>().SingleOrDefault(r => r.Status?.Conditions is null);
    }
}
