using System.Net;
using k8s;
using k8s.Autorest;
using k8s.Models;
using Trireme.TestKit;

namespace Trireme.Testing.Tests;

/// <summary>What the tests ask a cluster, by the official client.</summary>
internal static class Objects
{
    public const string Widgets = """
        apiVersion: apiextensions.k8s.io/v1
        kind: CustomResourceDefinition
        metadata: {name: widgets.example.org}
        spec:
          group: example.org
          scope: Namespaced
          names: {kind: Widget, plural: widgets}
          versions:
          - name: v1
            served: true
            storage: true
            schema:
              openAPIV3Schema:
                type: object
                properties:
                  spec:
                    type: object
                    x-kubernetes-validations: [{rule: self.size < 10, message: too large}]
                    properties: {size: {type: integer, default: 3}}
        """;

    public static TestClusterOptions ApiOnly { get; } = new() { Controllers = [] };

    public static CancellationToken Stop => TestContext.Current.CancellationToken;

    public static Task<V1ConfigMap> CreateAsync(this IKubernetes client, string name, string value = "1") =>
        client.CoreV1.CreateNamespacedConfigMapAsync(new() { Metadata = new() { Name = name }, Data = new Dictionary<string, string> { ["v"] = value } }, "default", cancellationToken: Stop);

    public static Task<V1ConfigMap> SetAsync(this IKubernetes client, string name, string value) =>
        client.CoreV1.PatchNamespacedConfigMapAsync(new V1Patch(new { data = new { v = value } }, V1Patch.PatchType.MergePatch), name, "default", cancellationToken: Stop);

    public static async Task<string> ValueAsync(this IKubernetes client, string name) => (await client.CoreV1.ReadNamespacedConfigMapAsync(name, "default", cancellationToken: Stop)).Data["v"];

    public static async Task<List<string>> NamesAsync(this IKubernetes client) =>
        [.. (await client.CoreV1.ListNamespacedConfigMapAsync("default", cancellationToken: Stop)).Items.Select(c => c.Name()).Where(name => name != "kube-root-ca.crt")];

    /// <summary>A watch that stands: it has told of the one ConfigMap that there is.</summary>
    public static async Task<IAsyncEnumerator<(WatchEventType Type, V1ConfigMap Object)>> WatchAsync(this IKubernetes client, CancellationToken stop, Action<Exception>? onError = null)
    {
        var events = client.CoreV1.WatchListNamespacedConfigMapAsync("default", onError: onError, cancellationToken: stop).GetAsyncEnumerator(stop);
        Assert.True(await events.MoveNextAsync());
        return events;
    }

    /// <returns>The Status, as it was sent.</returns>
    public static async Task<string> RefusedAsync(HttpStatusCode code, Func<Task> request)
    {
        var refusal = await Assert.ThrowsAsync<HttpOperationException>(request);
        Assert.Equal(code, refusal.Response.StatusCode);
        return refusal.Response.Content;
    }

    public static Task UntilAsync(string what, Func<Task<bool>> holds) => Eventually.HoldsAsync(async () => await holds(), what);
}
