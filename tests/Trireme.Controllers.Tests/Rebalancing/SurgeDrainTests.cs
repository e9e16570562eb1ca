using System.Net;
using Trireme.Api;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Client;
using Trireme.Controllers.Deployments;
using Trireme.Controllers.Rebalancing;
using Trireme.Controllers.ReplicaSets;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.Tests.Rebalancing;

/// <summary>The API server and the controllers together. The test is the drain, the scheduler and the kubelets.</summary>
public sealed class SurgeDrainTests : IAsyncDisposable
{
    private readonly ControllerHarness _harness = new();
    private SurgeDrainController _controller = null!;

    private List<Pod> Pods => [.. _harness.Api.PeekAll<Pod>().Where(pod => pod.IsActive())];

    private Pod? Surge => Pods.Find(ClusterView.IsSurge);

    public ValueTask DisposeAsync() => _harness.DisposeAsync();

    [Fact]
    public async Task Each_pod_leaves_only_when_its_replacement_is_available()
    {
        var originals = await StartAsync(Objects.Deployment(2));
        foreach (var pod in originals)
        {
            Assert.False(await TryEvictAsync(pod));
        }

        for (var moved = 1; moved <= 2; moved++)
        {
            await _harness.UntilAsync(() => Surge is not null);

            // Long after the API server would have given up on a silent controller.
            await _harness.StaysAsync(() => Pods.Count == 3, TimeSpan.FromMinutes(2), TimeSpan.FromSeconds(10));
            Assert.False(await TryEvictAsync(Pods.Find(pod => pod.Spec!.NodeName == "n1")!));
            var surge = Surge!;
            surge.Spec!.NodeName = "n2";
            _harness.SetReady(surge, true);
            await _harness.UntilAsync(() =>
                Pods.Count(pod => pod.Spec!.NodeName == "n2" && !ClusterView.IsSurge(pod)) == moved
            );
        }

        Assert.Equal([null, null], Pods.Select(DrainMark.Of));
    }

    [Theory]
    [InlineData("does not fit")]
    [InlineData("allows no extra pod")]
    public async Task A_pod_that_cannot_be_replaced_first_is_evicted_as_usual(string reason)
    {
        var pod = Assert.Single(
            await StartAsync(Objects.Deployment(1, surge: reason == "does not fit" ? 1 : 0, unavailable: 1))
        );
        _harness.Kubelet = pending =>
        {
            if (ClusterView.IsSurge(pending) && pending.Condition("PodScheduled") is null)
            {
                pending.Status = new()
                {
                    Phase = "Pending",
                    Conditions =
                    [
                        new()
                        {
                            Type = "PodScheduled",
                            Status = "False",
                            Reason = "Unschedulable",
                        },
                    ],
                };
                _harness.Api.Seed(pending);
            }
        };

        Assert.False(await TryEvictAsync(pod));
        await _harness.UntilEventAsync(e =>
            e.Reason == "SurgeDrainDeclined" && e.Message.Contains(reason, StringComparison.Ordinal)
        );
        Assert.True(await TryEvictAsync(pod));
    }

    [Fact]
    public async Task A_replacement_that_its_node_rejects_is_removed()
    {
        var pod = Assert.Single(await StartAsync(Objects.Deployment(1)));
        Assert.False(await TryEvictAsync(pod));
        await _harness.UntilAsync(() => Surge is not null);

        await _harness.ChangeAsync<Pod>(Surge!.Metadata.Name!, surge => surge.Status!.Phase = "Failed", status: true);

        await _harness.UntilAsync(() =>
            _harness.Api.PeekAll<Pod>() is [var only] && DrainMark.Of(only)?.State == DrainState.Declined
        );
    }

    [Theory]
    [InlineData("waits for a lock", 1, 20)]
    [InlineData("waits for a lock", 0, 40)]
    [InlineData("is as slow as the original", 0, 135)]
    [InlineData("crashes", 0, 40)]
    [InlineData("has not passed its startup probe", 0, 100)]
    [InlineData("lacks its image", 0, 400)]
    public async Task A_drain_ends_although_the_replacement_is_never_ready(string state, int unavailable, int seconds)
    {
        var deployment = Objects.Deployment(1, unavailable: unavailable);
        deployment.Spec!.Template!.Spec!.Containers![0].StartupProbe = new()
        {
            TcpSocket = new() { Port = 80 },
            PeriodSeconds = 10,
            FailureThreshold = 10,
        };
        var pod = Assert.Single(await StartAsync(deployment));
        Assert.False(await TryEvictAsync(pod));
        await _harness.UntilAsync(() => Surge is not null);
        var surge = Surge!;
        SetState(surge, state);
        if (state == "is as slow as the original")
        {
            var original = _harness.Api.Peek<Pod>(Objects.Ns, pod.Metadata.Name!)!;
            original.Status!.StartTime = original.Condition("Ready")!.LastTransitionTime!.Value.AddSeconds(-90);
            _harness.Api.Seed(original);
        }

        await _harness.EndTermAsync();

        var start = state == "lacks its image" ? surge.Metadata.CreationTimestamp!.Value : _harness.Time.GetUtcNow();
        await StepAsync();
        _harness.Time.SetUtcNow(start.AddSeconds(seconds - 1));
        await StepAsync();
        Assert.Equal(2, Pods.Count);
        _harness.Time.Advance(TimeSpan.FromSeconds(2));
        await StepAsync();

        Assert.Equal(surge.Metadata.Uid, Assert.Single(Pods).Metadata.Uid);
        Assert.Contains(_harness.Events.All, found => found.Reason == "SurgeDrainDeclined");
        await StepAsync();
        Assert.Equal("true", Pods[0].Metadata.Annotations?.GetValueOrDefault("trireme.dev/waited-for-predecessor"));
    }

    [Theory]
    [InlineData(2, 1, false, true)]
    [InlineData(1, 0, true, false)]
    public async Task A_slow_start_is_awaited_unless_it_was_a_wait_for_a_lock(
        int replicas,
        int unavailable,
        bool hasWaited,
        bool stays
    )
    {
        var pod = (await StartAsync(Objects.Deployment(replicas, unavailable: unavailable)))[0];
        await _harness.UntilAsync(() =>
            _harness.Informers.For<Deployment>().Indexer.List().Single().Status?.ReadyReplicas == replicas
        );
        pod.Status!.StartTime = pod.Condition("Ready")!.LastTransitionTime!.Value.AddSeconds(-60);
        pod.Metadata.Annotations = hasWaited ? new() { ["trireme.dev/waited-for-predecessor"] = "true" } : null;
        _harness.Api.Seed(pod);
        Assert.False(await TryEvictAsync(pod));
        await _harness.UntilAsync(() => Surge is not null);
        await _harness.EndTermAsync();
        SetState(Surge!, "starts");
        await StepAsync();

        _harness.Time.Advance(TimeSpan.FromSeconds(45));
        await StepAsync();

        Assert.Equal(stays, Pods.Exists(found => found.Metadata.Uid == pod.Metadata.Uid));
    }

    [Theory]
    [InlineData("reboot", "lacks its image", 1, true)]
    [InlineData("reboot", "crashes", 0, true)]
    [InlineData("reboot", "waits for a lock", 0, false)]
    [InlineData(FailoverAnnotations.AutomaticReboot, "waits for a lock", 0, true)]
    [InlineData(FailoverAnnotations.AutomaticReboot, "waits for a lock", 1, false)]
    public async Task A_reboot_keeps_a_pod_whose_replacement_may_be_broken(
        string purpose,
        string state,
        int unavailable,
        bool stays
    )
    {
        var pod = Assert.Single(await StartAsync(Objects.Deployment(1, unavailable: unavailable)));
        var node = _harness.Api.Peek<Node>(null, "n1")!;
        node.Metadata.Annotations = new() { [FailoverAnnotations.CordonedFor] = purpose };
        _harness.Api.Seed(node);
        Assert.False(await TryEvictAsync(pod));
        await _harness.UntilAsync(() => Surge is not null);
        await _harness.EndTermAsync();
        SetState(Surge!, state);
        await StepAsync();

        _harness.Time.Advance(TimeSpan.FromHours(1));
        await StepAsync();

        Assert.Equal(!stays, await TryEvictAsync(pod));
    }

    [Fact]
    public async Task An_uncordon_undoes_it()
    {
        var pod = Assert.Single(await StartAsync(Objects.Deployment(1)));
        Assert.False(await TryEvictAsync(pod));
        await _harness.UntilAsync(() => Surge is not null);

        _harness.Api.Seed(Objects.Node("n1"));

        await _harness.UntilAsync(() =>
            Pods is [var only] && only.Metadata.Uid == pod.Metadata.Uid && DrainMark.Of(only) is null
        );
        Assert.True(await TryEvictAsync(pod));
    }

    [Fact]
    public async Task Without_a_controller_the_drain_continues_after_half_a_minute()
    {
        var pod = Assert.Single(await StartAsync(Objects.Deployment(1)));
        await _harness.EndTermAsync();

        Assert.False(await TryEvictAsync(pod));
        _harness.Time.Advance(TimeSpan.FromSeconds(25));
        Assert.False(await TryEvictAsync(pod));
        _harness.Time.Advance(TimeSpan.FromSeconds(6));
        Assert.True(await TryEvictAsync(pod));
    }

    [Theory]
    [InlineData("pulled")]
    [InlineData("silent")]
    [InlineData("present")]
    public async Task A_single_writer_is_evicted_once_other_nodes_have_its_image(string image)
    {
        var deployment = Objects.Deployment(1);
        deployment.Spec!.Template!.Spec!.Volumes =
        [
            new()
            {
                Name = "data",
                PersistentVolumeClaim = new() { ClaimName = "data" },
            },
        ];
        var pod = Assert.Single(await StartAsync(deployment));
        pod.Status!.ContainerStatuses = [new() { Name = "web", Image = "web:1" }];
        _harness.Api.Seed(pod);
        if (image == "present")
        {
            var node = Objects.Node("n2");
            node.Status!.Images = [new() { Names = ["web:1"] }];
            _harness.Api.Seed(node);
            Assert.True(await TryEvictAsync(pod));
            return;
        }

        Assert.False(await TryEvictAsync(pod));
        await _harness.UntilAsync(() => Pods.Exists(found => DrainMark.Of(found)?.State == DrainState.Accepted));
        var pull = Pods.Single(found => found.Spec!.NodeName == "n2");
        Assert.Equal(("web:1", null), (pull.Spec!.Containers![0].Image, pull.Spec.Volumes));
        Assert.False(await TryEvictAsync(pod));

        if (image == "pulled")
        {
            await _harness.ChangeAsync<Pod>(pull.Metadata.Name!, found => found.Status!.Phase = "Failed", status: true);
        }

        _harness.Time.Advance(image == "pulled" ? TimeSpan.FromSeconds(1) : ImagePrefetch.Timeout);
        await _harness.UntilAsync(() => Pods is [var only] && DrainMark.Of(only)?.State == DrainState.Replaced);
        Assert.True(await TryEvictAsync(pod));
    }

    [Fact]
    public async Task An_upgraded_cluster_drains_as_before() =>
        Assert.True(await TryEvictAsync(Assert.Single(await StartAsync(Objects.Deployment(1), isOn: false))));

    /// <summary>Runs a Deployment on n1, and cordons that.</summary>
    private async Task<List<Pod>> StartAsync(Deployment deployment, bool isOn = true)
    {
        _harness.Add(context => new DeploymentController(context));
        _harness.Add(context => new ReplicaSetController(context));
        _controller = _harness.Add(context => new SurgeDrainController(context));
        _harness.Add(context => new ImagePrefetchController(context));
        _harness.Add(context => new RebalancingController(context));
        _harness.Api.Seed(
            new Namespace
            {
                Metadata = new()
                {
                    Name = FailoverSwitches.NamespaceName,
                    Annotations = isOn
                        ? FailoverSwitch.All.ToDictionary(setting => setting.Annotation, _ => "true")
                        : null,
                },
            }
        );
        var cordoned = Objects.Node("n1");
        cordoned.Spec!.Unschedulable = true;
        _harness.Api.Seed(cordoned);
        _harness.Api.Seed(Objects.Node("n2"));
        _harness.Kubelet = _harness.ReadyKubelet;
        await _harness.StartAsync();
        await _harness.Api.CreateAsync(deployment, _harness.Token);
        await _harness.UntilAsync(() => Pods.Count(pod => pod.IsReady()) == deployment.Replicas());
        _harness.Kubelet = null;
        return Pods;
    }

    private void SetState(Pod surge, string state)
    {
        ContainerStatus status = state switch
        {
            "crashes" => new() { RestartCount = 1 },
            "lacks its image" => new(),
            _ => new()
            {
                State = new() { Running = new() },
                Started = state != "has not passed its startup probe",
            },
        };
        status.Name = "web";
        surge.Spec!.NodeName = "n2";
        surge.Status = new() { Phase = "Pending", ContainerStatuses = [status] };
        _harness.Api.Seed(surge);
    }

    private async Task StepAsync()
    {
        await TestKit.Eventually.HoldsAsync(
            () =>
                _harness.IsCurrent(_harness.Informers.For<Pod>().Indexer)
                && _harness.IsCurrent(_harness.Informers.For<Node>().Indexer),
            "the caches are current"
        );
        await _controller.ReconcileAsync(NamespacedName.Of(_harness.Api.PeekAll<ReplicaSet>()[0]), _harness.Token);
    }

    private async Task<bool> TryEvictAsync(Pod pod)
    {
        try
        {
            var eviction = new Eviction
            {
                Metadata = new() { Namespace = Objects.Ns, Name = pod.Metadata.Name },
            };
            await _harness.Api.CreateSubresourceAsync<Eviction, Status>(
                Pod.Resource,
                Objects.Ns,
                pod.Metadata.Name!,
                "eviction",
                eviction,
                _harness.Token
            );
            return true;
        }
        catch (ApiException error) when (error.Code == HttpStatusCode.TooManyRequests)
        {
            return false;
        }
    }
}
