using Trireme.Api;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Api.Volumes;
using Trireme.ApiServer.Requests;

namespace Trireme.ApiServer.Admission;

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
        var isDraining = FindNode(reader, nodeName) is { Spec.Unschedulable: true } node && node.IsReady();
        if (isDraining && WhyNeeded(reader, nodeName, time.GetUtcNow()) is { } reason)
        {
            throw Refusal(nodeName, reason);
        }
    }

    /// <summary>Why the node must not stop, according to the caches; null if it may.</summary>
    public static string? WhyNeeded(IResourceReader reader, string nodeName, DateTimeOffset now)
    {
        if (FindStatus(reader) is not { } cached)
        {
            return null;
        }

        var status = ModelJson.Read<ConfigMap>(cached.Json.Span);
        var report = StorageReport.Of(status, now);
        if (report.ImpactOfLosing([nodeName]) is { } impact)
        {
            return impact;
        }

        var others = report.Nodes().ToList();
        if (!others.Remove(nodeName))
        {
            return null;
        }

        if (DrainHold.IsActive(status, report))
        {
            return "a Ceph daemon is being restarted or removed";
        }

        var ahead = others.FindAll(other => GoesFirst(reader, other, nodeName));
        return report.ImpactOfLosing([nodeName, .. ahead]) is { } joint
            ? $"uncordon {string.Join(", ", ahead)} first, because if they all stop, {joint}"
            : null;
    }

    private static CachedObject? FindStatus(IResourceReader reader) =>
        reader.Get("", "configmaps", "kube-system", ReplicatedStorage.StatusConfigMap);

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
