using System.Text.Json;
using Trireme.ApiServer.Tests.Registry;
using Trireme.Storage.InMemory;
using Trireme.TestKit;

namespace Trireme.ApiServer.Tests.Admission;

/// <summary>Two servers over one store, both of which keep the status of quotas.</summary>
public sealed class QuotaStatusKeeperTests : IAsyncLifetime
{
    private const string Namespace = "/api/v1/namespaces/default";

    private readonly InMemoryStore _store = new();
    private RegistryHarness _one = null!;
    private RegistryHarness _other = null!;

    public async ValueTask InitializeAsync()
    {
        _one = await new RegistryHarness(_store).WithNamespaceAsync();
        _other = new RegistryHarness(_store);
    }

    [Fact]
    public async Task A_quota_says_what_is_taken_from_its_beginning_and_after_deletions()
    {
        (await _one.PostAsync(Namespace + "/configmaps", """{"metadata":{"name":"before"}}""")).Demand(201);
        (await _one.PostAsync(Namespace + "/resourcequotas", """
            {"metadata":{"name":"q"},"spec":{"hard":{"pods":"5","requests.cpu":"2","configmaps":"9","count/deployments.apps":"3","count/lights.example.com":"1","services.nodeports":"2"}}}
            """)).Demand(201);
        await UsedAsync("""{"pods":"0","requests.cpu":"0","configmaps":"1","count/deployments.apps":"0","count/lights.example.com":"0","services.nodeports":"0"}""");

        (await _one.PostAsync(Namespace + "/pods", Pod("a"))).Demand(201);
        (await _other.PostAsync(Namespace + "/pods", Pod("b"))).Demand(201);
        await UsedAsync("""{"pods":"2","requests.cpu":"500m","configmaps":"1","count/deployments.apps":"0","count/lights.example.com":"0","services.nodeports":"0"}""");

        (await _other.DeleteAsync(Namespace + "/pods/a", """{"gracePeriodSeconds":0}""")).Demand(200);
        (await _one.DeleteAsync(Namespace + "/configmaps/before")).Demand(200);
        await UsedAsync("""{"pods":"1","requests.cpu":"250m","configmaps":"0","count/deployments.apps":"0","count/lights.example.com":"0","services.nodeports":"0"}""");
    }

    [Fact]
    public async Task A_wrong_status_is_put_right_and_a_true_one_is_left_alone()
    {
        (await _one.PostAsync(Namespace + "/resourcequotas", """{"metadata":{"name":"q"},"spec":{"hard":{"pods":"5"}}}""")).Demand(201);
        await UsedAsync("""{"pods":"0"}""");

        (await _one.MergeAsync(Namespace + "/resourcequotas/q/status", """{"status":{"hard":{"pods":"77"},"used":{"pods":"3"}}}""")).Demand(200);
        await UsedAsync("""{"pods":"0"}""");
        Assert.Equal("5", (await _one.GetAsync(Namespace + "/resourcequotas/q"))["status.hard"].GetProperty("pods").GetString());

        var version = (await _one.GetAsync(Namespace + "/resourcequotas/q"))["metadata.resourceVersion"].GetString();
        (await _one.PostAsync(Namespace + "/resourcequotas", """{"metadata":{"name":"later"},"spec":{"hard":{"secrets":"5"}}}""")).Demand(201);
        await UsedAsync("""{"secrets":"0"}""", "later");
        Assert.Equal(version, (await _one.GetAsync(Namespace + "/resourcequotas/q"))["metadata.resourceVersion"].GetString());
    }

    [Fact]
    public async Task A_quota_that_limits_nothing_stops_nobody()
    {
        (await _one.PostAsync(Namespace + "/resourcequotas", """{"metadata":{"name":"a"}}""")).Demand(201);
        (await _one.PostAsync(Namespace + "/resourcequotas", """{"metadata":{"name":"b"},"spec":{"hard":{}}}""")).Demand(201);
        (await _one.PostAsync(Namespace + "/resourcequotas", """{"metadata":{"name":"q"},"spec":{"hard":{"pods":"5"}}}""")).Demand(201);

        await UsedAsync("""{"pods":"0"}""");
    }

    public async ValueTask DisposeAsync()
    {
        await _one.DisposeAsync();
        await _other.DisposeAsync();
        await _store.DisposeAsync();
    }

    private async Task UsedAsync(string expected, string quota = "q")
    {
        var wanted = JsonElement.Parse(expected);
        await Eventually.HoldsAsync(
            async () =>
            {
                var status = (await _one.GetAsync($"{Namespace}/resourcequotas/{quota}")).Body.TryGetProperty("status", out var told) ? told : default;
                return status.ValueKind == JsonValueKind.Object && status.TryGetProperty("used", out var used) && JsonElement.DeepEquals(used, wanted);
            },
            $"the quota's status says {expected}");
    }

    private static string Pod(string name) =>
        $$"""{"metadata":{"name":"{{name}}"},"spec":{"containers":[{"name":"c","image":"i","resources":{"requests":{"cpu":"250m"} } }]} }""";
}
