using Trireme.ApiServer.Tests.Registry;

namespace Trireme.ApiServer.Tests.Admission;

/// <summary>What could never grow is refused at once.</summary>
public sealed class GrowthTests
{
    private const string Namespace = "/api/v1/namespaces/default";

    [Fact]
    public async Task A_pod_is_not_resized_beyond_what_its_node_has()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.PostAsync("/api/v1/nodes", """{"metadata":{"name":"n"},"status":{"allocatable":{"cpu":"2","memory":"1Ki"}}}""")).Demand(201);
        (await api.PostAsync(Namespace + "/pods", """{"metadata":{"name":"p"},"spec":{"nodeName":"n","containers":[{"name":"c","image":"i","resources":{"requests":{"cpu":"1"}}}]}}""")).Demand(201);

        (await ResizeAsync("2")).Demand(200);
        var refused = (await ResizeAsync("2.5")).Demand(403);

        Assert.EndsWith("node didn't have enough allocatable resources: cpu, requested: 2500, allocatable: 2000", refused.Message, StringComparison.Ordinal);
        Assert.Equal("""[{"reason":"NodeCapacity"}]""", refused.Text("details.causes"));

        Task<Answer> ResizeAsync(string cpu) =>
            api.SendAsync("PATCH", Namespace + "/pods/p/resize", $$"""[{"op":"replace","path":"/spec/containers/0/resources/requests/cpu","value":"{{cpu}}"}]""", "application/json-patch+json");
    }

    [Theory]
    [InlineData("true", 200)]
    [InlineData("false", 403)]
    public async Task A_claim_grows_if_its_class_allows_it(string allowed, int code)
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.PostAsync("/apis/storage.k8s.io/v1/storageclasses", $$"""{"metadata":{"name":"s"},"provisioner":"example.com/p","allowVolumeExpansion":{{allowed}}}""")).Demand(201);
        (await api.PostAsync(Namespace + "/persistentvolumeclaims", """
            {"metadata":{"name":"c"},"spec":{"storageClassName":"s","volumeName":"v","accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}}}}
            """)).Demand(201);
        (await api.MergeAsync(Namespace + "/persistentvolumeclaims/c/status", """{"status":{"phase":"Bound"}}""")).Demand(200);

        (await api.MergeAsync(Namespace + "/persistentvolumeclaims/c", """{"metadata":{"labels":{"a":"b"}}}""")).Demand(200);
        (await api.MergeAsync(Namespace + "/persistentvolumeclaims/c", """{"spec":{"resources":{"requests":{"storage":"2Gi"}}}}""")).Demand(code);
    }
}
