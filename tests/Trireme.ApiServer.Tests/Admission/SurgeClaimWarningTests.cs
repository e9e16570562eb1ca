using Trireme.ApiServer.Tests.Registry;

namespace Trireme.ApiServer.Tests.Admission;

public sealed class SurgeClaimWarningTests
{
    [Theory]
    [InlineData("ReadWriteOnce", "{}", true)]
    [InlineData("ReadWriteOnce", "{type: Recreate}", false)]
    [InlineData("ReadWriteMany", "{}", false)]
    public async Task A_Deployment_that_surges_onto_its_own_claim_gets_a_warning(
        string mode,
        string strategy,
        bool warns
    )
    {
        await using var api = await new RegistryHarness().WithNamespaceAsync();
        var claim =
            $"{{metadata: {{name: data}}, spec: {{accessModes: [{mode}], resources: {{requests: {{storage: 1Gi}}}}}}}}";
        (await api.MakeAsync("/api/v1/namespaces/default/persistentvolumeclaims", claim)).Demand(201);

        var answer = await api.MakeAsync(
            "/apis/apps/v1/namespaces/default/deployments",
            $$"""
            metadata: {name: db}
            spec:
              strategy: {{strategy}}
              selector: {matchLabels: {app: db} }
              template:
                metadata: {labels: {app: db} }
                spec:
                  containers: [{name: db, image: db, volumeMounts: [{name: data, mountPath: /data}]}]
                  volumes: [{name: data, persistentVolumeClaim: {claimName: data} }]
            """
        );

        answer.Demand(201);
        Assert.Equal(
            warns,
            api.Warnings.Any(warning => warning.Contains("still writes to the claim data", StringComparison.Ordinal))
        );
    }
}
