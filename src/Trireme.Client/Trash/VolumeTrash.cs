using Trireme.Api.Models.Core.V1;

namespace Trireme.Client.Trash;

/// <summary>A provisioner's volumes whose PersistentVolumes it has deleted, and whose data it still has.</summary>
public interface IDeletedVolumes
{
    /// <summary>The names of their PersistentVolumes, oldest first.</summary>
    Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken);

    /// <summary>A PersistentVolume that refers to the data, from a read that the datastore has confirmed.</summary>
    Task<PersistentVolume?> FindUserAsync(string name, CancellationToken cancellationToken);

    /// <summary>Whether a volume can stay until it leaves the trash. It cannot if space is short.</summary>
    Task<bool> CanStayAsync(string name, CancellationToken cancellationToken);

    /// <summary>Stops counting a volume as deleted.</summary>
    Task KeepAsync(string name, CancellationToken cancellationToken);

    Task EraseAsync(string name, CancellationToken cancellationToken);
}

/// <summary>Erases a deleted volume's data once its PersistentVolume has left the API server's trash.</summary>
/// <remarks>
/// So retention and purging have one place. <c>undelete</c> creates the PersistentVolume and then takes it out of the
/// trash. This does both in the opposite order, so at least one of the two notices the other.
/// </remarks>
public sealed class VolumeTrash(IApiClient client, IDeletedVolumes volumes)
{
    private readonly TrashClient _trash = new(client);

    /// <summary>Returns how many volumes remain.</summary>
    public async Task<int> SweepAsync(CancellationToken cancellationToken)
    {
        var deleted = await volumes.ListAsync(cancellationToken);
        var inTrash = deleted.Count == 0 ? [] : await _trash.ListVolumesAsync(cancellationToken);
        var remaining = 0;
        foreach (var name in deleted)
        {
            var isWaiting = inTrash.Contains(name) && await volumes.CanStayAsync(name, cancellationToken);
            remaining += isWaiting || !await TrySettleAsync(name, inTrash.Contains(name), cancellationToken) ? 1 : 0;
        }

        return remaining;
    }

    private async Task<bool> TrySettleAsync(string name, bool isInTrash, CancellationToken cancellationToken)
    {
        if (await volumes.FindUserAsync(name, cancellationToken) is { } user)
        {
            var isLeaving =
                user.Spec?.PersistentVolumeReclaimPolicy == PersistentVolumeReclaimPolicy.Delete
                && user.Status?.Phase == PersistentVolumePhase.Released;
            await (isLeaving ? Task.CompletedTask : volumes.KeepAsync(name, cancellationToken));
            return !isLeaving;
        }

        if (isInTrash)
        {
            await _trash.TryTakeVolumeAsync(name, cancellationToken);
        }

        // The object may have entered the trash since the first list, or have come back from it.
        if (
            (await _trash.ListVolumesAsync(cancellationToken)).Contains(name)
            || await volumes.FindUserAsync(name, cancellationToken) is not null
        )
        {
            return false;
        }

        await volumes.EraseAsync(name, cancellationToken);
        return true;
    }
}
