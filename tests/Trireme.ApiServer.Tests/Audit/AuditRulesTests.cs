using Trireme.Api.Documents;
using Trireme.ApiServer.Tests.Pipeline;
using Trireme.Storage.InMemory;

namespace Trireme.ApiServer.Tests.Audit;

public sealed class AuditRulesTests
{
    [Fact]
    public async Task The_first_rule_that_matches_says_what_is_written()
    {
        await using var store = new InMemoryStore();
        await using var harness = new HostHarness();
        var stop = TestContext.Current.CancellationToken;
        const string Policy = """
            omitManagedFields: true
            rules:
            - {level: None, nonResourceURLs: ['/ver*']}
            - {level: Metadata, resources: [{resources: [secrets]}]}
            - {level: RequestResponse, userGroups: ['system:masters'], omitStages: [RequestReceived]}
            """;
        await File.WriteAllTextAsync(harness.PathOf("policy"), Policy, stop);
        var host = await harness.StartAsync(store, options => options with { AuditLog = new(harness.PathOf("log")), AuditPolicyFile = harness.PathOf("policy") });
        using var client = harness.Admin(host);
        await client.GetStringAsync("/version", stop);
        foreach (var resource in (string[])["secrets", "configmaps"])
        {
            var made = await client.PostAsync("/api/v1/namespaces/default/" + resource, new StringContent("metadata: {name: a}\ndata: {k: dg==}", null, "application/yaml"), stop);
            Assert.Contains("managedFields", await made.Content.ReadAsStringAsync(stop), StringComparison.Ordinal);
        }

        await host.StopAsync();

        var events = (await File.ReadAllLinesAsync(harness.PathOf("log"), stop)).Select(line => ApiNode.Parse(line)).ToList();
        Assert.Equal(
            ["Metadata RequestReceived", "Metadata ResponseComplete", "RequestResponse ResponseComplete\"dg==\"\"dg==\""],
            events.Select(e => $"{e["level"]!.AsString()} {e["stage"]!.AsString()}{e.Find("requestObject", "data", "k")}{e.Find("responseObject", "data", "k")}").Order());
        Assert.All(events, e => Assert.Null(e.Find("responseObject", "metadata", "managedFields")));
    }
}
