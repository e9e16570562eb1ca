using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Pki;
using Trireme.Component.Certificates;
using Trireme.Kubelet.Cri;
using Trireme.Kubelet.Images;
using Trireme.Kubelet.Images.Mirror;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Kubelet.Tests.Images.Mirror;

public sealed class MirrorPolicyTests
{
    private static readonly ImageReference s_name = new("registry.test", "app", "1", "");

    internal static ImageRecord RecordOf(string node, string version = "1", int podAge = 0) =>
        new()
        {
            Node = node,
            Image = s_name.ToString(),
            Digest = Blob.Algorithm + ImageRecord.Hash(version),
            ImageId = Blob.Algorithm + ImageRecord.Hash("config" + version),
            Pod = new PodIdentity("default", "pod", "default", Pods.Noon.AddHours(-podAge)),
            Secret = null,
            FromRegistry = true,
            Renewed = Pods.Noon,
        };

    [Fact]
    public void One_node_resolves_a_tag_only_for_its_own_workload()
    {
        var (a, b) = (RecordOf("a"), RecordOf("b"));
        Assert.Single(RecordPolicy.Usable([a], s_name, a.Pod with { Name = "replacement" }, []));
        foreach (var other in new[] { a.Pod with { Namespace = "other" }, a.Pod with { ServiceAccount = "admin" } })
        {
            Assert.Empty(RecordPolicy.Usable([a, a], s_name, other, []));
            Assert.Empty(RecordPolicy.Usable([a, b with { FromRegistry = false }], s_name, other, []));
            Assert.Empty(RecordPolicy.Usable([a, RecordOf("b", "2")], s_name, other, []));
            Assert.NotEmpty(RecordPolicy.Usable([a, b], s_name, other, []));
        }
    }

    [Fact]
    public void A_record_cannot_override_a_pinned_digest()
    {
        var pinned = s_name with { Digest = RecordOf("a").Digest };
        var other = RecordOf("a", "2") with { Image = pinned.ToString() };
        Assert.Empty(RecordPolicy.Usable([other], pinned, other.Pod, []));
    }

    [Fact]
    public void A_moved_tag_follows_most_running_pods_or_else_the_newest_pod()
    {
        var (a, b, c) = (RecordOf("a", "old", 2), RecordOf("b", "old", 1), RecordOf("c", "new"));
        Assert.Equal(c, RecordPolicy.Choose([a, b, c], [], "d"));
        Assert.Equal(a, RecordPolicy.Choose([a, b, c], [a, b, c], "d"));
        Assert.Equal(a, RecordPolicy.Choose([a, c], [a, c], "a"));
        Assert.Null(RecordPolicy.Choose([a, c], [a, c], "d"));
    }

    [Fact]
    public void A_record_must_be_unchanged_current_and_signed_by_its_node()
    {
        var time = new FakeTimeProvider(Pods.Noon);
        using var files = new TempDirectory();
        using var ca = CertificateAuthority.Create("test", time);
        MirrorNode.Issue(files.Path, "a", ca);
        var trust = new NodeTrust(
            new CertificateFiles(files["Client.crt"], files["Client.key"], time, NullLogger.Instance),
            new CertificateAuthorityFile(files["ca.crt"], time, NullLogger.Instance),
            time
        );
        var signed = trust.Sign(RecordOf("a"));

        Assert.Equal(RecordOf("a"), trust.Verify(signed));
        Assert.Null(trust.Verify(signed with { Json = RecordOf("a", "2").ToJson() }));
        Assert.Null(trust.Verify(signed with { Json = "{}"u8.ToArray() }));
        Assert.Null(trust.Verify(signed with { Certificate = [] }));
        Assert.Null(trust.Verify(trust.Sign(RecordOf("b"))));
        time.Advance(TimeSpan.FromHours(25));
        Assert.Null(trust.Verify(signed));
    }

    [Fact]
    public async Task A_record_needs_a_pod_that_the_control_plane_gave_its_node()
    {
        await using var api = new TestApi();
        var cluster = new ClusterView(api, "b", Eventually.Limit, TimeProvider.System);
        var pod = api.Seed(
            new Pod
            {
                Metadata = new() { Name = "pod", Namespace = "default" },
                Spec = new() { NodeName = "a", Containers = [new() { Name = "main", Image = s_name.ToString() }] },
            }
        );
        var record = RecordOf("a") with { Pod = PodIdentity.Of(pod) };

        Assert.NotNull(await cluster.ConfirmAsync(record, default));
        Assert.Null(await cluster.ConfirmAsync(record with { Node = "c" }, default));
        Assert.Null(await cluster.ConfirmAsync(record with { Image = "registry.test/other:1" }, default));
        Assert.Null(
            await cluster.ConfirmAsync(record with { Pod = record.Pod with { ServiceAccount = "admin" } }, default)
        );
        pod.Metadata.Annotations = new() { [PodStates.MirrorAnnotation] = "1" };
        api.Seed(pod);
        Assert.Null(await cluster.ConfirmAsync(record, default));
    }

    [Fact]
    public void Copies_go_to_a_few_real_ready_nodes_of_the_same_architecture_in_other_zones_first()
    {
        var nodes = Enumerable.Range(0, 1000).Select(i => MirrorNode.NodeOf($"n{i}", $"zone-{i % 2}")).ToList();
        nodes[1].Metadata.Labels![WellKnownLabels.Simulated] = "true";
        nodes[2].Metadata.Labels![WellKnownLabels.Architecture] = "arm64";
        nodes[3].Status!.Conditions = [];

        Assert.Equal(["n5", "n4"], Peer.For("app", Peer.Among(nodes[..6], "n0")).Select(p => p.Name));
        Assert.Equal(50, Peer.For("app", Peer.Among(nodes, "n0")).Count());
    }

    [Theory]
    [InlineData("failed to do request: dial tcp: lookup registry.test: no such host", true)]
    [InlineData("failed to do request: Head \"https://registry.test/v2/app/manifests/1\": EOF", true)]
    [InlineData("unexpected status from HEAD request to https://registry.test/v2/: 503 Service Unavailable", true)]
    [InlineData("unexpected status from HEAD request to https://registry.test/v2/: 429 Too Many Requests", true)]
    [InlineData("unexpected status from HEAD request to https://registry.test/v2/: 403 Forbidden", false)]
    [InlineData("failed to do request: Head \"https://registry.test/v2/app/manifests/1\": Unable to connect", true)]
    [InlineData("failed to do request: Head \"https://registry.test/v2/app/manifests/1\": Forbidden", false)]
    [InlineData("registry.test:503/app:EOF: not found", false)]
    [InlineData("x509: certificate signed by unknown authority", false)]
    [InlineData("no space left on device", false)]
    public void Only_an_outage_lets_peers_answer(string error, bool isOutage) =>
        Assert.Equal(isOutage, RegistryErrors.IsOutage(new CriException(StatusCode.Unknown, error)));
}
