using System.Text;
using Trireme.Api.Documents;
using Trireme.Api.Schema;
using Trireme.ApiServer.Registry;
using Trireme.ApiServer.Tests.Registry;
using Trireme.Storage;
using Trireme.Storage.InMemory;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.CustomResources;

public sealed class StorageMigrationTests
{
    private const string Definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    private const string Migrations = "/apis/storagemigration.k8s.io/v1beta1/storageversionmigrations";
    private const string OfThings = "{metadata: {name: m}, spec: {resource: {group: ex.com, resource: things}}}";

    private static readonly ResourceRegistryOptions s_on = new() { OptionalResources = BuiltInResources.SwitchedOn(["storagemigration.k8s.io/v1beta1=true"]) };
    private static readonly string[] s_names = ["a", "b", "c"];

    [Fact]
    public async Task A_migration_whose_server_dies_in_the_middle_is_finished_by_the_next()
    {
        await using var store = new InMemoryStore();
        var isDown = false;
        await using var hook = OutsideServer.Reviewing((_, request) =>
        {
            var objects = request["objects"]!.AsArray()!.Objects.ToList();
            objects.ForEach(obj => obj["apiVersion"] = request["desiredAPIVersion"]);
            var fails = isDown && objects.Exists(obj => obj.Find("metadata", "name")!.AsString() == "b");
            return $"{{result: {{status: {(fails ? "Failure" : "Success")}, message: not now}}, convertedObjects: {request["objects"]}}}";
        });
        await using (var first = await WithThingsAsync(store, $"conversion: {{strategy: Webhook, webhook: {{conversionReviewVersions: [v1], clientConfig: {hook.ClientConfig()}}}}}"))
        {
            (await first.GetAsync("/apis/ex.com/v2/things")).Demand();
            isDown = true;
            (await first.MakeAsync(Migrations, OfThings)).Demand(201);
            await UntilAsync(first, "Running", "not now");
            Assert.Equal(["v2", "v1", "v1"], await StoredAsync(store));
            Assert.Equal("""["v1","v2"]""", (await first.GetAsync(Definitions + "/things.ex.com")).Text("status.storedVersions"));
        }

        isDown = false;
        await using RegistryHarness second = new(store, options: s_on), third = new(store, options: s_on);
        await UntilAsync(second, "Succeeded", "");

        Assert.Equal(["v2", "v2", "v2"], await StoredAsync(store));
        Assert.Equal("""["v2"]""", (await third.GetAsync(Definitions + "/things.ex.com")).Text("status.storedVersions"));
        Assert.Equal("1", (await third.GetAsync("/apis/ex.com/v2/namespaces/default/things/c")).Text("metadata.generation"));
        (await third.MergeAsync(Migrations + "/m/status", """{"status":{"conditions":[]}}""")).Demand(422);
        third.Accept = "application/json;as=Table;v=v1;g=meta.k8s.io";
        Assert.Equal("""["m","things.ex.com","Succeeded"]""", (await third.GetAsync(Migrations)).Text("rows.0.cells"));
    }

    [Fact]
    public async Task One_that_cannot_be_done_fails_and_says_why()
    {
        await using var store = new InMemoryStore();
        await using var api = await WithThingsAsync(store, rule: "self.metadata.name != oldSelf.metadata.name");
        (await api.MakeAsync(Migrations, "{metadata: {name: m}, spec: {resource: {group: ex.com}}}")).Demand(422);
        (await api.MakeAsync(Migrations, "{metadata: {name: m}, spec: {resource: {group: ex.com, resource: others}}}")).Demand(201);
        await UntilAsync(api, "Failed", "others.ex.com does not exist");
        (await api.MergeAsync(Migrations + "/m", """{"spec":{"resource":{"resource":"things"}}}""")).Demand(422);
        (await api.DeleteAsync(Migrations + "/m")).Demand();

        (await api.MakeAsync(Migrations, OfThings)).Demand(201);
        await UntilAsync(api, "Failed", "default/a cannot be written");
        Assert.Equal("""["v1","v2"]""", (await api.GetAsync(Definitions + "/things.ex.com")).Text("status.storedVersions"));
    }

    [Fact]
    public async Task It_does_not_succeed_over_an_object_that_it_cannot_read()
    {
        await using var store = new InMemoryStore();
        await using var api = await WithThingsAsync(store);
        var broken = await store.CommitAsync(Transaction.Create("/registry/ex.com/things/default/broken", "no object"u8.ToArray()), TestContext.Current.CancellationToken);
        Assert.True(broken.Succeeded);

        (await api.MakeAsync(Migrations, OfThings)).Demand(201);
        await UntilAsync(api, "Running", "cannot be read, the first is default/broken");
        Assert.Equal("""["v1","v2"]""", (await api.GetAsync(Definitions + "/things.ex.com")).Text("status.storedVersions"));
    }

    [Theory]
    [InlineData("", "")]
    [InlineData("api/beta=true,certificates.k8s.io/v1beta1=false", "storageversionmigrations")]
    [InlineData("certificates.k8s.io/v1beta1/clustertrustbundles", "clustertrustbundles")]
    [InlineData("apps/v1=false", null)]
    [InlineData("api/beta=yes", null)]
    public void Beta_kinds_are_served_where_they_are_asked_for(string runtimeConfig, string? served)
    {
        string Switch() => string.Join(' ', BuiltInResources.SwitchedOn([runtimeConfig]).Select(d => d.Plural));
        Assert.Equal(served, Record.Exception(Switch) is FormatException ? null : Switch());
    }

    /// <summary>Three objects in v1 of a definition that stores v2 by now.</summary>
    private static async Task<RegistryHarness> WithThingsAsync(InMemoryStore store, string conversion = "", string rule = "true")
    {
        var api = await new RegistryHarness(store, options: s_on).WithNamespaceAsync();
        await DefineAsync("v1");
        foreach (var name in s_names)
        {
            (await api.MakeAsync("/apis/ex.com/v1/namespaces/default/things", $"{{metadata: {{name: {name}}}}}")).Demand(201);
        }

        await DefineAsync("v2");
        return api;

        async Task DefineAsync(string storage)
        {
            string Version(string name) =>
                $"{{name: {name}, served: true, storage: {name == storage}, schema: {{openAPIV3Schema: {{type: object, x-kubernetes-validations: [{{rule: '{rule}'}}]}}}}}}";
            var yaml = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, spec: {group: ex.com, scope: Namespaced, names: {plural: things, kind: Thing}, versions: ["
                + $"{Version("v1")}, {Version("v2")}], {conversion}}}}}";
            (await api.SendAsync("PATCH", Definitions + "/things.ex.com?fieldManager=test", yaml, "application/apply-patch+yaml")).Demand();
            await api.GetAsync(Definitions); // waits for the cache
        }
    }

    private static Task UntilAsync(RegistryHarness api, string type, string message) => Eventually.HoldsAsync(
        async () => await api.GetAsync(Migrations + "/m") is var migration && migration.Has("status.conditions") && ApiNode.Parse(migration.Text("status.conditions")).AsArray()!.Objects
            .Any(c => (c.GetString("type"), c.GetString("status")) == (type, "True") && c.GetString("message")!.Contains(message, StringComparison.Ordinal)),
        $"the migration is {type}: {message}");

    private static Task<string[]> StoredAsync(InMemoryStore store) => Task.WhenAll(s_names.Select(async name =>
        ApiDocument.Parse(Encoding.UTF8.GetString((await store.GetAsync("/registry/ex.com/things/default/" + name, null, default)).Entry!.Value.Span)).ApiVersion.Split('/')[1]));
}
