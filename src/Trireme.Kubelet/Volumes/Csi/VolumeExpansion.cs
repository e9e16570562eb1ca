using Grpc.Core;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Kubelet.Plugins;

namespace Trireme.Kubelet.Volumes.Csi;

/// <summary>The node's part in enlarging a volume: when the driver's resizer has made the disk larger and says so in the claim, the file system follows.</summary>
internal sealed class VolumeExpansion(string nodeName, DriverRequests requests, IApiClient client, IEventRecorder events, TimeProvider time)
{
    private const string Storage = "storage";
    private const string NotRequired = "volume.kubernetes.io/node-expansion-not-required";

    /// <summary>Does what the claim waits for, if anything. That the driver fails is told in the claim and in an event; the pod runs on with what it has.</summary>
    /// <param name="volume">A claimed one.</param>
    /// <param name="publication">Where it is published.</param>
    /// <param name="driver">One that can do it.</param>
    /// <param name="known">The size that it has on this node.</param>
    /// <param name="cancellationToken">Ends the calls.</param>
    /// <returns>The size that it has on this node now.</returns>
    public async Task<Quantity> ExpandAsync(PodVolume volume, Publication publication, Driver driver, Quantity known, CancellationToken cancellationToken)
    {
        var name = volume.Claim!.Value;
        if (await client.FindAsync<PersistentVolumeClaim>(name.Namespace, name.Name, cancellationToken) is not { Status: { } status } claim || claim.Spec?.VolumeName != volume.Name)
        {
            return known;
        }

        var state = status.AllocatedResourceStatuses?.GetValueOrDefault(Storage);
        var isAsked = WaitsForNode(status);

        // Of a volume that many nodes write to the first one completes the claim, and the others see that it has grown.
        var isBehind = state is null && SizeOf(status.Capacity) > known && volume.Allows(PersistentVolumeAccessMode.ReadWriteMany)
            && claim.Metadata.Annotations?.ContainsKey(NotRequired) != true;
        if (!isAsked && !isBehind)
        {
            return known;
        }

        var size = SizeOf((await client.GetAsync<PersistentVolume>(null, volume.Name, cancellationToken)).Spec?.Capacity);
        if (state == ClaimResourceStatus.NodeResizePending)
        {
            status.AllocatedResourceStatuses![Storage] = ClaimResourceStatus.NodeResizeInProgress;
            claim = await client.UpdateStatusAsync(claim, cancellationToken);
        }

        try
        {
            var request = await requests.ExpandAsync(volume, publication, driver, size.LongValue, cancellationToken);
            await driver.CallAsync((d, o) => d.NodeExpandVolumeAsync(request, o), cancellationToken);
        }
        catch (Exception e) when (e is DriverException or VolumeException && !cancellationToken.IsCancellationRequested)
        {
            Tell(volume, claim, "Warning", "VolumeResizeFailed", $"NodeExpandVolume.NodeExpandVolume failed for volume \"{volume.Name}\" : {e.Message}");
            if (isAsked && e is DriverException { IsFinal: true } refusal)
            {
                await client.UpdateStatusAsync(Refused(claim, refusal), cancellationToken);
            }

            return known;
        }

        if (isAsked)
        {
            await client.UpdateStatusAsync(Finished(claim, size), cancellationToken);
        }

        Tell(volume, claim, "Normal", "FileSystemResizeSuccessful", $"MountVolume.NodeExpandVolume succeeded for volume \"{volume.Name}\" {nodeName}");
        return size;
    }

    /// <summary>The storage among resources; 0 for none.</summary>
    public static Quantity SizeOf(Dictionary<string, Quantity>? resources) => resources?.GetValueOrDefault(Storage) ?? default;

    /// <summary>Whether a resizer has handed the claim over to the node. Older resizers set only the condition.</summary>
    public static bool WaitsForNode(PersistentVolumeClaimStatus status) =>
        status.AllocatedResourceStatuses?.GetValueOrDefault(Storage) is { } state
            ? state is ClaimResourceStatus.NodeResizePending or ClaimResourceStatus.NodeResizeInProgress
            : status.Conditions?.Exists(c => c.Type == PersistentVolumeClaimConditionType.FileSystemResizePending) == true;

    public static PersistentVolumeClaim Finished(PersistentVolumeClaim claim, Quantity size)
    {
        (claim.Status!.Capacity ??= [])[Storage] = size;
        claim.Status.AllocatedResourceStatuses?.Remove(Storage);
        claim.Status.Conditions?.RemoveAll(c => c.Type is PersistentVolumeClaimConditionType.Resizing or PersistentVolumeClaimConditionType.FileSystemResizePending
            or PersistentVolumeClaimConditionType.ControllerResizeError or PersistentVolumeClaimConditionType.NodeResizeError);
        return claim;
    }

    private PersistentVolumeClaim Refused(PersistentVolumeClaim claim, DriverException refusal)
    {
        // Asking again would not help: the claim's owner may ask for less.
        if (refusal.Code is StatusCode.InvalidArgument or StatusCode.OutOfRange or StatusCode.NotFound)
        {
            (claim.Status!.AllocatedResourceStatuses ??= [])[Storage] = ClaimResourceStatus.NodeResizeInfeasible;
        }

        var conditions = claim.Status!.Conditions ??= [];
        if (conditions.Find(c => c.Type == PersistentVolumeClaimConditionType.NodeResizeError) is not { } condition)
        {
            conditions.Add(condition = new() { Type = PersistentVolumeClaimConditionType.NodeResizeError, Status = ConditionStatus.True, LastTransitionTime = time.GetUtcNow() });
        }

        condition.Message = $"failed to expand pvc with {refusal.Message}";
        return claim;
    }

    private void Tell(PodVolume volume, PersistentVolumeClaim claim, string type, string reason, string message)
    {
        events.Event(volume.Pod, type, reason, message);
        events.Event(claim, type, reason, message);
    }
}
