using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>The objects of a backup. <see cref="CopyFinder"/> finds its volumes.</summary>
/// <param name="Name">The snapshot.</param>
/// <param name="Taken">When it was taken.</param>
/// <param name="Manifest">Its settings and files.</param>
/// <param name="Objects">See <see cref="SnapshotObjects"/>.</param>
public sealed record SavedCluster(
    string Name,
    DateTimeOffset Taken,
    SnapshotManifest Manifest,
    IReadOnlyList<(ResourceInfo Resource, ApiDocument Document)> Objects
)
{
    public const string Latest = "latest";

    /// <summary>Null for the latest backup, which takes each volume's newest copy even if that came later.</summary>
    public DateTimeOffset? AsOf { get; init; }

    public BackupSite Site => BackupSite.Parse(Manifest.Files.GetValueOrDefault(BackupSite.FileName));

    public IEnumerable<(PersistentVolumeClaim Claim, PersistentVolume Volume)> Claims =>
        from claim in All<PersistentVolumeClaim>()
        join volume in All<PersistentVolume>() on claim.Spec?.VolumeName equals volume.Metadata.Name
        where claim.Metadata.DeletionTimestamp is null
        select (claim, volume);

    public IEnumerable<T> All<T>()
        where T : class, IKubernetesObject<T> =>
        Objects
            .Where(one => one.Resource.ApiVersion == T.Resource.ApiVersion && one.Resource.Kind == T.Resource.Kind)
            .Select(one => ModelJson.Read<T>(one.Document.ToUtf8()));
}
