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

    [Fact]
    public async Task A_deep_answer_in_Protobuf_and_what_pod_security_has_found_are_written()
    {
        await using var store = new InMemoryStore();
        await using var harness = new HostHarness();
        var stop = TestContext.Current.CancellationToken;
        await File.WriteAllTextAsync(harness.PathOf("policy"), "rules: [{level: RequestResponse, omitStages: [RequestReceived]}]", stop);
        var host = await harness.StartAsync(store, options => options with { AuditLog = new(harness.PathOf("log")), AuditPolicyFile = harness.PathOf("policy") });
        using var client = harness.Admin(host);
        client.DefaultRequestHeaders.Accept.Add(new("application/vnd.kubernetes.protobuf"));
        var schema = Enumerable.Range(0, 110).Aggregate("{type: string}", (inner, _) => $"{{type: array, items: {inner}}}");
        await MakeAsync("/apis/apiextensions.k8s.io/v1/customresourcedefinitions?dryRun=All", $$"""
            {metadata: {name: things.ex.com}, spec: {group: ex.com, scope: Cluster, names: {plural: things, kind: Thing},
             versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: {spec: {{schema}} } } } }] } }
            """);
        await MakeAsync("/api/v1/namespaces", "metadata: {name: ns, labels: {pod-security.kubernetes.io/audit: baseline, pod-security.kubernetes.io/audit-version: v1.30}}");
        await MakeAsync("/api/v1/namespaces/ns/serviceaccounts", "metadata: {name: default}");
        await MakeAsync("/api/v1/namespaces/ns/pods", "{metadata: {name: p}, spec: {hostPID: true, containers: [{name: c, image: i}]}}");
        await host.StopAsync();

        var events = (await File.ReadAllLinesAsync(harness.PathOf("log"), stop)).Select(line => ApiNode.Parse(line)).ToDictionary(e => e.Find("objectRef", "resource")!.AsString()!);
        Assert.Equal("things", events["customresourcedefinitions"].Find("responseObject", "spec", "names", "plural")?.AsString());
        Assert.Equal("privileged:latest", events["pods"].Find("annotations", "pod-security.kubernetes.io/enforce-policy")?.AsString());
        Assert.Equal(
            "would violate PodSecurity \"baseline:v1.30\": host namespaces (hostPID=true)", events["pods"].Find("annotations", "pod-security.kubernetes.io/audit-violations")?.AsString());

        async Task MakeAsync(string path, string yaml) => (await client.PostAsync(path, new StringContent(yaml, null, "application/yaml"), stop)).EnsureSuccessStatusCode();
    }
}
