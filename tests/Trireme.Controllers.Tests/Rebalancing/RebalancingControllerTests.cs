using System.Net;
using Trireme.Api;
using Trireme.Api.Models.Apps.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Policy.V1;
using Trireme.Client;

namespace Trireme.Controllers.Tests.Rebalancing;

public sealed class RebalancingControllerTests : IAsyncDisposable
{
    private readonly RebalancingBench _bench = new();

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_original_leaves_only_after_its_replacement_is_available(bool changesLeader)
    {
        _bench.AddDeployment(change: deployment => deployment.Spec!.MinReadySeconds = 40);
        await _bench.SettleAsync();
        Assert.Equal("n2", Assert.Single(SurgePod.Targets(_bench.Surge!)!));
        if (changesLeader)
        {
            _bench.ChangeLeader();
        }

        _bench.RunSurge();
        await _bench.StepAsync(10);
        Assert.Equal("n1 n1 n2", _bench.Placement);
        var replicaSet = Assert.Single(_bench.Api.PeekAll<ReplicaSet>());
        Assert.True(replicaSet is { Spec.Replicas: 2, Status.Replicas: 2 });

        await _bench.StepAsync(31);
        await _bench.StepAsync();
        await _bench.StepAsync(100);
        Assert.Equal("n1 n2", _bench.Placement);
        Assert.Null(_bench.Surge);
        Assert.Equal(["Rebalancing", "Rebalanced"], _bench.Harness.Events.All.Select(e => e.Reason));
    }

    [Fact]
    public async Task Deployments_take_turns_and_the_slow_one_goes_last()
    {
        _bench.AddDeployment("a", deployment => deployment.Spec!.MinReadySeconds = 40);
        _bench.AddDeployment("b");
        await _bench.SettleAsync();
        foreach (var (prefix, seconds) in new[] { ("b-", 4), ("a-", 41) })
        {
            await _bench.StepAsync();
            Assert.Equal(5, _bench.Pods.Count);
            Assert.Equal(prefix, _bench.Surge!.Metadata.GenerateName);
            _bench.RunSurge();
            await _bench.StepAsync(seconds);
            await _bench.StepAsync();
        }

        Assert.Equal("n1 n1 n2 n2", _bench.Placement);
    }

    [Theory]
    [InlineData("does not fit")]
    [InlineData("was not scheduled")]
    [InlineData("did not become available")]
    [InlineData("does not improve the spread")]
    [InlineData("n2 is unavailable")]
    [InlineData("the Deployment changed")]
    [InlineData("may no longer be moved")]
    [InlineData("disabled or paused")]
    public async Task A_move_that_cannot_succeed_is_undone(string reason)
    {
        _bench.AddDeployment();
        await _bench.SettleAsync();
        if (reason is not ("does not fit" or "was not scheduled"))
        {
            _bench.RunSurge(
                reason == "does not improve the spread" ? "n1" : "n2",
                reason != "did not become available"
            );
        }

        switch (reason)
        {
            case "does not fit":
                var refusal = new PodCondition
                {
                    Type = "PodScheduled",
                    Status = "False",
                    Reason = "Unschedulable",
                };
                _bench.Change<Pod>(_bench.Surge!.Metadata.Name!, pod => pod.Status!.Conditions = [refusal]);
                break;
            case "n2 is unavailable":
                _bench.Api.Seed(Objects.Node("n2", "Unknown"));
                break;
            case "the Deployment changed":
                _bench.Change<Deployment>("web", deployment => deployment.Status!.UpdatedReplicas = 1);
                break;
            case "may no longer be moved":
                _bench.Annotate(Objects.Ns, FailoverAnnotations.Rebalance, "false");
                break;
            case "disabled or paused":
                _bench.IsPaused = true;
                break;
        }

        await _bench.StepAsync(65);
        await _bench.StepAsync(10);

        Assert.Equal(["web-0", "web-1"], _bench.Pods.Select(pod => pod.Metadata.Name).Order(StringComparer.Ordinal));
        Assert.Contains(reason, _bench.Harness.Events.All[^1].Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0, "n1 n1")]
    [InlineData(1, "n1 n2")]
    public async Task The_budget_decides_the_eviction(int allowed, string placement)
    {
        _bench.AddDeployment();
        _bench.Api.Seed(
            new PodDisruptionBudget
            {
                Metadata = new() { Namespace = Objects.Ns, Name = "web" },
                Spec = new()
                {
                    MinAvailable = 2,
                    Selector = new() { MatchLabels = Objects.Web },
                },
                Status = new()
                {
                    ObservedGeneration = 1,
                    CurrentHealthy = 2,
                    DesiredHealthy = 2,
                },
            }
        );
        await _bench.SettleAsync();
        _bench.RunSurge();
        await _bench.StepAsync(4);
        Assert.Equal("n1 n1 n2", _bench.Placement);

        _bench.Change<PodDisruptionBudget>("web", budget => budget.Status!.DisruptionsAllowed = allowed);
        await _bench.StepAsync(25);

        Assert.Equal(placement, _bench.Placement);
    }

    [Fact]
    public async Task A_refused_pod_is_tried_again_later()
    {
        _bench.AddDeployment();
        _bench.Api.Intercept = call =>
            call.Verb == "create" ? ApiException.From(HttpStatusCode.Forbidden, "exceeded quota"u8) : null;
        await _bench.SettleAsync();
        _bench.Api.Intercept = null;
        await _bench.StepAsync(10);
        Assert.Equal("RebalanceAbandoned", Assert.Single(_bench.Harness.Events.All).Reason);

        await _bench.StepAsync(60);
        Assert.NotNull(_bench.Surge);
    }

    [Fact]
    public async Task A_scale_down_during_a_move_keeps_a_ready_replica()
    {
        _bench.AddDeployment();
        await _bench.SettleAsync();
        _bench.RunSurge(ready: false);
        _bench.Change<ReplicaSet>("web", replicaSet => replicaSet.Spec!.Replicas = 1);
        await _bench.StepAsync();

        Assert.Equal("n1", _bench.Placement);
    }

    [Fact]
    public async Task A_lost_original_gets_a_replacement_that_may_use_any_node()
    {
        _bench.AddDeployment();
        await _bench.SettleAsync();
        var original = _bench.Pods.Single(pod => pod.Metadata.Uid == SurgePod.ReplacedUid(_bench.Surge!));
        _bench.Api.Remove<Pod>(Objects.Ns, original.Metadata.Name!);
        await _bench.StepAsync();
        await _bench.StepAsync();

        Assert.Equal("- n1", _bench.Placement);
        Assert.Null(_bench.Surge);
    }

    [Theory]
    [InlineData(FailoverSwitches.NamespaceName, "trireme.dev/cluster-rebalancing", "false")]
    [InlineData(Objects.Ns, FailoverAnnotations.Rebalance, "false")]
    [InlineData(Objects.Ns, FailoverAnnotations.Failover, FailoverAnnotations.Fence)]
    public async Task A_namespace_annotation_prevents_moves(string podNamespace, string key, string value)
    {
        _bench.AddDeployment();
        _bench.Annotate(podNamespace, key, value);
        await _bench.SettleAsync();

        Assert.Equal("n1 n1", _bench.Placement);
    }

    [Theory]
    [InlineData("fence", "n1")]
    [InlineData("none", "- n1")]
    public async Task A_ReplicaSet_replaces_a_fenced_pod_only_once_it_is_gone(string mode, string whileStopping)
    {
        _bench.AddDeployment();
        _bench.Annotate(Objects.Ns, FailoverAnnotations.Failover, mode);
        await _bench.Harness.StartAsync();
        await _bench.Api.DeleteAsync<Pod>(Objects.Ns, "web-0", new DeleteRequest(30), _bench.Harness.Token);
        await _bench.StepAsync();
        Assert.Equal(whileStopping, _bench.Placement);

        _bench.Api.Remove<Pod>(Objects.Ns, "web-0");
        await _bench.StepAsync();
        Assert.Equal("- n1", _bench.Placement);
    }
}
