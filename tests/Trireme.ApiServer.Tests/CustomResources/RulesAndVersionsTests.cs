using Trireme.Api.Documents;
using Trireme.ApiServer.Tests.Registry;

namespace Trireme.ApiServer.Tests.CustomResources;

public sealed class RulesAndVersionsTests
{
    private const string Definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    private const string Things = "/apis/ex.com/v1/things";
    private const string Numbers = "properties: {a: {type: integer}, b: {type: integer}}";

    [Theory]
    [InlineData("x-kubernetes-validations: [{rule: self.a <= self.b, message: too large, fieldPath: .a}]", """{"a":3}""", "spec.a: Invalid value: too large")]
    [InlineData("x-kubernetes-validations: [{rule: self.a >= oldSelf.a}]", """{"a":0}""", "failed rule: self.a >= oldSelf.a")]
    [InlineData("anyOf: [{required: [a]}, {required: [b]}]", """{"a":null,"b":null}""", "must validate at least one schema (anyOf)")]
    public async Task A_change_that_breaks_a_rule_is_refused(string rule, string change, string why)
    {
        await using var api = new RegistryHarness();
        (await DefineAsync(api, Version("v1", $"{Numbers}, {rule}"))).Demand();
        (await api.MakeAsync(Things, "{metadata: {name: t}, spec: {a: 1, b: 2}}")).Demand(201);

        Assert.Contains(why, (await api.MergeAsync(Things + "/t", $$"""{"spec":{{change}} }""")).Demand(422).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Numbers + ", x-kubernetes-validations: [{rule: self.c > 0}]", "undefined field 'c'")]
    [InlineData("properties: {l: {type: array, items: {type: string}, x-kubernetes-validations: [{rule: 'self.all(x, self.all(y, x.contains(y)))'}]}}", "exceeds budget")]
    [InlineData(Numbers + ", oneOf: [{properties: {a: {default: 1}}}]", "must be undefined to be structural")]
    [InlineData("properties: {s: {type: string, pattern: '^(?!a)'}}", "error parsing regexp: invalid or unsupported Perl syntax")]
    [InlineData("properties: {s: {type: string, pattern: '(a'}}", "error parsing regexp: missing closing ): `(a`")]
    public async Task A_schema_that_cannot_work_is_refused(string spec, string why)
    {
        await using var api = new RegistryHarness();
        Assert.Contains(why, (await DefineAsync(api, Version("v1", spec))).Demand(422).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Null_is_in_no_enum()
    {
        await using var api = new RegistryHarness();
        (await DefineAsync(api, Version("v1", "properties: {a: {type: string, nullable: true, enum: [x]}, b: {type: string, nullable: true}}"))).Demand();

        (await api.MakeAsync(Things, "{metadata: {name: t}, spec: {a: null}}")).Demand(422);
        (await api.MakeAsync(Things, "{metadata: {name: t}, spec: {b: null}}")).Demand(201);
    }

    [Fact]
    public async Task A_new_rule_spares_what_is_stored_until_that_changes()
    {
        await using var api = new RegistryHarness();
        (await DefineAsync(api, Version("v1", Numbers))).Demand();
        Assert.Equal("""{"a":9}""", (await api.MakeAsync(Things, "{metadata: {name: t}, spec: {a: 9, b: null}}")).Demand().Text("spec"));
        (await DefineAsync(api, Version("v1", "properties: {a: {type: integer, x-kubernetes-validations: [{rule: self < 5}]}, b: {type: integer, default: 4}}"))).Demand();

        Assert.Equal("4", (await api.GetAsync(Things + "/t")).Demand().Text("spec.b"));
        (await api.MergeAsync(Things + "/t", """{"spec":{"b":1}}""")).Demand(200);
        (await api.MergeAsync(Things + "/t", """{"spec":{"a":8}}""")).Demand(422);
    }

    [Fact]
    public async Task A_webhook_converts_and_its_death_spares_the_stored_version()
    {
        await using var api = new RegistryHarness();
        await using var hook = OutsideServer.Reviewing((_, request) =>
        {
            foreach (var obj in request["objects"]!.AsArray()!.Objects)
            {
                (obj["apiVersion"], obj["spec"]) = (request["desiredAPIVersion"], new ApiObject { ["a"] = obj.Find("spec", "b"), ["b"] = obj.Find("spec", "a") });
            }

            return $"{{result: {{status: Success}}, convertedObjects: {request["objects"]}}}";
        });
        var conversion = $"conversion: {{strategy: Webhook, webhook: {{conversionReviewVersions: [v1], clientConfig: {hook.ClientConfig()}}}}}";
        (await DefineAsync(api, $"{Version("v1", Numbers)}, {Version("v2", Numbers)}", conversion)).Demand();

        (await api.MakeAsync("/apis/ex.com/v2/things", "{metadata: {name: t}, spec: {b: 1}}")).Demand(201);
        Assert.Equal("""{"a":1}""", (await api.GetAsync(Things + "/t")).Demand().Text("spec"));
        (await api.MergeAsync(Things + "/t", """{"spec":{"a":2}}""")).Demand();
        Assert.Equal("""{"b":2}""", (await api.GetAsync("/apis/ex.com/v2/things")).Demand().Text("items.0.spec"));

        await hook.StopAsync();
        (await api.MergeAsync(Things + "/t", """{"spec":{"a":3}}""")).Demand();
        Assert.Equal("3", (await api.GetAsync(Things)).Demand().Text("items.0.spec.a"));
        Assert.Contains("conversion webhook", (await api.GetAsync("/apis/ex.com/v2/things")).Message, StringComparison.Ordinal);
    }

    private static string Version(string name, string spec) =>
        $"{{name: {name}, served: true, storage: {name == "v1"}, schema: {{openAPIV3Schema: {{type: object, properties: {{spec: {{type: object, {spec}}}}}}}}}}}";

    private static async Task<Answer> DefineAsync(RegistryHarness api, string versions, string more = "")
    {
        var yaml = $"{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, spec: {{group: ex.com, scope: Cluster, names: {{plural: things, kind: Thing}}, versions: [{versions}], ";
        var answer = await api.SendAsync("PATCH", Definitions + "/things.ex.com?fieldManager=test", yaml + more + "}}", "application/apply-patch+yaml");
        await api.GetAsync(Definitions); // waits for the cache
        return answer;
    }
}
