using Microsoft.Extensions.Time.Testing;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Images.Mirror;
using Trireme.TestKit;

namespace Trireme.Kubelet.Tests.Images.Mirror;

public sealed class PodRevisionTests
{
    private static readonly ImageRecord s_record = MirrorPolicyTests.RecordOf("a");

    /// <summary>Gives a pod the owner and labels that a workload's controller would.</summary>
    internal static Action<Pod> OwnedBy(string kind, string revision) =>
        pod =>
        {
            var owner = kind == "ReplicaSet" ? $"web-{revision}" : kind.ToLowerInvariant();
            pod.Metadata.GenerateName = $"{owner}-";
            pod.Metadata.Name = $"{owner}-{Guid.NewGuid()}";
            pod.Metadata.OwnerReferences =
            [
                new()
                {
                    ApiVersion = "apps/v1",
                    Kind = kind,
                    Name = owner,
                    Uid = owner,
                    Controller = true,
                },
            ];
            if (kind is "StatefulSet" or "DaemonSet")
            {
                pod.Metadata.Labels = new() { ["controller-revision-hash"] = revision };
            }
        };

    [Theory]
    [InlineData("ReplicaSet", "Always", false, true)]
    [InlineData("ReplicaSet", "Always", true, false)]
    [InlineData("ReplicaSet", "IfNotPresent", false, false)]
    [InlineData("Job", "Always", false, false)]
    public void Only_a_rollout_that_always_pulls_a_tag_waits(string kind, string policy, bool isPinned, bool waits)
    {
        var image = isPinned ? $"{s_record.Image}@{s_record.Digest}" : s_record.Image;
        var pod = RunningPod(kind, "2");
        pod.Spec!.Containers =
        [
            new()
            {
                Name = "main",
                Image = image,
                ImagePullPolicy = policy,
            },
        ];

        var usable = PodRevision.Filter([s_record with { Image = image, Revision = "another" }], pod, image);

        Assert.Equal(waits, usable.Count == 0);
    }

    [Fact]
    public void The_record_of_an_earlier_version_replaces_pods_before_and_after_its_node_is_upgraded()
    {
        Pod[] running = [RunningPod("ReplicaSet", "1"), RunningPod("DaemonSet", "1")];
        var stored = s_record with { Pod = PodIdentity.Of(running[0]) };
        Assert.Equal(ImageRecord.Hash("a\nregistry.test/app:1\ndefault\ndefault\n"), stored.Key);
        Assert.Single(PodRevision.Filter([stored], RunningPod("ReplicaSet", "1"), stored.Image));
        Assert.Empty(PodRevision.Filter([stored], RunningPod("ReplicaSet", "2"), stored.Image));

        using var directory = new TempDirectory();
        var files = new CheckpointStore(directory.Path);
        files.Save($"own/{stored.Key}", stored.ToJson());
        var own = new OwnRecords("a", files, new FakeTimeProvider(Pods.Noon));

        Assert.Equal(2, own.Renew(running).Count);
        Assert.Equal(2, own.Renew(running).Count);
        foreach (var kind in new[] { "ReplicaSet", "DaemonSet" })
        {
            Assert.Single(PodRevision.Filter(own.All, RunningPod(kind, "1"), stored.Image));
            Assert.Empty(PodRevision.Filter(own.All, RunningPod(kind, "2"), stored.Image));
        }
    }

    private static Pod RunningPod(string kind, string revision)
    {
        var pod = new Pod
        {
            Metadata = new() { Namespace = "default", CreationTimestamp = Pods.Noon },
            Spec = new()
            {
                Containers =
                [
                    new()
                    {
                        Name = "main",
                        Image = s_record.Image,
                        ImagePullPolicy = "Always",
                    },
                ],
            },
            Status = new() { Phase = PodPhase.Running },
        };
        OwnedBy(kind, revision)(pod);
        return pod;
    }
}
