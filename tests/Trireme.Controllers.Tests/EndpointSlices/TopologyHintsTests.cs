using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Controllers.EndpointSlices;

namespace Trireme.Controllers.Tests.EndpointSlices;

public sealed class TopologyHintsTests
{
    [Theory]
    [InlineData("PreferClose", "a/")]
    [InlineData("PreferSameZone", "a/")]
    [InlineData("PreferSameNode", "a/n1")]
    [InlineData(null, "/")]
    public void A_distribution_gives_an_endpoint_to_its_own_place(string? distribution, string hints)
    {
        var service = Objects.Service();
        service.Spec!.TrafficDistribution = distribution;

        var endpoint = SlicePlan.Of(service, [Objects.Pod("p", "10.0.0.1")], [], _ => "a").Create.Single().Endpoints!.Single();

        Assert.Equal(hints, $"{endpoint.Hints?.ForZones?.Single().Name}/{endpoint.Hints?.ForNodes?.Single().Name}");
    }

    /// <summary>Each letter is the zone of a node with one processor, of an endpoint, of its hint; a dash is none.</summary>
    [Theory]
    [InlineData("ab", "aabb", "aabb")]
    [InlineData("ab", "aaaa", "aabb")]
    [InlineData("aaab", "abbb", "abaa")]
    [InlineData("ab", "aabbbbb", "aabbbba")]
    [InlineData("ab", "aab", "---")]
    [InlineData("abc", "ab", "--")]
    [InlineData("aa", "aa", "--")]
    [InlineData("ab-", "ab", "--")]
    [InlineData("ab", "a-", "--")]
    public void Auto_shares_endpoints_out_by_processors_or_says_why_not(string nodes, string zones, string hints)
    {
        var endpoints = zones.Select(z => new Endpoint { Zone = z == '-' ? null : $"{z}", Conditions = new EndpointConditions { Ready = true } }).ToList();

        var whyNot = TopologyHints.Give(Auto(), endpoints, () => nodes.Select(z => Node("n", z == '-' ? null : $"{z}")));

        Assert.Equal((hints, hints[0] == '-'), (string.Concat(endpoints.Select(e => e.Hints?.ForZones!.Single().Name ?? "-")), whyNot is not null));
    }

    [Fact]
    public async Task Hints_go_when_a_zone_has_no_ready_node_left()
    {
        await using var harness = new ControllerHarness();
        harness.Add(c => new EndpointSliceController(c));
        await harness.StartAsync();
        harness.Api.Seed(Node("n1", "a"));
        harness.Api.Seed(Node("n2", "b"));
        harness.Api.Seed(Objects.Pod("p", "10.0.0.1"));
        harness.Api.Seed(Objects.Pod("q", "10.0.0.2"));
        harness.Api.Seed(Auto());
        await harness.UntilAsync(() => Hints() == "ab" && harness.Events.All is [.., { Reason: "TopologyAwareHintsEnabled" }]);

        harness.Api.Seed(Node("n2", "b", "Unknown"));

        await harness.UntilAsync(() => Hints() == "--" && harness.Events.All is [.., { Reason: "TopologyAwareHintsDisabled" }]);

        string Hints() => string.Concat(harness.Api.PeekAll<EndpointSlice>().SelectMany(s => s.Endpoints ?? []).Select(e => e.Hints?.ForZones![0].Name ?? "-").Order(StringComparer.Ordinal));
    }

    private static Service Auto()
    {
        var service = Objects.Service();
        service.Metadata.Annotations = new() { ["service.kubernetes.io/topology-mode"] = "Auto" };
        return service;
    }

    private static Node Node(string name, string? zone, string ready = "True")
    {
        var node = Objects.Node(name, ready);
        node.Metadata.Labels = zone is null ? null : new() { ["topology.kubernetes.io/zone"] = zone };
        node.Status!.Allocatable = new() { ["cpu"] = "1" };
        return node;
    }
}
