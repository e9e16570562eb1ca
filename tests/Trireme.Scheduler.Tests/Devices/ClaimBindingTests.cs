using Trireme.Api.Devices;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.TestKit;
using static Trireme.TestKit.Client.DeviceObjects;

namespace Trireme.Scheduler.Tests.Devices;

/// <summary>How allocations reach the API, also when things fail.</summary>
public sealed class ClaimBindingTests : IAsyncDisposable
{
    private const string Claims = "resourceclaims.resource.k8s.io";

    private readonly DeviceCluster _cluster = new();

    public ClaimBindingTests() =>
        _cluster.Api.Seed(Slice("s", "nodeName: b, devices: [{name: d0}, {name: d1}, {name: d2}]"));

    [Fact]
    public async Task Pods_share_a_claim()
    {
        _cluster.Add("p");
        _cluster.AddUser("q", "p");
        Assert.Equal("b d0", await _cluster.BoundAsync("p"));
        Assert.Equal("b d0", await _cluster.BoundAsync("q"));
    }

    [Fact]
    public async Task A_pod_is_not_reported_unschedulable_before_its_claim_is_generated()
    {
        _cluster.Add(
            Objects.Pod("p").With(spec => spec.ResourceClaims = [new() { Name = "c", ResourceClaimTemplateName = "t" }])
        );
        _cluster.AddUser("q", "missing");
        await _cluster.PendingAsync("q", "not found");
        var pod = _cluster.Pod("p");
        Assert.Null(pod.Condition("PodScheduled"));

        // An entry without a claim's name says that none is needed.
        pod.Status = new() { Phase = "Pending", ResourceClaimStatuses = [new() { Name = "c" }] };
        await _cluster.Api.UpdateStatusAsync(pod, TestContext.Current.CancellationToken);

        await _cluster.BoundAsync("p");
    }

    [Fact]
    public async Task Lost_responses_allocate_no_device_twice()
    {
        _cluster.Api.LoseAnswer = call =>
            call is { Resource: Claims, IsWrite: true } ? new ApiUnavailableException("lost") : null;
        List<string> names = ["p", "q", "r"];
        names.ForEach(name => _cluster.Add(name));
        var placements = await Task.WhenAll(names.Select(_cluster.BoundAsync));
        Assert.Equal(["b d0", "b d1", "b d2"], placements.Order(StringComparer.Ordinal));
        Assert.Contains(_cluster.Api.Writes, call => call.Resource == Claims);
    }

    [Fact]
    public async Task A_new_leader_waits_for_allocations_that_its_cache_has_missed()
    {
        var lists = 0;
        _cluster.Api.Intercept = call =>
        {
            // The first list has filled the cache, and its watch is down.
            if (call is { Resource: Claims, Verb: "list" } && ++lists == 2)
            {
                _cluster.Api.Seed(Allocated("earlier"));
            }

            return call is { Resource: Claims, Verb: "watch" } ? new ApiUnavailableException("down") : null;
        };
        _cluster.Add("p");
        await Eventually.HoldsAsync(
            () => _cluster.Api.Requests.Any(call => call.Key.Name == "earlier"),
            "the gap is noticed"
        );
        await _cluster.PendingAsync("p", "waiting for resourceclaims to sync");
        _cluster.Add(Objects.Pod("plain"));
        await _cluster.BoundAsync("plain");
        _cluster.Api.Intercept = null;
        Assert.Equal("b d1", await _cluster.BoundAsync("p"));
    }

    [Fact]
    public async Task An_unused_allocation_on_a_lost_node_is_replaced()
    {
        var claim = Allocated("c");
        claim.AllocatedDevices()[0].Device = "lost";
        claim.Status!.Allocation!.NodeSelector = new()
        {
            NodeSelectorTerms = [new() { MatchExpressions = [new() { Key = "lost", Operator = "Exists" }] }],
        };
        _cluster.Api.Seed(claim);
        _cluster.AddUser("p", "c");
        Assert.Equal("b d0", await _cluster.BoundAsync("p"));
    }

    [Theory]
    [InlineData("Attached", "b remote")]
    [InlineData("Broken", "b spare")]
    public async Task Binding_waits_for_the_driver(string condition, string expected)
    {
        const string Remote = "{name: remote, bindingConditions: [Attached], bindingFailureConditions: [Broken]}";
        _cluster.Api.Seed(Slice("s", $"nodeName: b, devices: [{Remote}]"));
        _cluster.Add("p");
        await Eventually.HoldsAsync(
            () => _cluster.Api.PeekAll<Event>("default").Any(e => e.Reason == "BindingConditionsPending"),
            "the pod waits"
        );
        Assert.DoesNotContain(_cluster.Api.Writes, call => call.Subresource == "binding");
        _cluster.Api.Seed(Slice("s", $"nodeName: b, devices: [{{name: probe}}, {{name: spare}}, {Remote}]"));
        _cluster.Add("q");
        Assert.Equal("b probe", await _cluster.BoundAsync("q"));

        var claim = _cluster.Claim("p");
        claim.Status!.Devices =
        [
            new()
            {
                Driver = "gpu.test",
                Pool = "p",
                Device = "remote",
                Conditions = [new() { Type = condition, Status = "True" }],
            },
        ];
        _cluster.Api.Seed(claim);
        Assert.Equal(expected, await _cluster.BoundAsync("p"));
    }

    [Fact]
    public async Task Extended_resources_become_a_claim_that_init_containers_share()
    {
        _cluster.Add(
            Objects
                .Pod("p")
                .With(spec => (spec.InitContainers, spec.Containers) = ([Using("init", "3")], [Using("main", "2")]))
        );
        await _cluster.PendingAsync("p", "Insufficient gpu.test/card");
        _cluster.Api.Seed(Class("extendedResourceName: gpu.test/card"));
        Assert.Equal("b d0 d1 d2", await _cluster.BoundAsync("p"));
        Assert.Equal(
            ["main container-1-request-0", "init container-1-request-0", "init container-0-request-0"],
            _cluster
                .Pod("p")
                .Status!.ExtendedResourceClaimStatus!.RequestMappings!.Select(mapping =>
                    $"{mapping.ContainerName} {mapping.RequestName}"
                )
        );

        _cluster.Api.Seed(Objects.Node("plugin").With(node => node.Status!.Allocatable!["gpu.test/card"] = "1"));
        _cluster.Add(Objects.Pod("q").With(spec => spec.Containers = [Using("main", "1")]));
        Assert.Equal("plugin", await _cluster.BoundAsync("q"));
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    private static Container Using(string name, string count) =>
        new()
        {
            Name = name,
            Image = "app",
            Resources = new() { Limits = new() { ["gpu.test/card"] = count } },
        };
}
