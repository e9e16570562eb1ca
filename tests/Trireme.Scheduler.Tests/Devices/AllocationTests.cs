using Trireme.Api.Devices;
using Trireme.Api.Models.Resource.V1;
using static Trireme.TestKit.Client.DeviceObjects;

namespace Trireme.Scheduler.Tests.Devices;

/// <summary>Which devices a claim gets.</summary>
public sealed class AllocationTests : IAsyncDisposable
{
    private const string Mixed = """
        nodeName: b, devices: [
          {name: d0, attributes: {numa: {int: 0}, v: {version: 1.9.0}}, capacity: {memory: {value: 8Gi}}},
          {name: d1, attributes: {numa: {int: 1}, v: {version: 1.10.0}}, capacity: {memory: {value: 8Gi}}},
          {name: d2, attributes: {gpu.test/numa: {int: 1}}, capacity: {memory: {value: 80Gi}}}]
        """;

    private readonly DeviceCluster _cluster = new();

    [Theory]
    [InlineData("count: 2", "", "b d0 d1")]
    [InlineData("allocationMode: All", "", "b d0 d1 d2")]
    [InlineData("count: 2", "{matchAttribute: gpu.test/numa}", "b d1 d2")]
    [InlineData("capacity: {requests: {memory: 9Gi}}", "", "b d2")]
    public async Task A_request_gets_the_first_devices_that_satisfy_it(
        string request,
        string constraint,
        string expected
    )
    {
        _cluster.Api.Seed(Slice("s", Mixed));
        _cluster.Add("p", Request(request, constraint));
        Assert.Equal(expected, await _cluster.BoundAsync("p"));
    }

    [Theory]
    [InlineData("device.capacity['gpu.test'].memory.compareTo(quantity('10Gi')) > 0", "b d2")]
    [InlineData("device.attributes[device.driver].v.isGreaterThan(semver('1.9.5'))", "b d1")]
    [InlineData("cel.bind(a, device.attributes, !has(a['other.test'].numa) && a['gpu.test'].numa == 1)", "b d1")]
    public async Task Selectors_see_typed_attributes_and_capacities(string expression, string expected)
    {
        _cluster.Api.Seed(Slice("s", Mixed));
        _cluster.Add("p", Request($$$"""selectors: [{cel: {expression: "{{{expression}}}"}}]"""));
        Assert.Equal(expected, await _cluster.BoundAsync("p"));
    }

    [Theory]
    [InlineData("count: 3", "{distinctAttribute: gpu.test/numa}", "2 cannot allocate all claims.")]
    [InlineData("count: 9223372036854775807", "", "more than the limit of 32 devices")]
    [InlineData("capacity: {requests: {memory: -1}}", "", "2 cannot allocate all claims.")]
    [InlineData("selectors: [{cel: {expression: device.attributes.x.typo}}]", "", "CEL runtime error: no such key")]
    public async Task An_impossible_claim_stays_unallocated_with_a_reason(
        string request,
        string constraint,
        string reason
    )
    {
        _cluster.Api.Seed(Slice("s", Mixed));
        _cluster.Add("p", Request(request, constraint));
        await _cluster.PendingAsync("p", reason);
        Assert.Empty(_cluster.Claim("p").AllocatedDevices());
    }

    [Fact]
    public async Task An_exponential_search_is_cut_off()
    {
        var devices = Enumerable
            .Range(0, 124)
            .Select(i => $$"""{name: d{{i}}, attributes: {numa: {int: {{i % 4}} } } }""");
        _cluster.Api.Seed(Slice("s", $"nodeName: b, devices: [{string.Join(',', devices)}]"));
        _cluster.Add("p", Request("count: 32", "{matchAttribute: gpu.test/numa}"));
        await _cluster.PendingAsync("p", "too many device combinations");
    }

    [Fact]
    public async Task The_node_with_the_best_alternative_wins_and_gets_its_configuration()
    {
        const string Devices = """
            requests: [{name: r, firstAvailable: [
                {name: two, deviceClassName: gpu, count: 2}, {name: one, deviceClassName: gpu}]}],
              config: [{requests: [r/one], opaque: {driver: gpu.test, parameters: {k: 1}}}]
            """;
        _cluster.Api.Seed(Objects.Node("a", cpu: "8"));
        _cluster.Api.Seed(Class("config: [{opaque: {driver: gpu.test, parameters: {k: 0}}}]"));
        _cluster.Api.Seed(Slice("s", "nodeName: b, devices: [{name: d0}, {name: d1}]"));
        _cluster.Api.Seed(Slice("t", "nodeName: a, devices: [{name: d2}]", "name: q, resourceSliceCount: 1"));
        _cluster.Add("p", Devices);
        Assert.Equal("b d0 d1", await _cluster.BoundAsync("p"));
        _cluster.Add("q", Devices);
        Assert.Equal("a d2", await _cluster.BoundAsync("q"));
        Assert.Equal(["FromClass r/two"], Config("p"));
        Assert.Equal(["FromClass r/one", "FromClaim r/one"], Config("q"));

        IEnumerable<string> Config(string claim) =>
            _cluster
                .Claim(claim)
                .Status!.Allocation!.Devices!.Config!.Select(config => $"{config.Source} {config.Requests!.Single()}");
    }

    [Fact]
    public async Task A_tainted_device_needs_a_toleration()
    {
        _cluster.Api.Seed(Slice("s", "nodeName: b, devices: [{name: d0, taints: [{key: k, effect: NoSchedule}]}]"));
        _cluster.Add("p");
        await _cluster.PendingAsync("p");
        _cluster.Add("q", Request("tolerations: [{key: k, operator: Exists}]"));
        Assert.Equal("b d0", await _cluster.BoundAsync("q"));
    }

    [Fact]
    public async Task Admin_access_neither_needs_nor_takes_a_free_device()
    {
        var allowed = _cluster.Api.Peek<Trireme.Api.Models.Core.V1.Namespace>(null, "default")!;
        (allowed.Metadata.Labels ??= [])["resource.kubernetes.io/admin-access"] = "true";
        _cluster.Api.Seed(allowed);
        _cluster.Api.Seed(Slice("s", Mixed));
        _cluster.Api.Seed(Allocated("other"));
        _cluster.Add("p", Request("adminAccess: true, allocationMode: All"));
        Assert.Equal("b d0 d1 d2", await _cluster.BoundAsync("p"));
        _cluster.Add("q");
        Assert.Equal("b d1", await _cluster.BoundAsync("q"));
    }

    [Fact]
    public async Task Partitions_need_their_whole_pool_and_share_its_counters()
    {
        const string Pool = "name: p, resourceSliceCount: 2";
        const string Partitions = """
            nodeName: b, devices: [
              {name: whole, consumesCounters: [{counterSet: card, counters: {cores: {value: 2}}}]},
              {name: left, consumesCounters: [{counterSet: card, counters: {cores: {value: 1}}}]},
              {name: right, consumesCounters: [{counterSet: card, counters: {cores: {value: 1}}}]}]
            """;
        _cluster.Api.Seed(Slice("s", Partitions, Pool));
        _cluster.Add("p", Request("count: 2"));
        await _cluster.PendingAsync("p", "a pool of driver gpu.test is incomplete");
        _cluster.Api.Seed(
            Slice("t", "nodeName: b, sharedCounters: [{name: card, counters: {cores: {value: 2}}}]", Pool)
        );
        Assert.Equal("b left right", await _cluster.BoundAsync("p"));
        _cluster.Add("q");
        await _cluster.PendingAsync("q");
        _cluster.Api.Remove<ResourceClaim>("default", "p");
        Assert.Equal("b whole", await _cluster.BoundAsync("q"));
    }

    [Fact]
    public async Task Shares_are_rounded_up_and_never_exceed_the_capacity()
    {
        const string Shared = """
            nodeSelector: {nodeSelectorTerms: [{matchExpressions: [{key: rack, operator: Exists}]}]},
              devices: [{name: d0, allowMultipleAllocations: true,
                capacity: {memory: {value: 8Gi, requestPolicy: {default: 2Gi, validRange: {min: 2Gi, step: 2Gi}}}}}]
            """;
        _cluster.Api.Seed(Slice("s", Shared));
        _cluster.Add("p", Request("capacity: {requests: {memory: 5Gi}}"));
        Assert.Equal("b d0", await _cluster.BoundAsync("p"));
        Assert.Equal("6Gi", _cluster.Claim("p").AllocatedDevices()[0].ConsumedCapacity!["memory"].ToString());
        _cluster.Add("q", Request("capacity: {requests: {memory: 3Gi}}"));
        await _cluster.PendingAsync("q");
        _cluster.Add("r");
        Assert.Equal("b d0", await _cluster.BoundAsync("r"));
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    private static string Request(string fields, string constraint = "") =>
        $$"""requests: [{name: r, exactly: {deviceClassName: gpu, {{fields}} } }], constraints: [{{constraint}}]""";
}
