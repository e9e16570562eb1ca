using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.PersistentVolumes;

/// <summary>A claim that is deleted stays until no pod on any node names it: the data of a running pod does not vanish under it.</summary>
internal sealed class ClaimProtectionController : ProtectionController<PersistentVolumeClaim>
{
    private readonly ISharedInformer<Pod> _pods;

    public ClaimProtectionController(ControllerContext context)
        : base("persistentvolumeclaim-protection-controller", VolumeClaims.ClaimProtection, context)
    {
        _pods = context.Informers.For<Pod>();
        _pods.Indexer.AddIndex(EphemeralVolumeController.ByClaim, EphemeralVolumeController.ClaimKeys);
        _pods.AddEventHandler(new ResourceEventHandler<Pod>(null, OnPod, EnqueueClaims));
    }

    /// <inheritdoc/>
    protected override async Task<bool> IsUsedAsync(PersistentVolumeClaim obj, CancellationToken cancellationToken)
    {
        if (_pods.Indexer.ByIndex(EphemeralVolumeController.ByClaim, $"{obj.Metadata.Namespace}/{obj.Metadata.Name}").Any(p => Uses(p, obj)))
        {
            return true;
        }

        // The cache may not have heard of a pod that has just been bound.
        var pods = await Client.Confirmed().ListAsync<Pod>(obj.Metadata.Namespace, null, cancellationToken);
        return pods.Items.Any(p => Uses(p, obj));
    }

    /// <summary>Only pods on a node count: a kubelet starts none with a claim that is being deleted.</summary>
    internal static bool Uses(Pod pod, PersistentVolumeClaim claim) =>
        !string.IsNullOrEmpty(pod.Spec?.NodeName)
        && (pod.Spec.Volumes ?? []).Exists(v => VolumeClaims.NameOf(pod, v) == claim.Metadata.Name
            && (v.Ephemeral is null || (!IsShutDown(pod) && VolumeClaims.IsMadeFor(claim, pod))));

    /// <summary>Its kubelet is done with it. It may wait for its claims, as its dependents, to go first: they must not wait for it.</summary>
    private static bool IsShutDown(Pod pod) => pod.Metadata is { DeletionTimestamp: not null, DeletionGracePeriodSeconds: 0 };

    private void OnPod(Pod old, Pod now)
    {
        if (IsShutDown(now))
        {
            EnqueueClaims(now);
        }
    }

    private void EnqueueClaims(Pod pod)
    {
        foreach (var name in VolumeClaims.NamesOf(pod))
        {
            Queue.Add(new NamespacedName(pod.Metadata.Namespace!, name));
        }
    }
}
