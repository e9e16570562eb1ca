using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Meta.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.PersistentVolumes;

/// <summary>Makes the claims of pods' ephemeral volumes. They belong to their pods, with which the garbage collector removes them.</summary>
internal sealed class EphemeralVolumeController : Controller
{
    /// <summary>Index of pods by the claims that they use.</summary>
    internal const string ByClaim = "claim";

    private readonly ISharedInformer<Pod> _pods;
    private readonly ISharedInformer<PersistentVolumeClaim> _claims;
    private readonly IEventRecorder _events;

    public EphemeralVolumeController(ControllerContext context)
        : base("ephemeral-volume-controller", context, 5)
    {
        _events = context.EventRecorder("ephemeral_volume");
        _pods = context.Informers.For<Pod>();
        _claims = context.Informers.For<PersistentVolumeClaim>();
        _pods.Indexer.AddIndex(ByClaim, ClaimKeys);
        _pods.AddEventHandler(new ResourceEventHandler<Pod>(OnPod, (_, now) => OnPod(now)));
        _claims.AddEventHandler(new ResourceEventHandler<PersistentVolumeClaim>(OnDelete: claim =>
        {
            foreach (var pod in _pods.Indexer.ByIndex(ByClaim, $"{claim.Metadata.Namespace}/{claim.Metadata.Name}"))
            {
                OnPod(pod);
            }
        }));
    }

    internal static IEnumerable<string> ClaimKeys(Pod pod) => VolumeClaims.NamesOf(pod).Select(name => $"{pod.Metadata.Namespace}/{name}");

    internal override async Task<ReconcileResult> ReconcileAsync(NamespacedName key, CancellationToken cancellationToken)
    {
        if (_pods.Indexer.Get(key.Namespace, key.Name) is not { } pod || !NeedsClaims(pod))
        {
            return ReconcileResult.Done;
        }

        foreach (var volume in pod.Spec!.Volumes!.Where(v => v.Ephemeral is not null))
        {
            var name = VolumeClaims.NameOf(pod, volume)!;
            var claim = _claims.Indexer.Get(key.Namespace, name);
            if (claim is null)
            {
                try
                {
                    await Client.CreateAsync(Make(pod, name, volume.Ephemeral!.VolumeClaimTemplate), cancellationToken);
                    continue;
                }
                catch (ApiException e) when (e.IsAlreadyExists)
                {
                    // The cache was behind.
                    claim = await Client.FindAsync<PersistentVolumeClaim>(key.Namespace, name, cancellationToken);
                }
                catch (ApiException e) when (!PodControl.IsNamespaceTerminating(e))
                {
                    _events.Event(pod, "Warning", "FailedBinding", $"ephemeral volume {volume.Name}: create PVC {name}: {e.Message}");
                    throw;
                }
            }

            if (claim is not null && !VolumeClaims.IsMadeFor(claim, pod))
            {
                // When that one is deleted this is called again.
                _events.Event(pod, "Warning", "FailedBinding", $"ephemeral volume {volume.Name}: PVC {key.Namespace}/{name} was not created for pod {key.Namespace}/{key.Name} (pod is not owner)");
            }
        }

        return ReconcileResult.Done;
    }

    private static bool NeedsClaims(Pod pod) =>
        pod.Metadata.DeletionTimestamp is null && !pod.IsTerminal()
        && pod.Spec?.Volumes?.Exists(v => v.Ephemeral is not null) == true;

    private static PersistentVolumeClaim Make(Pod pod, string name, PersistentVolumeClaimTemplate? template) => new()
    {
        Metadata = new ObjectMeta
        {
            Namespace = pod.Metadata.Namespace,
            Name = name,
            Labels = template?.Metadata?.Labels,
            Annotations = template?.Metadata?.Annotations,
            OwnerReferences = [OwnerReferences.ToController(pod)],
        },
        Spec = template?.Spec,
    };

    private void OnPod(Pod pod)
    {
        if (NeedsClaims(pod))
        {
            Enqueue(pod);
        }
    }
}
