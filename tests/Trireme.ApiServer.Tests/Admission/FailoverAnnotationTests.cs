using Trireme.ApiServer.Tests.Registry;

namespace Trireme.ApiServer.Tests.Admission;

public sealed class FailoverAnnotationTests
{
    [Theory]
    [InlineData("fence", 201)]
    [InlineData("none", 201)]
    [InlineData("Fence", 403)]
    [InlineData("true", 403)]
    public async Task Pods_and_namespaces_accept_only_known_values(string value, int status)
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        var metadata = $$"""{"name":"db","annotations":{"trireme.dev/failover":"{{value}}"} }""";
        var pod = $$"""{"metadata":{{metadata}},"spec":{"containers":[{"name":"c","image":"i"}]} }""";

        (await api.PostAsync("/api/v1/namespaces", $$"""{"metadata":{{metadata}} }""")).Demand(status);
        (await api.PostAsync("/api/v1/namespaces/default/pods", pod)).Demand(status);
    }

    [Theory]
    [InlineData("fence", "StatefulSet", "TriremeFencingGate", true)]
    [InlineData("none", "StatefulSet", "TriremeFencingGate", false)]
    [InlineData("fence", "DaemonSet", "TriremeFencingGate", false)]
    [InlineData("fence", "StatefulSet", "Other", false)]
    public async Task Binding_gates_a_fenced_pod_on_a_node_that_enforces_it(
        string mode,
        string kind,
        string feature,
        bool isGated
    )
    {
        const string Pods = "/api/v1/namespaces/default/pods";
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        var node = $$"""{"metadata":{"name":"n"},"status":{"declaredFeatures":["{{feature}}"]} }""";
        var pod = $$"""
            {"metadata":{"name":"db","annotations":{"trireme.dev/failover":"{{mode}}"},
              "ownerReferences":[{"apiVersion":"apps/v1","kind":"{{kind}}","name":"db","uid":"1","controller":true}]},
             "spec":{"containers":[{"name":"c","image":"i"}]} }
            """;
        (await api.PostAsync("/api/v1/nodes", node)).Demand(201);
        (await api.PostAsync(Pods, pod)).Demand(201);

        (await api.PostAsync(Pods + "/db/binding", """{"metadata":{"name":"db"},"target":{"name":"n"}}""")).Demand(201);

        var metadata = (await api.GetAsync(Pods + "/db")).Demand(200).Body.GetProperty("metadata");
        Assert.Equal(
            isGated,
            metadata.TryGetProperty("labels", out var labels)
                && labels.TryGetProperty("trireme.dev/fencing-gate", out _)
        );
    }
}
