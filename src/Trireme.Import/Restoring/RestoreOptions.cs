using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Import.Restoring.Copies;

namespace Trireme.Import.Restoring;

/// <summary>An object from the trash or from a snapshot.</summary>
public sealed record SavedObject(ResourceInfo Resource, ApiDocument Document);

/// <summary>How saved objects return to their cluster.</summary>
public sealed record RestoreOptions
{
    /// <summary>Another namespace for the objects of the one that they come from.</summary>
    public (string From, string To)? Move { get; init; }

    /// <summary>Another name for the only claim among them.</summary>
    public string? ClaimName { get; init; }

    /// <summary>Whether existing objects are overwritten, and existing claims get the saved data.</summary>
    public bool Replace { get; init; }

    /// <summary>Whether the objects come from the trash. Then a claim that exists again stands in the way.</summary>
    public bool IsUndoingDeletion { get; init; }

    /// <summary>Whether a claim whose data is gone gets an empty volume.</summary>
    public bool AllowEmptyVolumes { get; init; }

    /// <summary>Whether workloads that are newer than the saved objects may run on the restored data.</summary>
    public bool StartNewer { get; init; }

    /// <summary>Whether the restore proceeds although Argo CD or Flux seems able to undo it.</summary>
    public bool IgnoreGitOps { get; init; }

    /// <summary>The protections that a copy goes without.</summary>
    public CopyAccess CopyAccess { get; init; }

    /// <summary>When the backup was taken. One from the middle of an unfinished restore is refused.</summary>
    public DateTimeOffset? SavedAt { get; init; }

    /// <summary>The choices that shape the volumes, such as their class. A repeated run with others fills them again.</summary>
    public string Placement { get; init; } = "";

    /// <summary>How long to wait for deletions to finish, and for webhooks to answer.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromMinutes(5);
}

/// <summary>Where a claim's data comes from.</summary>
/// <param name="Description">For the plan: the source, or why there is none.</param>
/// <param name="Provide">Reserves a volume with the data for the claim. Null if there is no data.</param>
public sealed record VolumeRecovery(string Description, Func<CancellationToken, Task<PersistentVolume>>? Provide)
{
    /// <summary>The existing volume that holds the data. Null if one is filled for it.</summary>
    public string? Volume { get; init; }
}

/// <summary>Finds the data of saved claims. It changes nothing until a <see cref="VolumeRecovery"/> is used.</summary>
public interface IVolumeSource
{
    /// <param name="saved">A claim that was bound, under its original name.</param>
    /// <param name="target">The claim that is to get the data.</param>
    /// <param name="cancellationToken">Stops the search.</param>
    Task<VolumeRecovery> FindAsync(
        PersistentVolumeClaim saved,
        NamespacedName target,
        CancellationToken cancellationToken
    );
}
