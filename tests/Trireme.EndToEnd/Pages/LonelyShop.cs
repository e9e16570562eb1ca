namespace Trireme.EndToEnd.Pages;

/// <summary>A workload in which <c>trireme check</c> finds <c>single-replica</c>.</summary>
internal static class LonelyShop
{
    public const string Manifest = """
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: shop}
        spec:
          selector: {matchLabels: {app: shop}}
          template:
            metadata: {labels: {app: shop}}
            spec: {containers: [{name: shop, image: 'localhost/trireme:dev', args: [demo]}]}
        ---
        apiVersion: v1
        kind: Service
        metadata: {name: shop}
        spec: {selector: {app: shop}, ports: [{port: 80, targetPort: 8080}]}
        """;
}
