using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Chaos.Faults;
using Trireme.Cluster.Reporting;
using Trireme.TestKit;
using Trireme.TestKit.Client;

namespace Trireme.Chaos.Tests.Faults;

public sealed class ClusterFaultsTests : IAsyncDisposable
{
    private readonly TestApi _api = new(null, "run");
    private readonly Strike _strike = new(["a"], new ClusterStatus { Nodes = [new("a", "", true, true, "192.0.2.1", "", false)] }, new Random(1));

    public ClusterFaultsTests()
    {
        _api.Seed(new Node { Metadata = new() { Name = "a" } });
        Seed("run", "here", "a");
        Seed("run", "elsewhere", "b");
        Seed("default", "somebodys", "a");
        Seed("kube-system", "dns", "a", "kube-dns");
        Seed("kube-system", "second-dns", "b", "kube-dns");
        Seed("kube-system", "other", "a");
    }

    [Theory]
    [InlineData("pod-deleted", "here")]
    [InlineData("node-drained", "here")]
    [InlineData("system-pod-deleted", "dns")]
    public async Task Only_the_pod_that_is_meant_goes(string fault, string pod)
    {
        await InjectAsync(fault);

        Assert.Equal([pod], _api.PeekAll<Pod>().Where(p => !p.IsActive()).Select(p => p.Metadata.Name));
    }

    [Theory]
    [InlineData("pod-deleted", "run", "here")]
    [InlineData("node-drained", "run", "here")]
    [InlineData("system-pod-deleted", "kube-system", "second-dns")]
    public async Task A_machine_without_a_pod_that_may_go_is_missed(string fault, string @namespace, string absent)
    {
        _api.Remove<Pod>(@namespace, absent);

        await Assert.ThrowsAsync<FaultMissedException>(() => InjectAsync(fault));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_node_is_left_as_it_was(bool cordoned)
    {
        _api.Seed(new Node { Metadata = new() { Name = "a" }, Spec = new() { Unschedulable = cordoned } });

        Assert.Equal(cordoned, await Record.ExceptionAsync(() => InjectAsync("node-cordoned")) is FaultMissedException);
        Assert.True(_api.Peek<Node>(null, "a")!.Spec!.Unschedulable);
        await _strike.UndoAsync();

        var node = _api.Peek<Node>(null, "a")!;
        Assert.Equal(cordoned, node.Spec?.Unschedulable == true);
        Assert.Empty(node.Metadata.Annotations ?? []);
    }

    [Fact]
    public async Task A_cut_that_is_given_up_before_it_began_leaves_no_pod_to_begin_it()
    {
        using var stop = Eventually.Deadline();
        var injecting = InjectAsync("node-cut", stop.Token);
        await Eventually.HoldsAsync(() => Cutters().Any(), "the pod is made");
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => injecting);

        await _strike.UndoAsync();

        Assert.Empty(Cutters());

        IEnumerable<Pod> Cutters() => _api.PeekAll<Pod>("run").Where(p => p.Spec!.HostNetwork == true && p.IsActive());
    }

    [Fact]
    public void Without_image_and_ssh_the_table_says_what_lacks() => Assert.Equal(
        ["system-pod-deleted", "node-cordoned"], ClusterFaults.Of(_api, "run", null, TimeProvider.System).Where(f => f.Lacks is null).Select(f => f.Name));

    public ValueTask DisposeAsync() => _api.DisposeAsync();

    private Task InjectAsync(string name, CancellationToken? stop = null) =>
        ClusterFaults.Of(_api, "run", "image", TimeProvider.System).Single(f => f.Name == name).InjectAsync(_strike, stop ?? TestContext.Current.CancellationToken);

    private void Seed(string @namespace, string name, string node, string app = "any") => _api.Seed(new Pod
    {
        Metadata = new()
        {
            Namespace = @namespace, Name = name, Labels = new() { ["k8s-app"] = app }, OwnerReferences = [new() { ApiVersion = "apps/v1", Kind = "ReplicaSet", Name = "set", Uid = "1" }],
        },
        Spec = new() { NodeName = node, Containers = [new() { Name = "c", Image = "i" }] },
        Status = new() { Phase = "Running", Conditions = [new() { Type = "Ready", Status = "True" }] },
    });
}
