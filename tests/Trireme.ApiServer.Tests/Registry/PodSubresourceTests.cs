using System.Text.Json;

namespace Trireme.ApiServer.Tests.Registry;

public sealed class PodSubresourceTests
{
    private const string Pods = "/api/v1/namespaces/default/pods";
    private const string Both = """{"requests":{"cpu":"10m","memory":"10Mi"},"limits":{"cpu":"20m","memory":"20Mi"}}""";

    [Theory]
    [InlineData("""{"requests":{"cpu":"200m"}}""", 200)]
    [InlineData("""{"requests":{"cpu":"-1"}}""", 422)]
    [InlineData("""{"requests":{"cpu":"2"},"limits":{"cpu":"1"}}""", 422)]
    [InlineData("""{"requests":{"cpu":"100m","ephemeral-storage":"1Gi"}}""", 422)]
    [InlineData("{}", 422)]
    public async Task A_resize_is_checked_as_a_pod_is(string resources, int code)
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.PostAsync(Pods, """{"metadata":{"name":"p"},"spec":{"containers":[{"name":"c","image":"i","resources":{"requests":{"cpu":"100m"}}}]}}""")).Demand(201);
        (await api.SendAsync("PATCH", Pods + "/p/resize", $$"""[{"op":"replace","path":"/spec/containers/0/resources","value":{{resources}}}]""", "application/json-patch+json")).Demand(code);
    }

    [Theory]
    [InlineData("{}", """{"spec":{"containers":[{"name":"c","resources":{"requests":{"memory":"1Mi"}}}]}}""", "Pod QOS Class may not change as a result of resizing")]
    [InlineData(Both, """{"spec":{"containers":[{"name":"c","resources":{"limits":{"memory":null}}}]}}""", "spec.containers[0].resources.limits: Forbidden: resource limits cannot be removed")]
    [InlineData("""{"requests":{"cpu":"1m","memory":"1"}}""", """{"spec":{"containers":[{"name":"c","resources":{"requests":{"cpu":null}}}]}}""", "spec.containers[0].resources.requests: Forbidden: resource requests cannot be removed")]
    [InlineData(Both, """{"spec":{"containers":[{"name":"c","resources":{"requests":{"ephemeral-storage":"3"}}}]}}""", "spec: Forbidden: only cpu and memory resources are mutable")]
    [InlineData(Both, """{"spec":{"containers":[{"name":"c","resizePolicy":[{"resourceName":"cpu","restartPolicy":"RestartContainer"}]}]}}""", "spec: Forbidden: only cpu and memory resources are mutable")]
    [InlineData(Both, """{"spec":{"$setElementOrder/containers":[{"name":"d"},{"name":"c"}],"containers":[{"name":"d","resources":{}},{"name":"c"}]}}""", "spec.containers[0].name: Forbidden: containers may not be renamed or reordered on resize, spec.containers[1].name: Forbidden: containers may not be renamed or reordered on resize")]
    [InlineData(Both, """{"spec":{"containers":[{"name":"e","image":"i"}]}}""", "spec.containers: Forbidden: containers may not be added or removed on resize")]
    public async Task A_resize_that_is_none_is_refused_in_the_words_of_Kubernetes(string resources, string patch, string message)
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        var pod = $$$"""{"metadata":{"name":"p"},"spec":{"containers":[{"name":"c","image":"i","resources":{{{resources}}}},{"name":"d","image":"i"}]}}""";
        (await api.PostAsync(Pods, pod)).Demand(201);
        var refused = (await api.SendAsync("PATCH", Pods + "/p/resize", patch, "application/strategic-merge-patch+json")).Demand(422);
        Assert.Contains(message, refused.Message, StringComparison.Ordinal);
        Assert.Equal(1, (await api.GetAsync(Pods + "/p")).Body.GetProperty("metadata").GetProperty("generation").GetInt64());
    }

    [Fact]
    public async Task A_resize_changes_resources_only_and_makes_a_new_generation()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.PostAsync(Pods, $$$"""
            {"metadata":{"name":"p","generation":100},"spec":{"initContainers":[{"name":"s","image":"i","restartPolicy":"Always"},{"name":"j","image":"i"}],
            "containers":[{"name":"c","image":"i","resources":{{{Both}}}}]}}
            """)).Demand(201);
        var patch = """
            {"metadata":{"labels":{"a":"b"}},"spec":{"activeDeadlineSeconds":5,"initContainers":[{"name":"s","resources":{"requests":{"cpu":"1m"}}},{"name":"j","resources":{"requests":{"cpu":"2m"}}}],
            "containers":[{"name":"c","image":"other","resources":{"requests":{"cpu":"15m"}}}]}}
            """;
        var resized = (await api.SendAsync("PATCH", Pods + "/p/resize", patch, "application/strategic-merge-patch+json")).Demand(200).Body;
        var spec = resized.GetProperty("spec");
        Assert.Equal("15m", spec.GetProperty("containers")[0].GetProperty("resources").GetProperty("requests").GetProperty("cpu").GetString());
        Assert.Equal("i", spec.GetProperty("containers")[0].GetProperty("image").GetString());
        Assert.Equal("1m", spec.GetProperty("initContainers")[0].GetProperty("resources").GetProperty("requests").GetProperty("cpu").GetString());
        Assert.Equal("2m", spec.GetProperty("initContainers")[1].GetProperty("resources").GetProperty("requests").GetProperty("cpu").GetString());
        Assert.False(spec.TryGetProperty("activeDeadlineSeconds", out _));
        Assert.Equal(2, resized.GetProperty("metadata").GetProperty("generation").GetInt64());
        Assert.True(JsonElement.DeepEquals(resized, (await api.GetAsync(Pods + "/p/resize")).Demand(200).Body));
        (await api.SendAsync("PUT", Pods + "/p", resized.ToString().Replace("15m", "16m", StringComparison.Ordinal))).Demand(422);
        (await api.SendAsync("PUT", Pods + "/p/resize", resized.ToString().Replace("15m", "16m", StringComparison.Ordinal))).Demand(200);
    }

    [Fact]
    public async Task The_pod_as_a_whole_can_be_resized()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.PostAsync(Pods, """{"metadata":{"name":"p"},"spec":{"resources":{"requests":{"cpu":"10m"}},"containers":[{"name":"c","image":"i"}]}}""")).Demand(201);
        var resized = (await api.MergeAsync(Pods + "/p/resize", """{"spec":{"resources":{"requests":{"cpu":"20m"}}}}""")).Demand(200).Body;
        Assert.Equal("20m", resized.GetProperty("spec").GetProperty("resources").GetProperty("requests").GetProperty("cpu").GetString());
        (await api.MergeAsync(Pods + "/p/resize", """{"spec":{"resources":null}}""")).Demand(422);
    }

    [Fact]
    public async Task A_file_of_a_node_is_changed_there_only()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.PostAsync(Pods, $$$"""
            {"metadata":{"name":"p","annotations":{"kubernetes.io/config.mirror":"x"}},"spec":{"nodeName":"n","containers":[{"name":"c","image":"i","resources":{{{Both}}}}]}}
            """)).Demand(201);
        var resize = (await api.MergeAsync(Pods + "/p/resize", """{"metadata":{"labels":{"a":"b"}}}""")).Demand(422);
        Assert.Contains("static pods cannot be resized", resize.Message, StringComparison.Ordinal);
        var debug = (await api.MergeAsync(Pods + "/p/ephemeralcontainers", """{"spec":{"ephemeralContainers":[{"name":"debug","image":"i"}]}}""")).Demand(422);
        Assert.Contains("static pods do not support ephemeral containers", debug.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("""{"metadata":{"labels":{"a":"b"},"generation":7}}""", 1)]
    [InlineData("""{"spec":{"activeDeadlineSeconds":5}}""", 2)]
    [InlineData("""{"spec":{"containers":[{"name":"c","image":"other"}]}}""", 2)]
    public async Task What_a_pod_shall_be_counts_its_generation(string patch, int generation)
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.PostAsync(Pods, """{"metadata":{"name":"p","generation":100},"spec":{"containers":[{"name":"c","image":"i"}]}}""")).Demand(201);
        (await api.PostAsync(Pods + "/p/binding", """{"apiVersion":"v1","kind":"Binding","metadata":{"name":"p"},"target":{"kind":"Node","name":"n"}}""")).Demand(201);
        (await api.MergeAsync(Pods + "/p/status", """{"status":{"phase":"Running"}}""")).Demand(200);
        var patched = (await api.SendAsync("PATCH", Pods + "/p", patch, "application/strategic-merge-patch+json")).Demand(200).Body;
        Assert.Equal(generation, patched.GetProperty("metadata").GetProperty("generation").GetInt64());
        (await api.SendAsync("DELETE", Pods + "/p")).Demand(200);
        Assert.Equal(generation + 1, (await api.GetAsync(Pods + "/p")).Body.GetProperty("metadata").GetProperty("generation").GetInt64());
    }

    [Fact]
    public async Task A_binding_ends_the_nomination()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.PostAsync(Pods, """{"metadata":{"name":"p"},"spec":{"containers":[{"name":"c","image":"i"}]}}""")).Demand(201);
        (await api.MergeAsync(Pods + "/p/status", """{"status":{"nominatedNodeName":"other"}}""")).Demand(200);
        (await api.PostAsync(Pods + "/p/binding", """{"apiVersion":"v1","kind":"Binding","metadata":{"name":"p"},"target":{"kind":"Node","name":"n"}}""")).Demand(201);
        Assert.False((await api.GetAsync(Pods + "/p")).Body.GetProperty("status").TryGetProperty("nominatedNodeName", out _));
    }

    [Fact]
    public async Task An_ephemeral_container_comes_to_stay()
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        (await api.PostAsync(Pods, """{"metadata":{"name":"p"},"spec":{"containers":[{"name":"c","image":"i"}]}}""")).Demand(201);
        (await api.MergeAsync(Pods + "/p/ephemeralcontainers", """{"spec":{"ephemeralContainers":[{"name":"c","image":"i"}]}}""")).Demand(422);
        (await api.MergeAsync(Pods + "/p/ephemeralcontainers", """{"spec":{"ephemeralContainers":[{"name":"debug","image":"i"}]}}""")).Demand(200);
        var removed = (await api.MergeAsync(Pods + "/p/ephemeralcontainers", """{"spec":{"ephemeralContainers":null}}""")).Demand(422);
        Assert.Contains("existing ephemeral containers \"debug\" may not be removed", removed.Message, StringComparison.Ordinal);
        (await api.MergeAsync(Pods + "/p/ephemeralcontainers", """{"spec":{"ephemeralContainers":[{"name":"debug","image":"other"}]}}""")).Demand(422);
    }
}
