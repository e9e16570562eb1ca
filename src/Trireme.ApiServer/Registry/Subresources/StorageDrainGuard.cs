using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Api.Volumes;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Registry.Subresources;

/// <summary>
/// Makes the drain of a node wait while replicated storage needs that node. People and reboot tools take a finished
/// drain as permission to stop the machine, and Ceph's daemons are not pods, so no disruption budget covers them.
/// </summary>
internal static class StorageDrainGuard
{
    /// <exception cref="ApiStatusException">The node is being drained and must not stop yet.</exception>
    public static async Task CheckAsync(
        IResourceReader reader,
        string? nodeName,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        if (string.IsNullOrEmpty(nodeName) || FindStatus(reader) is null)
        {
            return;
        }

        // The cordon and the hold may have been written a moment ago, through another server.
        await reader.WaitUntilCurrentAsync("", "nodes", cancellationToken);
        await reader.WaitUntilCurrentAsync("", "configmaps", cancellationToken);
        if (FindStatus(reader) is { } status)
        {
            Check(reader, nodeName, ModelJson.Read<ConfigMap>(status.Json.Span), time.GetUtcNow());
        }
    }

    private static CachedObject? FindStatus(IResourceReader reader) =>
        reader.Get("", "configmaps", "kube-system", ReplicatedStorage.StatusConfigMap);

    private static void Check(IResourceReader reader, string nodeName, ConfigMap status, DateTimeOffset now)
    {
        if (FindNode(reader, nodeName) is not { Spec.Unschedulable: true } node || !node.IsReady())
        {
            return;
        }

        var report = StorageReport.Of(status, now);
        if (report.ImpactOfLosing([nodeName]) is { } impact)
        {
            throw Refusal(nodeName, impact);
        }

        var others = report.Nodes().ToList();
        if (others.Contains(nodeName) && DrainHold.IsActive(status, report))
        {
            throw Refusal(nodeName, "a Ceph daemon is being restarted or removed");
        }

        var ahead = others.Remove(nodeName) ? others.FindAll(other => GoesFirst(reader, other, nodeName)) : [];
        if (ahead.Count > 0 && report.ImpactOfLosing([nodeName, .. ahead]) is { } joint)
        {
            throw Refusal(nodeName, $"uncordon {string.Join(", ", ahead)} first, because if they all stop, {joint}");
        }
    }

    // A drained node may stop at any moment. Between drains that are still running, the names decide.
    private static bool GoesFirst(IResourceReader reader, string other, string nodeName) =>
        FindNode(reader, other) is { Spec.Unschedulable: true }
        && (string.CompareOrdinal(other, nodeName) < 0 || !HasPodsToEvict(reader, other));

    private static bool HasPodsToEvict(IResourceReader reader, string nodeName) =>
        reader
            .List("", "pods")
            .Where(pod => pod.Field("spec.nodeName") == nodeName)
            .Select(pod => ModelJson.Read<Pod>(pod.Json.Span))
            .Where(pod => pod is { Metadata.DeletionTimestamp: null, Status.Phase: "Running" })
            .Any(pod => pod.Metadata.OwnerReferences?.Exists(owner => owner.Kind is "DaemonSet" or "Node") != true);

    private static Node? FindNode(IResourceReader reader, string name) =>
        reader.Get("", "nodes", null, name) is { } found ? ModelJson.Read<Node>(found.Json.Span) : null;

    private static ApiStatusException Refusal(string nodeName, string reason)
    {
        var message =
            $"Node {nodeName} must not stop yet: {reason}. See 'trireme storage status', "
            + "or drain with --disable-eviction to override.";
        return new(ApiStatus.TooManyRequests(message, retryAfterSeconds: 0));
    }
}
