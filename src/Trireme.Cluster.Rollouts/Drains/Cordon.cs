using System.Text;
using System.Text.Json.Nodes;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;

namespace Trireme.Cluster.Drains;

/// <summary>Cordons and marks a node in one write, so that an operator's cordon is never removed.</summary>
internal static class Cordon
{
    public const string Annotation = FailoverAnnotations.CordonedFor;

    public static bool IsOurs(Node node) => node.Spec?.Unschedulable == true && IsMarked(node);

    /// <exception cref="ApiException">A conflict: the Node has changed since it was read.</exception>
    public static Task TakeAsync(IApiClient client, Node node, string purpose, CancellationToken cancellationToken) =>
        node.Spec?.Unschedulable == true ? Task.CompletedTask : SetAsync(client, node, purpose, cancellationToken);

    public static Task ReleaseAsync(IApiClient client, Node node, CancellationToken cancellationToken) =>
        IsMarked(node) ? SetAsync(client, node, null, cancellationToken) : Task.CompletedTask;

    private static bool IsMarked(Node node) => node.Metadata.Annotations?.ContainsKey(Annotation) == true;

    private static Task<Node> SetAsync(
        IApiClient client,
        Node node,
        string? purpose,
        CancellationToken cancellationToken
    )
    {
        var metadata = new JsonObject { ["annotations"] = new JsonObject { [Annotation] = purpose } };
        if (purpose is not null)
        {
            metadata["resourceVersion"] = node.Metadata.ResourceVersion;
        }

        var spec = new JsonObject { ["unschedulable"] = purpose is not null ? JsonValue.Create(true) : null };
        var patch = Encoding.UTF8.GetBytes(new JsonObject { ["metadata"] = metadata, ["spec"] = spec }.ToJsonString());
        return client.PatchAsync<Node>(null, node.Metadata.Name!, Patch.Merge(patch), null, cancellationToken);
    }
}
