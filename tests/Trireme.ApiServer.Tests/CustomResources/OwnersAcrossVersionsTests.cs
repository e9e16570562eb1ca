using Trireme.Api.Documents;
using Trireme.ApiServer.Tests.Registry;

namespace Trireme.ApiServer.Tests.CustomResources;

/// <summary>What is <c>spec.a</c> in v1 is <c>spec.newA</c> in v2, and so on.</summary>
public sealed class OwnersAcrossVersionsTests : IAsyncDisposable
{
    private const string Definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    private const string Stored = "/apis/ex.com/v1/things/t";

    private readonly RegistryHarness _api = new();

    private readonly OutsideServer _hook = OutsideServer.Reviewing((_, request) =>
    {
        foreach (var obj in request["objects"]!.AsArray()!.Objects)
        {
            obj["apiVersion"] = request["desiredAPIVersion"];
            foreach (var (name, value) in obj.GetObject("spec")?.ToList() ?? [])
            {
                obj.GetObject("spec")!.Remove(name);
                obj.GetObject("spec")![name.Length == 1 ? "new" + name.ToUpperInvariant() : name[3..].ToLowerInvariant()] = value;
            }
        }

        return $"{{result: {{status: Success}}, convertedObjects: {request["objects"]}}}";
    });

    private string Webhook => $"conversion: {{strategy: Webhook, webhook: {{conversionReviewVersions: [v1], clientConfig: {_hook.ClientConfig()}}}}}";

    [Fact]
    public async Task A_field_has_its_owner_under_each_of_its_names()
    {
        await DefineAsync(Webhook, "a b c", "newA newB newC");
        (await ApplyAsync("old", "v1", "a: 1, b: 1")).Demand(201);

        Assert.Equal("Apply failed with 1 conflict: conflict with \"old\": .spec.a", (await ApplyAsync("new", "v2", "newA: 2")).Demand(409).Message);
        (await ApplyAsync("new&force=true", "v2", "newA: 2")).Demand(200);
        Assert.Equal("new v2 newA, old v1 b", await OwnersAsync());
        (await _api.MergeAsync("/apis/ex.com/v2/things/t?fieldManager=hand", """{"spec":{"newB":5}}""")).Demand();
        Assert.Equal("hand v2 newB, new v2 newA", await OwnersAsync());
        Assert.EndsWith("\"hand\" using ex.com/v2: .spec.newB", (await ApplyAsync("old", "v1", "b: 1")).Demand(409).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task What_is_given_up_goes_unless_it_is_owned_in_any_version()
    {
        await DefineAsync(Webhook, "a b c d", "newA newB newC newD");
        (await ApplyAsync("first", "v1", "a: 1, b: 2, c: 3")).Demand(201);
        (await ApplyAsync("second", "v2", "newB: 2")).Demand();
        (await ApplyAsync("third", "v1", "d: 4")).Demand();

        (await ApplyAsync("first", "v2", "newC: 3")).Demand();
        Assert.Equal("b=2 c=3 d=4", await SpecAsync());
        Assert.Equal("first v2 newC, second v2 newB, third v1 d", await OwnersAsync());

        (await ApplyAsync("second", "v1", "d: 4")).Demand();
        (await ApplyAsync("third", "v2", "newC: 3")).Demand();
        Assert.Equal("c=3 d=4", await SpecAsync());
    }

    [Fact]
    public async Task Without_the_webhook_an_update_is_taken_and_an_apply_is_told_why_not()
    {
        await DefineAsync(Webhook, "a b", "newA newB");
        (await ApplyAsync("new", "v2", "newA: 1")).Demand(201);
        await _hook.StopAsync();

        (await _api.MergeAsync(Stored + "?fieldManager=hand", """{"spec":{"b":2}}""")).Demand();
        Assert.Equal("hand v1 b, new v2 newA", await OwnersAsync());
        Assert.Contains("conversion webhook", (await ApplyAsync("old", "v1", "a: 5")).Demand(500).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Versions_that_are_only_renamed_prune_alike_and_one_that_is_gone_owns_nothing()
    {
        await DefineAsync("", "a b c", "a b");
        (await ApplyAsync("first", "v2", "a: 1, b: 2")).Demand(201);
        (await ApplyAsync("second", "v1", "c: 3")).Demand();
        (await ApplyAsync("first", "v1", "a: 1")).Demand();
        Assert.Equal("a=1 c=3", await SpecAsync());

        (await _api.MergeAsync(Stored, """{"metadata":{"managedFields":[{"manager":"m","operation":"Apply","apiVersion":"ex.com/v0","fieldsType":"FieldsV1","fieldsV1":{"f:spec":{"f:a":{}}}}]}}""")).Demand();
        (await ApplyAsync("first", "v1", "a: 7")).Demand();
        Assert.Equal("first v1 a", await OwnersAsync());
    }

    public async ValueTask DisposeAsync()
    {
        await _api.DisposeAsync();
        await _hook.DisposeAsync();
    }

    private Task<Answer> ApplyAsync(string manager, string version, string spec) => _api.SendAsync(
        "PATCH", $"/apis/ex.com/{version}/things/t?fieldManager={manager}", $"{{apiVersion: ex.com/{version}, kind: Thing, spec: {{{spec}}}}}", "application/apply-patch+yaml");

    private async Task<string> SpecAsync() => string.Join(' ', (await _api.GetAsync(Stored)).Demand()["spec"].EnumerateObject().Select(f => $"{f.Name}={f.Value}").Order());

    private async Task<string> OwnersAsync() => string.Join(", ", ApiNode.Parse((await _api.GetAsync(Stored)).Demand().Text("metadata.managedFields")).AsArray()!.Objects
        .Select(e => $"{e.GetString("manager")} {e.GetString("apiVersion")![7..]} {string.Join('+', e.Find("fieldsV1", "f:spec")!.AsObject()!.Select(f => f.Key[2..]))}").Order());

    private async Task DefineAsync(string conversion, params string[] fields)
    {
        var versions = fields.Select((names, i) => $"{{name: v{i + 1}, served: true, storage: {i == 0}, schema: {{openAPIV3Schema: {{type: object, properties: {{spec: {{type: object, "
            + $"properties: {{{string.Join(", ", names.Split(' ').Select(name => name + ": {type: integer}"))}}}}}}}}}}}}}");
        (await _api.MakeAsync(
            Definitions, $"{{metadata: {{name: things.ex.com}}, spec: {{group: ex.com, scope: Cluster, names: {{plural: things, kind: Thing}}, versions: [{string.Join(", ", versions)}], {conversion}}}}}")).Demand();
        await _api.GetAsync(Definitions); // waits for the cache
    }
}
