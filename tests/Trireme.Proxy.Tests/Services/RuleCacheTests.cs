using System.Net;
using CsCheck;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Proxy.Nftables;
using Trireme.Proxy.Services;
using static Trireme.Proxy.Tests.Services.ServiceMapTests;

namespace Trireme.Proxy.Tests.Services;

/// <summary>The short way must lead where the long one does.</summary>
public sealed class RuleCacheTests
{
    [Fact]
    public void Whatever_changes_the_script_is_that_of_the_whole_tables() =>
        Gen.Select(OddServices.Services, OddServices.Slices, OddServices.Services, OddServices.Slices, Gen.Int[0, 2], Gen.Int[0, 2]).Sample(
            (services, slices, newServices, newSlices, changed, moved) =>
            {
                var cache = new RuleCache("n1");
                List<Service> before = [.. services.DistinctBy(s => s.Metadata.Name)], after = [.. newServices.Take(changed).Concat(before).DistinctBy(s => s.Metadata.Name)];
                List<EndpointSlice> later = [.. slices.Skip(moved), .. newSlices.Take(moved)];
                var current = new WantedRules(cache.Build(before, slices, Machines, null).Rules, Render);
                var (rules, refusals) = cache.Build(after, later, Machines, null);
                var whole = ServiceMap.Build(after, later, "n1", Machines);

                Assert.Equal(Render(whole.Rules).ToScriptFrom(Render(OddServices.Rules(before, slices))), new WantedRules(rules, Render).ToScriptFrom(current));
                Assert.Equal(whole.Refusals.Count > 0, refusals.Count > 0);
            },
            iter: 150,
            threads: 1);

    [Fact]
    public void One_endpoints_change_renders_its_service_and_one_that_shares_its_address()
    {
        var services = Enumerable.Range(1, 100).Select(Numbered).ToList();
        var slices = services.ConvertAll(s => SliceOf(s, "10.201.1.5"));
        var cache = new RuleCache("n1");
        var rendered = new HashSet<string>();
        var current = new WantedRules(cache.Build(services, slices, Machines, null).Rules, Counting);

        slices[50] = SliceOf(services[50], "10.201.1.6");
        var script = new WantedRules(cache.Build(services, slices, Machines, null).Rules, Counting).ToScriptFrom(current);

        Assert.Equal(2, rendered.Count);
        Assert.Contains("10.201.1.6:8080", script, StringComparison.Ordinal);
        Assert.DoesNotContain("delete", script, StringComparison.Ordinal);

        Ruleset Counting(IEnumerable<ServicePortRule> rules) => Render(rules.Where(r => rendered.Add(r.Name) | true));
    }

    [Fact]
    public void A_node_in_another_zone_gets_other_endpoints()
    {
        Service[] services = [Web()];
        EndpointSlice[] slices = [Slice(TopologyTests.Hinted(1, "a/"), TopologyTests.Hinted(2, "b/"))];
        var cache = new RuleCache("n1");

        Assert.NotEqual(cache.Build(services, slices, Machines, "a").Rules[0].Backends, cache.Build(services, slices, Machines, "b").Rules[0].Backends);
    }

    private static Service Numbered(int number)
    {
        var service = Web();
        (service.Metadata.Name, service.Spec!.ClusterIP) = ($"s{number}", $"10.96.1.{number}");
        return service;
    }

    private static EndpointSlice SliceOf(Service service, string address)
    {
        var slice = Slice(Pod(address));
        slice.Metadata.Labels!["kubernetes.io/service-name"] = service.Metadata.Name!;
        return slice;
    }

    private static Ruleset Render(IEnumerable<ServicePortRule> rules) => Ruleset.Build(rules, IPNetwork.Parse("10.201.0.0/16"), IPNetwork.Parse("10.96.0.0/16"), null);
}
