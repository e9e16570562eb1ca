using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Coordination.V1;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Client;
using Trireme.Cluster.Fencing;
using Trireme.TestKit.Client;

namespace Trireme.Cluster.Tests.Fencing;

/// <summary>A gated pod on an unreachable node, over a real API server.</summary>
public sealed class GatedPodsTests : IAsyncDisposable
{
    private readonly TestApi _api = new();
    private readonly Node _node = new()
    {
        Metadata = new() { Name = "n" },
        Spec = new() { Taints = [new() { Key = WellKnownTaints.Unreachable, Effect = TaintEffect.NoSchedule }] },
        Status = new() { DeclaredFeatures = [FencingGate.NodeFeature] },
    };
    private readonly Pod _pod = ModelJson.Read<Pod>(
        """
        {"metadata":{"namespace":"default","name":"db-0",
          "labels":{"trireme.dev/fencing-gate":"closed"},"annotations":{"trireme.dev/failover":"fence"},
          "ownerReferences":[{"apiVersion":"apps/v1","kind":"StatefulSet","name":"db","uid":"1","controller":true}]},
         "spec":{"nodeName":"n","containers":[{"name":"main","image":"db"}]}}
        """u8
    );
    private bool _isPaused;

    public ValueTask DisposeAsync() => _api.DisposeAsync();

    [Fact]
    public Task A_pod_that_the_node_never_listed_is_deleted() => ExpectAsync("deleted", () => { });

    [Fact]
    public Task A_pod_waits_for_a_reachable_node() => ExpectAsync("gated", () => _node.Spec = new());

    [Fact]
    public Task A_pause_prevents_the_deletion() => ExpectAsync("gated", () => _isPaused = true);

    [Fact]
    public Task A_pod_without_a_controller_stays() => ExpectAsync("gated", () => _pod.Metadata.OwnerReferences = null);

    [Fact]
    public Task A_pod_stays_if_its_replacement_could_be_bound_to_the_same_node() =>
        ExpectAsync("gated", () => _pod.Spec!.Tolerations = [new() { Operator = TolerationOperator.Exists }]);

    [Fact]
    public Task Opting_out_opens_the_gate() => ExpectAsync("open", () => _pod.Metadata.Annotations = null);

    [Fact]
    public Task The_label_proves_nothing_on_an_older_kubelet() => ExpectAsync("open", () => _node.Status = new());

    [Fact]
    public Task The_label_proves_nothing_on_a_running_pod() =>
        ExpectAsync("open", () => _pod.Status = new() { Phase = PodPhase.Running });

    [Fact]
    public async Task Listing_opens_the_gate_and_a_server_with_a_stale_cache_deletes_nothing()
    {
        _api.Seed(_node);
        var pod = _api.Seed(_pod);

        await ReconcileAsync(pod, new FencingRecord([pod.Metadata.Uid!], [], []).ApplyTo(FencingRecord.NewLease("n")));
        var error = await Assert.ThrowsAsync<ApiException>(() => ReconcileAsync(pod, null));

        Assert.True(error.IsConflict);
        Assert.Equal("open", State());
    }

    private async Task ExpectAsync(string state, Action arrange)
    {
        arrange();
        _api.Seed(_node);
        await ReconcileAsync(_api.Seed(_pod), null);
        Assert.Equal(state, State());
    }

    private Task ReconcileAsync(Pod pod, Lease? lease)
    {
        var server = new GatedPods(_api, TimeProvider.System) { IsPaused = () => _isPaused };
        return server.ReconcileAsync("n", [pod], lease, TestContext.Current.CancellationToken);
    }

    private string State() =>
        _api.Peek<Pod>("default", "db-0") switch
        {
            null => "deleted",
            var pod when FencingGate.Holds(pod) => "gated",
            _ => "open",
        };
}
