using Trireme.Api.Documents;
using Trireme.ApiServer.Tests.Pipeline;
using Trireme.Storage.InMemory;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.Aggregation;

public sealed class LocalApiServicesTests
{
    private const string Services = "/apis/apiregistration.k8s.io/v1/apiservices";
    private const string Definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

    [Fact]
    public async Task Every_version_that_is_served_here_is_listed_as_local_for_as_long_as_it_is()
    {
        await using var store = new InMemoryStore();
        await using var harness = new HostHarness();
        using var admin = harness.Admin(await harness.StartAsync(store));
        await MakeAsync(Services, "{metadata: {name: v1.mine.com}, spec: {group: mine.com, version: v1, groupPriorityMinimum: 1, versionPriority: 1}}");
        await MakeAsync(Definitions, """
            {metadata: {name: things.ex.com}, spec: {group: ex.com, scope: Cluster, names: {plural: things, kind: Thing},
             versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}, {name: v2, served: false, storage: false, schema: {openAPIV3Schema: {type: object}}}]}}
            """);

        await Eventually.HoldsAsync(async () => (await NamesAsync()).Contains("v1.ex.com"), "the definition has its APIService");
        Assert.Equal(["v1.", "v1.apps", "v2.autoscaling"], (await NamesAsync()).Intersect(["v1.", "v1.apps", "v2.autoscaling", "v2.ex.com", "v1beta1.metrics.k8s.io", "v1.apiregistration.k8s.io"]));
        var apps = ApiNode.Parse(await admin.GetStringAsync(Services + "/v1.apps"));
        Assert.Equal(("Local", 17800), (apps.Find("status", "conditions")![0]!["reason"]!.AsString(), apps.Find("spec", "groupPriorityMinimum")!.AsInt32()));

        (await admin.DeleteAsync(Services + "/v1.apps")).EnsureSuccessStatusCode();
        (await admin.DeleteAsync(Definitions + "/things.ex.com")).EnsureSuccessStatusCode();
        await Eventually.HoldsAsync(async () => await NamesAsync() is var names && names.Contains("v1.apps") && !names.Contains("v1.ex.com"), "one is back, the other gone");
        Assert.Contains("v1.mine.com", await NamesAsync());

        async Task MakeAsync(string path, string yaml) => (await admin.PostAsync(path, new StringContent(yaml, null, "application/yaml"))).EnsureSuccessStatusCode();

        async Task<List<string?>> NamesAsync() => [.. ApiNode.Parse(await admin.GetStringAsync(Services))["items"]!.AsArray()!.Select(item => item.Find("metadata", "name")!.AsString())];
    }
}
