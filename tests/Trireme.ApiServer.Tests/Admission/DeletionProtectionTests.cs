using Trireme.ApiServer.Tests.Registry;

namespace Trireme.ApiServer.Tests.Admission;

public sealed class DeletionProtectionTests
{
    private const string Shop = "/api/v1/namespaces/shop";
    private const string Claims = Shop + "/persistentvolumeclaims";
    private const string Orders = Claims + "/orders";

    [Theory]
    [InlineData(Shop, Shop, "null")]
    [InlineData(Orders, Orders, "\"false\"")]
    [InlineData(Orders, Claims, "null")]
    [InlineData(Orders, Shop, "null")]
    public async Task A_deletion_is_refused_until_the_protection_is_lifted(string kept, string deleted, string lifted)
    {
        await using var api = await CreateShopAsync();
        (await api.MergeAsync(kept, Protection("\"true\""))).Demand(200);

        var refused = (await api.DeleteAsync(deleted)).Demand(403);
        (await api.DeleteAsync(deleted, """{"gracePeriodSeconds":0,"propagationPolicy":"Orphan"}""")).Demand(403);

        Assert.Contains("remove the annotation trireme.dev/deletion-protection", refused.Message);
        Assert.False((await api.GetAsync(Shop)).Has("metadata.deletionTimestamp"));
        Assert.False((await api.GetAsync(Orders)).Has("metadata.deletionTimestamp"));

        (await api.MergeAsync(kept, Protection(lifted))).Demand(200);
        (await api.DeleteAsync(deleted)).Demand(200);
    }

    [Fact]
    public async Task Protection_does_not_reach_other_objects()
    {
        await using var api = await (await CreateShopAsync()).WithNamespaceAsync("other");
        await CreateClaimAsync(api, "scratch");
        (await api.MergeAsync(Shop, Protection("\"true\""))).Demand(200);
        (await api.MergeAsync(Orders, Protection("\"true\""))).Demand(200);

        (await api.DeleteAsync(Claims + "/scratch")).Demand(200);
        (await api.DeleteAsync("/api/v1/namespaces/other")).Demand(200);
    }

    [Fact]
    public async Task An_annotation_that_would_not_protect_is_refused_or_gets_a_warning()
    {
        await using var api = await CreateShopAsync();
        (await api.PostAsync(Shop + "/configmaps", """{"metadata":{"name":"menu"}}""")).Demand(201);

        (await api.MergeAsync(Orders, Protection("\"yes\""))).Demand(403);

        (await api.MergeAsync(Shop + "/configmaps/menu", Protection("\"true\""))).Demand(200);
        Assert.Contains("protects only namespaces", Assert.Single(api.Warnings));

        (await api.DeleteAsync(Orders)).Demand(200);
        (await api.MergeAsync(Orders, Protection("\"true\""))).Demand(200);
        Assert.Contains("cannot stop a deletion", Assert.Single(api.Warnings));
        (await api.DeleteAsync(Shop)).Demand(200);
    }

    private static string Protection(string json) =>
        $$"""{"metadata":{"annotations":{"trireme.dev/deletion-protection":{{json}} } } }""";

    private static async Task<RegistryHarness> CreateShopAsync()
    {
        var api = await new RegistryHarness().WithNamespaceAsync("shop");
        await CreateClaimAsync(api, "orders");
        return api;
    }

    private static async Task CreateClaimAsync(RegistryHarness api, string name)
    {
        const string Spec = """{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}}}""";
        (await api.PostAsync(Claims, $$"""{"metadata":{"name":"{{name}}"},"spec":{{Spec}} }""")).Demand(201);
    }
}
