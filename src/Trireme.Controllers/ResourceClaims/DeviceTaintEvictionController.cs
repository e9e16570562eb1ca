using Trireme.Api.Devices;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Resource.V1;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;
using ResourceClaim = Trireme.Api.Models.Resource.V1.ResourceClaim;

namespace Trireme.Controllers.ResourceClaims;

/// <summary>Deletes pods whose devices have a NoExecute taint that their claim does not tolerate (KEP-5055).</summary>
internal sealed class DeviceTaintEvictionController : Controller
{
    private const string ByPool = "pool";

    private readonly IIndexer<Pod> _pods;
    private readonly IIndexer<ResourceClaim> _claims;
    private readonly IIndexer<ResourceSlice> _slices;
    private readonly IEventRecorder _events;

    public DeviceTaintEvictionController(ControllerContext context)
        : base("device-taint-eviction-controller", context, 4)
    {
        _events = context.EventRecorder(Name);
        _pods = context.Informers.For<Pod>().Indexer;
        _claims = context.Informers.For<ResourceClaim>().Indexer;
        _slices = context.Informers.For<ResourceSlice>().Indexer;
        _claims.AddIndex(ByPool, claim => claim.AllocatedDevices().Select(DevicePools.IdOf).Distinct());
        _slices.AddIndex(ByPool, slice => [DevicePools.IdOf(slice)]);
        context.Informers.For<Pod>().AddEventHandler(new(OnPod, (_, pod) => OnPod(pod)));
        context.Informers.For<ResourceClaim>().AddEventHandler(new(Enqueue, (_, claim) => Enqueue(claim)));
        context.Informers.For<ResourceSlice>().AddEventHandler(new(OnSlice, (_, slice) => OnSlice(slice), OnSlice));
    }

    internal override async Task<ReconcileResult> ReconcileAsync(
        NamespacedName key,
        CancellationToken cancellationToken
    )
    {
        if (
            _claims.Get(key.Namespace, key.Name) is not { } claim
            || claim.AllocatedDevices().Min(TimeLeft) is not { } left
        )
        {
            return ReconcileResult.Done;
        }

        if (left > TimeSpan.Zero)
        {
            return ReconcileResult.After(left);
        }

        foreach (var consumer in claim.Status?.ReservedFor ?? [])
        {
            if (
                _pods.Get(key.Namespace, consumer.Name!) is { Spec.NodeName.Length: > 0 } pod
                && pod.Metadata.Uid == consumer.Uid
                && pod.IsActive()
            )
            {
                await EvictAsync(pod, key.Name, cancellationToken);
            }
        }

        return ReconcileResult.Done;
    }

    /// <summary>How long the device may still be used; null without a limit.</summary>
    private TimeSpan? TimeLeft(DeviceRequestAllocationResult allocated)
    {
        var now = Time.GetUtcNow();
        return DevicePools
            .Newest(_slices.ByIndex(ByPool, DevicePools.IdOf(allocated)))
            .SelectMany(slice => slice.Devices ?? [])
            .Where(device => device.Name == allocated.Device)
            .SelectMany(DeviceTaints.Of)
            .Where(taint => taint.Effect == DeviceTaintEffect.NoExecute)
            .Min(taint =>
                (taint.TimeAdded ?? now) - now + DeviceTaints.ToleratedBy(allocated.Tolerations).Grace(taint)
            );
    }

    private async Task EvictAsync(Pod pod, string claim, CancellationToken cancellationToken)
    {
        var condition = new PodCondition
        {
            Type = PodConditionType.DisruptionTarget,
            Status = ConditionStatus.True,
            Reason = "DeletionByDeviceTaintManager",
            Message = "Device Taint manager: deleting due to NoExecute taint",
            LastTransitionTime = Time.GetUtcNow(),
        };
        await Client.PatchStatusAsync(new PodStatusPatch(pod, condition), cancellationToken);
        await Client.DeleteAsync<Pod>(
            pod.Metadata.Namespace,
            pod.Metadata.Name!,
            new DeleteRequest(PreconditionUid: pod.Metadata.Uid),
            cancellationToken
        );
        _events.Event(
            pod,
            "Normal",
            "DeviceTaintManagerEviction",
            $"A device of ResourceClaim {claim} has a NoExecute taint"
        );
    }

    private void OnPod(Pod pod)
    {
        if (!pod.UsesResourceClaims())
        {
            return;
        }

        foreach (var name in DeviceClaims.NamesOf(pod))
        {
            Queue.Add(new NamespacedName(pod.Metadata.Namespace!, name));
        }
    }

    private void OnSlice(ResourceSlice slice)
    {
        foreach (var claim in _claims.ByIndex(ByPool, DevicePools.IdOf(slice)))
        {
            Enqueue(claim);
        }
    }
}
