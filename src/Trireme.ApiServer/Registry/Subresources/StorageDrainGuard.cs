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
    public static void Check(IResourceReader reader, string? nodeName, DateTimeOffset now)
    {
        if (
            string.IsNullOrEmpty(nodeName)
            || reader.Get("", "configmaps", "kube-system", ReplicatedStorage.StatusConfigMap) is not { } status
        )
        {
            return;
        }

        var node = reader.Get("", "nodes", null, nodeName) is { } found ? ModelJson.Read<Node>(found.Json.Span) : null;
        var isDraining = node is { Spec.Unschedulable: true } && node.IsReady();
        var report = StorageReport.Of(ModelJson.Read<ConfigMap>(status.Json.Span), now);
        if (isDraining && report.ImpactOfLosing([nodeName]) is { } impact)
        {
            var message =
                $"Node {nodeName} must not stop yet: {impact}. See 'trireme storage status', "
                + "or drain with --disable-eviction to override.";
            throw new ApiStatusException(ApiStatus.TooManyRequests(message, retryAfterSeconds: 0));
        }
    }
}
