using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Component.Checkpoints;
using Trireme.Kubelet.Checkpoints;
using Trireme.Kubelet.Cri.V1;
using Trireme.Kubelet.Tests.Workers;
using Container = Trireme.Api.Models.Core.V1.Container;

namespace Trireme.Kubelet.Tests.Resizing;

/// <summary>Pods that run and wish other resources, on a node with two cores and 1Gi.</summary>
public sealed class PodResizeTests : IAsyncDisposable
{
    private readonly SyncerRig _rig = new();

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task A_container_gets_what_it_wishes_while_it_runs()
    {
        var pod = await RunAsync("500m", "100Mi");

        await _rig.SyncAsync(Resized(pod, "1", "50Mi"));

        Assert.Equal("UpdateContainerResources main 1024 100000 52428800", _rig.Cri.Calls[^1]);
        Assert.Equal(("1", "50Mi", 0), (Limit("cpu"), Limit("memory"), _rig.Main.RestartCount));
        Assert.Equal("1", _rig.Main.AllocatedResources!["cpu"].ToString());
        Assert.Equal(2, _rig.Status.ObservedGeneration);
        Assert.Empty(Conditions());
        Assert.Equal(["ResizeStarted", "ResizeCompleted"], _rig.Events.Where(e => e.StartsWith("Resize", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData("cpu", "600m", "100Mi", true)]
    [InlineData("cpu", "500m", "90Mi", false)]
    [InlineData("memory", "600m", "100Mi", false)]
    [InlineData("memory", "500m", "90Mi", true)]
    public async Task A_container_restarts_for_a_resource_when_its_policy_says_so(string policy, string cpu, string memory, bool restarts)
    {
        var pod = Make("500m", "100Mi");
        pod.Spec!.RestartPolicy = RestartPolicy.OnFailure;
        pod.Spec.Containers![0].ResizePolicy = [new ContainerResizePolicy { ResourceName = policy, RestartPolicy = ResourceResizeRestartPolicy.RestartContainer }];
        await _rig.SyncAsync(pod);

        await _rig.SyncAsync(Resized(pod, cpu, memory));

        Assert.Equal((cpu, memory, restarts ? 1 : 0), (Limit("cpu"), Limit("memory"), _rig.Main.RestartCount));
        Assert.Equal(restarts ? 2 : 1, _rig.Cri.Configs("main").Count);
        Assert.Empty(Conditions());
    }

    [Fact]
    public async Task What_the_kernel_cannot_tell_apart_is_done_at_once()
    {
        var pod = await RunAsync("10m", "100Mi", request: "2m");

        await _rig.SyncAsync(Resized(pod, "5m", "100Mi", request: "1m"));

        Assert.DoesNotContain(_rig.Cri.Calls, c => c.StartsWith("Update", StringComparison.Ordinal));
        Assert.Equal(("5m", "1m"), (Limit("cpu"), _rig.Main.Resources!.Requests!["cpu"].ToString()));
        Assert.Empty(Conditions());
    }

    [Fact]
    public async Task A_limit_never_falls_below_what_is_used()
    {
        var pod = await RunAsync("500m", "100Mi");
        _rig.Cri.Stats =
        [
            new ContainerStats { Attributes = new ContainerAttributes { Id = _rig.Cri.Newest("main")!.Id }, Memory = new MemoryUsage { UsageBytes = new UInt64Value { Value = 60 << 20 } } },
        ];

        var shrunk = Resized(pod, "500m", "50Mi");
        Assert.NotNull((await _rig.SyncAsync(shrunk)).RetryAfter);

        var condition = Assert.Single(Conditions());
        Assert.Equal(("PodResizeInProgress", "Error", "100Mi"), (condition.Type, condition.Reason, Limit("memory")));
        Assert.Equal("attempting to set container \"main\" memory limit (52428800) below current usage (62914560)", condition.Message);

        _rig.Cri.Stats = [];
        await _rig.SyncAsync(shrunk);
        Assert.Equal("50Mi", Limit("memory"));
        Assert.Empty(Conditions());
    }

    [Theory]
    [InlineData("3", "Infeasible", "Node didn't have enough capacity: cpu, requested: 3000, capacity: 2000")]
    [InlineData("1500m", "Deferred", "Node didn't have enough resource: cpu, requested: 1500, used: 1000, capacity: 2000")]
    public async Task What_the_node_does_not_have_is_not_given(string cpu, string reason, string message)
    {
        await AddAsync("other", "1");
        var pod = await RunAsync("500m", "100Mi");

        await _rig.SyncAsync(Resized(pod, cpu, "100Mi"));

        var condition = Assert.Single(Conditions());
        Assert.Equal(("PodResizePending", reason, message, 2), (condition.Type, condition.Reason, condition.Message, condition.ObservedGeneration));
        Assert.Equal("500m", Limit("cpu"));
        Assert.Equal("Resize" + reason, _rig.Events[^1]);
    }

    [Fact]
    public async Task Room_that_comes_goes_to_the_most_important_pod_first()
    {
        var going = await AddAsync("going", "1");
        var low = await AddAsync("low", "100m");
        var high = await AddAsync("high", "100m");
        high.Spec!.Priority = 10;
        await _rig.SyncAsync(Resized(low, "1500m", "1Mi"));
        await _rig.SyncAsync(Resized(high, "1500m", "1Mi"));
        var woken = new List<string>();
        _rig.Resizes.Changed = woken.Add;

        await _rig.TerminateAsync(going);
        _pods.Remove(going);
        await _rig.Syncer.SyncTerminatedPodAsync(going, removed: true, TestContext.Current.CancellationToken);

        Assert.Equal("high", woken[0]);
        Assert.Equal("1500m", _rig.Allocations.Of(high).Spec!.Containers![0].Resources!.Requests!["cpu"].ToString());
        Assert.Equal("PodResizePending", Assert.Single(_rig.Resizes.ConditionsOf("low")).Type);
    }

    [Fact]
    public async Task A_restarted_kubelet_goes_on_with_what_was_given()
    {
        await AddAsync("other", "1");
        var pod = await RunAsync("500m", "100Mi");
        var wish = Resized(pod, "1500m", "100Mi");
        await _rig.SyncAsync(wish);

        var allocations = new Allocations(new CheckpointStore(_rig.Paths.Checkpoints), NullLogger<Allocations>.Instance);

        Assert.Equal("500m", allocations.Of(wish).Spec!.Containers![0].Resources!.Limits!["cpu"].ToString());
        Assert.Same(pod, allocations.Of(pod));
        allocations.Forget(pod.Uid());
        Assert.Same(wish, allocations.Of(wish));
        Assert.Empty(Directory.EnumerateFiles(Path.Combine(_rig.Paths.Checkpoints, "allocations"), pod.Uid() + "*"));
    }

    private readonly List<Pod> _pods = [];

    private static Pod Make(string cpu, string memory, string? request = null)
    {
        var pod = Pods.Make("main");
        pod.Metadata.Generation = 1;
        Set(pod.Spec!.Containers![0], cpu, memory, request);
        return pod;
    }

    private static Pod Resized(Pod pod, string cpu, string memory, string? request = null)
    {
        var resized = pod.Clone();
        resized.Metadata.Generation++;
        Set(resized.Spec!.Containers![0], cpu, memory, request);
        return resized;
    }

    private static void Set(Container container, string cpu, string memory, string? request) => container.Resources = new ResourceRequirements
    {
        Requests = new() { [ResourceName.Cpu] = request ?? cpu, [ResourceName.Memory] = memory },
        Limits = new() { [ResourceName.Cpu] = cpu, [ResourceName.Memory] = memory },
    };

    private async Task<Pod> RunAsync(string cpu, string memory, string? request = null)
    {
        var pod = Make(cpu, memory, request);
        await _rig.SyncAsync(pod);
        return pod;
    }

    private async Task<Pod> AddAsync(string name, string cpu)
    {
        var pod = Make(cpu, "1Mi");
        (pod.Metadata.Name, pod.Metadata.Uid) = (name, name);
        _pods.Add(pod);
        _rig.Admission.Pods = () => _pods;
        await _rig.SyncAsync(pod);
        return pod;
    }

    private string Limit(string resource) => _rig.Main.Resources!.Limits![resource].ToString();

    private List<PodCondition> Conditions() => [.. _rig.Status.Conditions!.Where(c => c.Type!.StartsWith("PodResize", StringComparison.Ordinal))];
}
