using System.Net;
using Trireme.ApiServer.Registry;

namespace Trireme.ApiServer.Tests.Registry;

public sealed class ServiceFamilyTests
{
    private const string Services = "/api/v1/namespaces/default/services";
    private const string Four = "10.96.0.0/16";
    private const string Six = "fd00:96::/64";
    private const string Dual = Four + "," + Six;
    private const string Both = "ipFamilyPolicy: RequireDualStack, clusterIP: 10.96.0.7, clusterIPs: [10.96.0.7, 'fd00:96::7']";

    [Theory]
    [InlineData(Dual, "", "SingleStack IPv4")]
    [InlineData(Six + "," + Four, "", "SingleStack IPv6")]
    [InlineData("64:ff9b::/96", "", "SingleStack IPv6")]
    [InlineData(Dual, "ipFamilies: [IPv6]", "SingleStack IPv6")]
    [InlineData(Dual, "clusterIP: 'fd00:96::ffff:0:7'", "SingleStack IPv6")]
    [InlineData(Dual, "ipFamilyPolicy: PreferDualStack", "PreferDualStack IPv4 IPv6")]
    [InlineData(Dual, "ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv6]", "RequireDualStack IPv6 IPv4")]
    [InlineData(Dual, Both, "RequireDualStack IPv4 IPv6")]
    [InlineData(Four, "ipFamilyPolicy: PreferDualStack", "PreferDualStack IPv4")]
    public async Task A_service_gets_an_address_of_each_of_its_families(string ranges, string spec, string expected)
    {
        await using var api = await ClusterAsync(ranges);

        var made = (await api.MakeAsync(Services, Service("a", spec))).Demand(201);

        Assert.Equal(expected, Shape(made));
        var addresses = List(made, "clusterIPs");
        Assert.Equal(made.Text("spec.clusterIP"), addresses[0]);
        Assert.Equal(List(made, "ipFamilies"), addresses.Select(a => a.Contains(':', StringComparison.Ordinal) ? "IPv6" : "IPv4"));
        Assert.All(addresses, address => Assert.Contains(ranges.Split(','), range => IPNetwork.Parse(range).Contains(IPAddress.Parse(address))));
    }

    [Theory]
    [InlineData(Dual, "selector: {a: b}", "SingleStack IPv4")]
    [InlineData(Dual, "selector: {a: b}, ipFamilyPolicy: PreferDualStack", "PreferDualStack IPv4 IPv6")]
    [InlineData(Six, "selector: {a: b}", "SingleStack IPv6")]
    [InlineData(Six, "", "RequireDualStack IPv6 IPv4")]
    [InlineData(Four, "ipFamilyPolicy: SingleStack, ipFamilies: [IPv6]", "SingleStack IPv6")]
    public async Task A_headless_service_has_families_and_no_address(string ranges, string spec, string expected)
    {
        await using var api = await ClusterAsync(ranges);

        var made = (await api.MakeAsync(Services, $"metadata: {{name: a}}\nspec: {{clusterIP: None, {spec}}}")).Demand(201);

        Assert.Equal(expected, Shape(made));
        Assert.Equal(["None"], List(made, "clusterIPs"));
    }

    [Theory]
    [InlineData(Four, "ipFamilyPolicy: RequireDualStack", "this cluster is not configured for dual-stack services")]
    [InlineData(Six, "ipFamilies: [IPv4]", "spec.ipFamilies[0]: Invalid value: \"IPv4\": not configured on this cluster")]
    [InlineData(Dual, "ipFamilies: [IPv4, IPv6]", "when multiple IP families are specified")]
    [InlineData(Dual, "clusterIP: 10.96.0.7, clusterIPs: [10.96.0.7, 'fd00:96::7']", "when multiple cluster IPs are specified")]
    [InlineData(Dual, "ipFamilies: [IPv6], clusterIP: 10.96.0.7", "expected an IPv6 value as indicated by `ipFamilies[0]`")]
    [InlineData(Dual, "ipFamilyPolicy: PreferDualStack, ipFamilies: [IPv4, IPv4]", "Duplicate value")]
    [InlineData(Dual, "ipFamilyPolicy: PreferDualStack, clusterIP: 10.96.0.7, clusterIPs: [10.96.0.7, 10.96.0.8]", "no more than one IP for each IP family")]
    [InlineData(Dual, "ipFamilyPolicy: PreferDualStack, clusterIP: 10.96.0.7, clusterIPs: [10.96.0.7, 'fd00:96::7', 'fd00:96::8']", "may only hold up to 2 values")]
    [InlineData(Dual, "ipFamilyPolicy: PreferDualStack, clusterIP: None, clusterIPs: [None, 'fd00:96::7']", "'None' must be the first and only value")]
    [InlineData(Dual, "ipFamilyPolicy: PreferDualStack, clusterIP: 10.96.0.7, clusterIPs: [10.96.0.7, '../x']", "spec.clusterIPs[1]: Invalid value: \"../x\": must be a valid IP address")]
    [InlineData(Dual, "ipFamilyPolicy: PreferDualStack, clusterIP: 10.96.0.7, clusterIPs: [10.96.0.7, 'fd00:97::7']", "The range of valid IPs is fd00:96::/64")]
    [InlineData(Dual, "clusterIP: 10.96.0.7, clusterIPs: [10.96.0.8]", "first value must match `clusterIP`")]
    [InlineData(Four, "clusterIPs: [10.96.0.7]", "spec.clusterIPs: Invalid value: [\"10.96.0.7\"]: must be empty when `clusterIP` is not specified")]
    [InlineData(Dual, "ipFamilyPolicy: PreferDualStack, clusterIPs: [None]", "must be empty when `clusterIP` is not specified")]
    public async Task What_does_not_go_together_is_refused(string ranges, string spec, string complaint)
    {
        await using var api = await ClusterAsync(ranges);

        Assert.Contains(complaint, (await api.MakeAsync(Services, Service("a", spec))).Demand(422).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_second_address_comes_and_goes_with_the_policy_and_the_first_stays()
    {
        await using var api = await ClusterAsync(Dual);
        var first = (await api.MakeAsync(Services, Service("a", ""))).Demand(201).Text("spec.clusterIP");

        var both = List((await api.MergeAsync(Services + "/a", """{"spec":{"ipFamilyPolicy":"PreferDualStack"}}""")).Demand(200), "clusterIPs");
        Assert.Equal((2, first), (both.Count, both[0]));
        var rival = Service("b", $"clusterIP: '{both[1].ToUpperInvariant()}'");
        Assert.Contains("already allocated", (await api.MakeAsync(Services, rival)).Demand(422).Message, StringComparison.Ordinal);

        // As clients write that know nothing of families.
        foreach (var said in new[] { "", $"clusterIP: {first}" })
        {
            var replaced = (await api.SendAsync("PUT", Services + "/a", Service("a", said), "application/yaml")).Demand(200);
            Assert.Equal(both, List(replaced, "clusterIPs"));
            Assert.Equal("PreferDualStack IPv4 IPv6", Shape(replaced));
        }

        var single = (await api.MergeAsync(Services + "/a", """{"spec":{"ipFamilyPolicy":"SingleStack"}}""")).Demand(200);
        Assert.Equal([first], List(single, "clusterIPs"));
        Assert.Equal("SingleStack IPv4", Shape(single));
        (await api.MakeAsync(Services, rival)).Demand(201);
        Assert.DoesNotContain(both[1], List((await api.MergeAsync(Services + "/a", """{"spec":{"ipFamilyPolicy":"RequireDualStack"}}""")).Demand(200), "clusterIPs"));
    }

    [Theory]
    [InlineData("""{"clusterIPs":["10.96.0.7"]}""", "must be 'SingleStack' to release the secondary cluster IP")]
    [InlineData("""{"ipFamilies":["IPv4"]}""", "must be 'SingleStack' to release the secondary IP family")]
    [InlineData("""{"clusterIPs":["10.96.0.7","fd00:96::8"]}""", "may not change once set")]
    [InlineData("""{"clusterIP":"10.96.0.8"}""", "may not change once set")]
    [InlineData("""{"ipFamilies":["IPv6","IPv4"]}""", "may not change once set")]
    public async Task Neither_address_is_changed_or_lost_by_the_way(string spec, string complaint)
    {
        await using var api = await ClusterAsync(Dual);
        (await api.MakeAsync(Services, Service("a", Both))).Demand(201);

        Assert.Contains(complaint, (await api.MergeAsync(Services + "/a", $$"""{"spec":{{spec}} }""")).Demand(422).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_update_may_name_the_list_alone_only_where_it_begins_with_the_address_that_there_is()
    {
        await using var api = await ClusterAsync(Four);
        (await api.MakeAsync(Services, Service("a", "clusterIP: 10.96.0.7"))).Demand(201);
        (await api.MakeAsync(Services, Service("b", "type: ExternalName, externalName: example.org"))).Demand(201);

        Assert.Equal("10.96.0.7", (await ReplaceAsync("a", "10.96.0.7")).Demand(200).Text("spec.clusterIP"));
        Assert.Contains("first value must match `clusterIP`", (await ReplaceAsync("a", "10.96.0.8")).Demand(422).Message, StringComparison.Ordinal);
        Assert.Contains("must be empty when `clusterIP` is not specified", (await ReplaceAsync("b", "10.96.0.8")).Demand(422).Message, StringComparison.Ordinal);

        Task<Answer> ReplaceAsync(string name, string address) => api.SendAsync("PUT", $"{Services}/{name}", Service(name, $"clusterIPs: [{address}]"), "application/yaml");
    }

    [Fact]
    public async Task Two_servers_give_a_range_out_to_the_last_and_a_service_that_fails_holds_nothing()
    {
        var options = new ResourceRegistryOptions { ServiceClusterIpRange = Four + ",fd00::/124" };
        await using var one = await new RegistryHarness(options: options).WithNamespaceAsync();
        await using var other = new RegistryHarness(one.Store, options: options);

        var answers = await Task.WhenAll(Enumerable.Range(0, 13).Select(i => (i % 2 == 0 ? one : other).MakeAsync(Services, Service($"s{i}", "ipFamilyPolicy: RequireDualStack"))));

        Assert.Equal(26, answers.SelectMany(a => List(a.Demand(201), "clusterIPs")).Distinct().Count());
        Assert.Contains("range is full", (await one.MakeAsync(Services, Service("late", "ipFamilyPolicy: RequireDualStack"))).Demand(500).Message, StringComparison.Ordinal);
        (await one.DeleteAsync(Services + "/s3")).Demand(200);
        Assert.Equal(24, (await one.Store.ListAsync(new("/registry/ranges/"), TestContext.Current.CancellationToken)).Entries.Count);
    }

    [Fact]
    public async Task A_service_that_preferred_two_families_when_there_was_one_stays_as_it_is()
    {
        await using var before = await ClusterAsync(Four);
        (await before.MakeAsync(Services, Service("a", "ipFamilyPolicy: PreferDualStack"))).Demand(201);
        await using var after = new RegistryHarness(before.Store, options: new() { ServiceClusterIpRange = Dual });

        Assert.Equal("PreferDualStack IPv4", Shape((await after.MergeAsync(Services + "/a", """{"metadata":{"labels":{"a":"b"}}}""")).Demand(200)));
    }

    private static Task<RegistryHarness> ClusterAsync(string ranges) => new RegistryHarness(options: new() { ServiceClusterIpRange = ranges }).WithNamespaceAsync();

    private static string Service(string name, string spec) => $"metadata: {{name: {name}}}\nspec: {{selector: {{a: b}}, ports: [{{port: 80}}], {spec}}}";

    private static List<string> List(Answer service, string field) => [.. service["spec." + field].EnumerateArray().Select(item => item.GetString()!)];

    private static string Shape(Answer service) => string.Join(' ', List(service, "ipFamilies").Prepend(service.Text("spec.ipFamilyPolicy")));
}
