using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Client.Trash;
using Trireme.Primitives;

namespace Trireme.Import.Restoring;

/// <summary>Finds a deleted claim's own volume: in the trash, or released with the policy Retain.</summary>
public sealed class KeptVolumes(IApiClient client, TimeProvider time) : IVolumeSource
{
    private static readonly TimeSpan s_releaseTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(250);

    private readonly IApiClient _client = client.Confirmed();
    private readonly TrashClient _trash = new(client);

    public async Task<VolumeRecovery> FindAsync(
        PersistentVolumeClaim saved,
        NamespacedName target,
        CancellationToken cancellationToken
    )
    {
        var (name, start) = (saved.Spec!.VolumeName!, time.GetTimestamp());
        while (await _client.FindAsync<PersistentVolume>(null, name, cancellationToken) is { } live)
        {
            var user = live.Spec?.ClaimRef;
            var isDeleted = live.Metadata.DeletionTimestamp is not null;
            var isReserved =
                new NamespacedName(user?.Namespace ?? "", user?.Name ?? "") == target
                && user?.Uid != saved.Metadata.Uid;
            if (isReserved && !isDeleted && live.Status?.Phase != PersistentVolumePhase.Released)
            {
                return new($"its volume {name}", _ => Task.FromResult(live)) { Volume = name };
            }

            if (await IsInUseAsync(user, cancellationToken))
            {
                return new($"its volume is in use by claim {user!.Namespace}/{user.Name}", null) { Volume = name };
            }

            if (!isDeleted && !IsErased(live))
            {
                return new($"its retained volume {name}", stop => RebindAsync(live, target, stop)) { Volume = name };
            }

            // Its provisioner is about to move it to the trash.
            if (time.GetElapsedTime(start) > s_releaseTimeout)
            {
                return new($"its volume {name} is still being released. Is its node down?", null);
            }

            await Task.Delay(s_pollInterval, time, cancellationToken);
        }

        var listed = (await _trash.ListAsync(cancellationToken)).Entries.LastOrDefault(entry =>
            entry.Document is { Kind: nameof(PersistentVolume) } && entry.Document.Metadata.Name == name
        );
        if (await _trash.ReadAsync(listed is null ? [] : [listed], cancellationToken) is not [var entry])
        {
            return new($"its volume {name} is not in the trash", null);
        }

        var volume = ModelJson.Read<PersistentVolume>(entry.Document.ToUtf8());
        return IsErased(volume) && !BackupCoverage.IsBuiltIn(volume)
            ? new($"the provisioner of its volume {name} has erased it", null)
            : new($"its volume {name} from the trash", stop => RecreateAsync(volume, target, stop)) { Volume = name };
    }

    private static bool IsErased(PersistentVolume volume) =>
        volume.Spec?.PersistentVolumeReclaimPolicy
            is PersistentVolumeReclaimPolicy.Delete
                or PersistentVolumeReclaimPolicy.Recycle;

    private async Task<bool> IsInUseAsync(ObjectReference? user, CancellationToken cancellationToken) =>
        user is { Name: { } name, Uid: [_, ..] }
        && (await _client.FindAsync<PersistentVolumeClaim>(user.Namespace, name, cancellationToken))?.Metadata.Uid
            == user.Uid;

    private async Task<PersistentVolume> RebindAsync(
        PersistentVolume seen,
        NamespacedName claim,
        CancellationToken cancellationToken
    )
    {
        var volume = await _client.GetAsync<PersistentVolume>(null, seen.Metadata.Name!, cancellationToken);
        if (await IsInUseAsync(volume.Spec!.ClaimRef, cancellationToken))
        {
            throw new ConfigurationException($"Another claim has taken the volume {volume.Metadata.Name}");
        }

        volume.Metadata.Annotations?.Remove(BackupAnnotations.RestoredFrom);
        volume.Spec.ClaimRef = new() { Namespace = claim.Namespace, Name = claim.Name };
        return await _client.UpdateAsync(volume, cancellationToken);
    }

    // See VolumeTrash for the order.
    private async Task<PersistentVolume> RecreateAsync(
        PersistentVolume volume,
        NamespacedName claim,
        CancellationToken cancellationToken
    )
    {
        var name = volume.Metadata.Name!;
        volume.Metadata = new()
        {
            Name = name,
            Labels = volume.Metadata.Labels,
            Annotations = volume.Metadata.Annotations,
        };
        volume.Metadata.Annotations?.Remove(VolumeReclaim.DeleteOrphanAnnotation);
        volume.Metadata.Annotations?.Remove(BackupAnnotations.RestoredFrom);
        (volume.Spec!.ClaimRef, volume.Status) = (new() { Namespace = claim.Namespace, Name = claim.Name }, null);
        var created = await _client.CreateAsync(volume, cancellationToken);
        if (await _trash.TryTakeVolumeAsync(name, CancellationToken.None))
        {
            return created;
        }

        await _client.DeleteAsync<PersistentVolume>(null, name, null, CancellationToken.None);
        throw new ConfigurationException($"The volume {name} has just left the trash, and its data may be erased");
    }
}
