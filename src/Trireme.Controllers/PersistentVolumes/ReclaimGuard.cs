using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Events;
using Trireme.Client.Informers;
using Trireme.Controllers.Runtime;

namespace Trireme.Controllers.PersistentVolumes;

/// <summary>Keeps a volume Pending if releasing it would delete data that may still be wanted.</summary>
/// <remarks>
/// Provisioners, including those of CSI drivers, delete only Released volumes. The decision is stored in the status,
/// which a manifest cannot set, so applying the manifest again does not undo it.
/// </remarks>
internal sealed class ReclaimGuard
{
    private const string Reason = "VolumeDataKept";
    private const string ByVolume = "named-volume";

    private readonly ControllerContext _context;
    private readonly IEventRecorder _events;
    private readonly AbandonedClaims _abandoned;
    private readonly VolumeLocations _locations;
    private readonly IIndexer<PersistentVolume> _volumes;
    private readonly IIndexer<PersistentVolumeClaim> _claims;

    public ReclaimGuard(ControllerContext context, IEventRecorder events, AbandonedClaims abandoned)
    {
        _context = context;
        _events = events;
        _abandoned = abandoned;
        _locations = new VolumeLocations(context.Informers.For<Node>().Indexer);
        _volumes = context.Informers.For<PersistentVolume>().Indexer;
        _claims = context.Informers.For<PersistentVolumeClaim>().Indexer;
        _claims.AddIndex(ByVolume, static claim => claim.Spec?.VolumeName is { Length: > 0 } name ? [name] : []);
    }

    /// <summary>How often a kept volume is checked and reported again, because events expire.</summary>
    public static TimeSpan ReminderPeriod { get; } = TimeSpan.FromMinutes(10);

    public IEnumerable<PersistentVolumeClaim> ClaimsNaming(PersistentVolume volume) =>
        _claims.ByIndex(ByVolume, volume.Metadata.Name!);

    /// <summary>Returns whether the volume was kept from being released.</summary>
    /// <param name="volume">A volume whose claimRef names a claim that is gone or has another volume.</param>
    /// <param name="namesake">The claim that now has the name in the claimRef.</param>
    /// <param name="cancellationToken">Cancels the writes.</param>
    public async Task<bool> TryKeepAsync(
        PersistentVolume volume,
        PersistentVolumeClaim? namesake,
        CancellationToken cancellationToken
    )
    {
        var waiting = namesake?.Spec?.VolumeName == volume.Metadata.Name ? namesake : null;
        var cause = CauseToKeep(volume, namesake, waiting);
        var isRetained = volume.Spec!.PersistentVolumeReclaimPolicy == PersistentVolumeReclaimPolicy.Retain;
        if (waiting is not null && (cause is not null || isRetained))
        {
            _events.Event(
                waiting,
                "Warning",
                Reason,
                $"The volume is reserved for an earlier claim of this name. {Advice(volume, namesake)}"
            );
        }

        if (cause is null)
        {
            return false;
        }

        var message = $"The data is kept because {cause}. {Advice(volume, namesake)}";
        var kept = volume.Clone();
        if (volume.Status?.Message != message)
        {
            kept.Status = new()
            {
                Phase = PersistentVolumePhase.Pending,
                Reason = Reason,
                Message = message,
            };
            kept = await _context.Client.UpdateStatusAsync(kept, cancellationToken);
        }

        _events.Event(volume, "Warning", Reason, message);

        // The provisioner would remove its finalizer only after deleting the data.
        if (
            kept.Metadata.DeletionTimestamp is not null
            && kept.Metadata.Finalizers?.Remove(VolumeReclaim.Finalizer) == true
        )
        {
            await _context.Client.UpdateAsync(kept, cancellationToken);
        }

        return true;
    }

    private static string Advice(PersistentVolume volume, PersistentVolumeClaim? namesake)
    {
        var name = volume.Metadata.Name;
        var reference = volume.Spec!.ClaimRef!;
        var isWaiting = namesake?.Spec?.VolumeName == name;
        var claimName = namesake is null || isWaiting ? reference.Name : $"{reference.Name}-restored";
        var firstStep = isWaiting
            ? ""
            : $"create the claim {reference.Namespace}/{claimName} with volumeName {name} and ";
        var patch = $$$$"""{"spec":{"claimRef":{"name":"{{{{claimName}}}}","uid":null}}}""";
        return $"To use the data, {firstStep}run: kubectl patch pv {name} -p '{patch}'";
    }

    private string? CauseToKeep(
        PersistentVolume volume,
        PersistentVolumeClaim? namesake,
        PersistentVolumeClaim? waiting
    )
    {
        var claimUid = volume.Spec!.ClaimRef!.Uid!;
        var phase = volume.Status?.Phase;
        var isAtRisk = volume.Spec.PersistentVolumeReclaimPolicy switch
        {
            PersistentVolumeReclaimPolicy.Delete => PersistentVolumeController.IsProvisionedElsewhere(volume),

            // A new claim expects a recycled volume to be empty. The recycler makes the other checks itself.
            PersistentVolumeReclaimPolicy.Recycle => phase == PersistentVolumePhase.Bound
                && waiting is not null
                && VolumeClaims.IsBound(waiting),
            _ => false,
        };
        if (!isAtRisk && volume.Status?.Reason != Reason)
        {
            return null;
        }

        if ((waiting ?? ClaimsNaming(volume).FirstOrDefault(claim => claim.Metadata.Uid != claimUid)) is { } user)
        {
            return $"claim {NamespacedName.Of(user)} names this volume";
        }

        if (phase == PersistentVolumePhase.Released)
        {
            return null;
        }

        // Replicated storage itself deletes data only with its last PersistentVolume.
        var isReplicated = volume.Spec.Csi?.Driver == ReplicatedStorage.Driver;
        if (!isReplicated && _volumes.List().FirstOrDefault(other => _locations.Contains(volume, other)) is { } twin)
        {
            return $"volume {twin.Metadata.Name} also refers to it";
        }

        var isClaimKnown =
            phase == PersistentVolumePhase.Bound || namesake?.Metadata.Uid == claimUid || _abandoned.Contains(claimUid);
        var isPermitted =
            volume.Metadata.Annotations?.GetValueOrDefault(VolumeReclaim.DeleteOrphanAnnotation) == "true";
        return isClaimKnown || isPermitted
            ? null
            : $"the volume's claim is unknown, as after a restore (the annotation {VolumeReclaim.DeleteOrphanAnnotation}=true "
                + "permits its deletion)";
    }
}
