using Trireme.Api;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Controllers.NodeLifecycle;
using Trireme.Controllers.Runtime;
using Trireme.TestKit;

namespace Trireme.Controllers.Tests.NodeLifecycle;

/// <summary>The controllers gather their evidence on standby, and then act while the clock stands still.</summary>
public sealed class FastFailoverTests : IAsyncDisposable
{
    private readonly ControllerHarness _harness;
    private readonly NodeDisruption _disruption = new();
    private readonly NodeLifecycleController _lifecycle;
    private readonly TaintEvictionController _eviction;
    private bool _isPaused;

    public FastFailoverTests()
    {
        _harness = new ControllerHarness(new ControllerManagerOptions { IsAutomationPaused = () => _isPaused });
        _lifecycle = _harness.Add(context => new NodeLifecycleController(context, _disruption));
        _eviction = _harness.Add(context => new TaintEvictionController(context, _disruption));
        Switch("true");
    }

    private Node FirstNode => _harness.Api.Peek<Node>(null, "n0")!;

    private List<string> Evicted =>
        [.. _harness.Api.PeekAll<Pod>().Where(pod => !pod.IsActive()).Select(pod => pod.Metadata.Name!)];

    public ValueTask DisposeAsync() => _harness.DisposeAsync();

    [Fact]
    public async Task A_new_leader_evicts_a_whole_zone_without_a_rate_limit()
    {
        for (var node = 0; node < 17; node++)
        {
            Deploy($"web-{node}", pod: pod => pod.Spec!.NodeName = $"n{node}");
        }

        await FailAsync(nodes: 50, failed: 17);
        _harness.StartTerm();

        await _harness.UntilAsync(() => Evicted.Count == 17, by: _harness.Time.GetUtcNow());
        Assert.Equal(17, _harness.Events.All.Count(recorded => recorded.Reason == "NodeFailed"));
        Assert.Equal(["NoSchedule", "NoExecute"], FirstNode.Spec!.Taints!.Select(taint => taint.Effect));
    }

    [Fact]
    public async Task The_important_pod_of_a_full_node_is_evicted_before_the_others()
    {
        for (var index = 0; index < 20; index++)
        {
            Deploy($"web-{index}", pod: pod => pod.Spec!.Priority = index == 10 ? 1000 : 0);
        }

        await FailAsync();
        await ReconcileNodeAsync();
        await ReconcilePodsAsync();
        Assert.Equal(["web-10"], Evicted);

        _harness.Time.Advance(TimeSpan.FromSeconds(3));
        await ReconcilePodsAsync();
        Assert.Equal(20, Evicted.Count);
    }

    [Fact]
    public async Task Only_stateless_pods_with_the_default_toleration_and_another_node_are_evicted()
    {
        Deploy("stateless");
        Deploy("recreate", spec => spec.Strategy = new() { Type = "Recreate" });
        Deploy("no-surge", spec => spec.Strategy!.RollingUpdate = new() { MaxSurge = 0, MaxUnavailable = 1 });
        Deploy("protected", pod: pod =>
            pod.Metadata.Annotations = new() { [EvictionAnnotations.SafeToEvict] = "false" }
        );
        Deploy("files", pod: pod =>
        {
            pod.Spec!.Volumes = [new() { Name = "data", EmptyDir = new() }];
            pod.Spec.Containers![0].VolumeMounts = [new() { Name = "data", MountPath = "/data" }];
        });
        Deploy("tolerant", spec => spec.Template!.Spec!.Tolerations = [DefaultToleration()]);
        Deploy("pinned", spec => spec.Template!.Spec!.NodeName = "n0");
        Deploy("selective", pod: pod => pod.Spec!.NodeSelector = new() { ["gpu"] = "yes" });
        Deploy("bare", pod: pod => pod.Metadata.OwnerReferences = null);
        Deploy("fenced", pod: pod => pod.Metadata.Annotations = new() { [FailoverAnnotations.Failover] = "fence" });
        Deploy("injected", pod: pod => pod.Spec!.Volumes = [
                new()
                {
                    Name = "v",
                    Nfs = new() { Server = "nas", Path = "/" },
                },
            ]);

        await FailAsync();
        await ReconcileNodeAsync();
        await ReconcilePodsAsync();

        Assert.Equal(["stateless"], Evicted);
        var explanation = Assert.Single(_harness.Events.All, recorded => recorded.Reason == "FastFailover");
        Assert.EndsWith("from n1, n2, and no heartbeat for 12 s", explanation.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("false", false)]
    [InlineData("true", true)]
    public async Task Nothing_happens_while_switched_off_or_paused(string setting, bool isPaused)
    {
        Deploy("web");
        Switch(setting);
        _isPaused = isPaused;

        await FailAsync();
        await ReconcileNodeAsync();
        await ReconcilePodsAsync();
        Assert.True(FirstNode.IsReady());
        Assert.Empty(Evicted);

        Switch("true");
        _isPaused = false;
        await ReconcileNodeAsync();
        await ReconcilePodsAsync();
        Assert.Equal(["web"], Evicted);
    }

    [Fact]
    public async Task A_node_that_posts_its_status_before_it_renews_its_lease_is_back()
    {
        Deploy("web");
        await FailAsync();
        await ReconcileNodeAsync();
        var node = FirstNode;
        Assert.Equal("Unknown", node.Readiness());

        node.Status!.Conditions =
        [
            new()
            {
                Type = "Ready",
                Status = "True",
                LastHeartbeatTime = _harness.Time.GetUtcNow(),
            },
        ];
        _harness.Api.Seed(node);
        await ReconcileNodeAsync();
        await ReconcilePodsAsync();

        Assert.True(FirstNode.IsReady());
        Assert.Empty(FirstNode.Spec!.Taints ?? []);
        Assert.Empty(Evicted);
    }

    [Fact]
    public async Task A_renewal_that_the_watch_has_not_delivered_saves_the_node()
    {
        await FailAsync();
        _harness.Api.Intercept = _ =>
        {
            Renew(0);
            return null;
        };

        await ReconcileNodeAsync();

        Assert.True(FirstNode.IsReady());
        Assert.Empty(_harness.Events.All);
    }

    private static Toleration DefaultToleration() =>
        new()
        {
            Key = WellKnownTaints.Unreachable,
            Operator = "Exists",
            Effect = "NoExecute",
            TolerationSeconds = 300,
        };

    private void Switch(string value)
    {
        var holder = _harness.Api.Peek<Namespace>(null, FailoverSwitches.NamespaceName)!;
        holder.Metadata.Annotations = new() { [FailoverSwitch.FastFailover.Annotation] = value };
        _harness.Api.Seed(holder);
    }

    private void Deploy(string name, Action<DeploymentSpec>? spec = null, Action<Pod>? pod = null)
    {
        var deployment = Objects.Deployment(1, name);
        spec?.Invoke(deployment.Spec!);
        var replicaSet = Objects.ReplicaSet(1, name);
        replicaSet.Spec!.Template = deployment.Spec!.Template;
        replicaSet.Metadata.OwnerReferences = [OwnerReferences.ToController(_harness.Api.Seed(deployment))];
        var replica = Objects.Pod(name, "10.0.0.9", node: "n0");
        replica.Spec!.Tolerations = [DefaultToleration()];
        replica.Metadata.OwnerReferences = [OwnerReferences.ToController(_harness.Api.Seed(replicaSet))];
        pod?.Invoke(replica);
        _harness.Api.Seed(replica);
    }

    private Lease Renew(int node) =>
        _harness.Api.Seed(
            new Lease
            {
                Metadata = new() { Namespace = "kube-node-lease", Name = $"n{node}" },
                Spec = new() { RenewTime = _harness.Time.GetUtcNow() },
            }
        );

    private async Task FailAsync(int nodes = 3, int failed = 1)
    {
        var report = string.Join(',', Enumerable.Range(0, failed).Select(index => $"n{index}"));
        for (var index = 0; index < nodes; index++)
        {
            var node = Objects.Node($"n{index}");
            node.Metadata.Annotations = new() { [FailoverAnnotations.UnreachablePeers] = report };
            _harness.Api.Seed(node);
            Renew(index);
        }

        await _harness.StartAsync();
        await _harness.EndTermAsync();
        foreach (var silent in new[] { 0, failed, failed, failed })
        {
            _harness.Time.Advance(TimeSpan.FromSeconds(4));
            var leases = Enumerable.Range(silent, nodes - silent).Select(Renew).ToList();
            await Eventually.HoldsAsync(() => leases.TrueForAll(_disruption.Failures!.HasSeen), "renewals are seen");
        }
    }

    // One pass for the conditions, and one for the taints.
    private async Task ReconcileNodeAsync()
    {
        for (var pass = 0; pass < 2; pass++)
        {
            await CachesAsync();
            await _lifecycle.ReconcileAsync(NamespacedName.Of(FirstNode), _harness.Token);
        }
    }

    private async Task ReconcilePodsAsync()
    {
        await CachesAsync();
        foreach (var pod in _harness.Api.PeekAll<Pod>())
        {
            await _eviction.ReconcileAsync(NamespacedName.Of(pod), _harness.Token);
        }
    }

    private Task CachesAsync() =>
        Eventually.HoldsAsync(
            () =>
                _harness.IsCurrent(_harness.Informers.For<Node>().Indexer)
                && _harness.IsCurrent(_harness.Informers.For<Pod>().Indexer)
                && _harness.IsCurrent(_harness.Informers.For<Namespace>().Indexer),
            "the caches are current"
        );
}
