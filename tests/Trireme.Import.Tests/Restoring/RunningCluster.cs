using Trireme.Testing;

namespace Trireme.Import.Tests.Restoring;

/// <summary>Real controllers and a simulated node, with the definitions of an operator, Argo CD and Flux.</summary>
public sealed class RunningCluster : IAsyncLifetime
{
    public TestCluster Cluster { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        Cluster = await TestCluster.StartAsync(new() { Nodes = 3 });
        await DefineAsync("example.org", "Database");
        await DefineAsync("argoproj.io", "Application");
        await DefineAsync("kustomize.toolkit.fluxcd.io", "Kustomization");
    }

    public ValueTask DisposeAsync() => Cluster.DisposeAsync();

    private Task DefineAsync(string group, string kind) =>
        Cluster.ApplyAsync(
            $$"""
            apiVersion: apiextensions.k8s.io/v1
            kind: CustomResourceDefinition
            metadata: {name: {{kind.ToLowerInvariant()}}s.{{group}} }
            spec:
              group: {{group}}
              scope: Namespaced
              names: {kind: {{kind}}, plural: {{kind.ToLowerInvariant()}}s}
              versions:
                - name: v1
                  served: true
                  storage: true
                  schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true} }
            """
        );
}
