using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Import.Restoring;

namespace Trireme.Cluster.Backups;

/// <summary>Gives the claims of a restore their data from a backup.</summary>
public sealed class BackedVolumes(
    IApiClient client,
    BackupContext context,
    BackupRepository repository,
    CopyFinder copies,
    DamageReporter damage
) : IVolumeSource
{
    public VolumePlacement Placement { get; init; } = new(null, null);

    /// <summary>The copy that the user has named, for a single claim.</summary>
    public StoredBackup? Chosen { get; init; }

    public async Task<VolumeRecovery> FindAsync(
        PersistentVolumeClaim saved,
        NamespacedName target,
        CancellationToken cancellationToken
    )
    {
        var found = Chosen is null
            ? await copies.FindAsync(saved.Spec!.VolumeName!, cancellationToken)
            : new(Chosen, Chosen.Manifest?.Warning);
        if (found.Backup is not { } backup)
        {
            // A copy must not take the original's volume, and today's data must not stand in for a damaged backup.
            var kept =
                target == NamespacedName.Of(saved) && !found.IsLost
                    ? await new KeptVolumes(client, context.Time).FindAsync(saved, target, cancellationToken)
                    : null;
            return kept?.Provide is null
                ? new(found.Note!, null)
                : kept with
                {
                    Description = $"{found.Note}, and gets {kept.Description} as that is now",
                };
        }

        var factory = new VolumeFactory(client, context, repository);
        await factory.CheckAsync(backup.RequireManifest().Source, Placement.StorageClass, cancellationToken);
        return new(
            $"its backup of {BackupAnnotations.Format(backup.Name.Taken)}{(found.Note is { } note ? $". {note}" : "")}",
            stop => damage.WatchAsync(() => factory.CreateAsync(backup, target, Placement, stop), stop)
        );
    }
}
