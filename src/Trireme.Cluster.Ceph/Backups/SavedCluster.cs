using Trireme.Api.Documents;
using Trireme.Api.Models;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>A line of <c>trireme backup list</c>.</summary>
/// <param name="Name">The snapshot's, without its ending.</param>
/// <param name="Taken">When that was taken.</param>
/// <param name="Volumes">How many volumes were backed up since the snapshot before it.</param>
public sealed record ListedBackup(string Name, DateTimeOffset Taken, int Volumes);

/// <summary>A whole backup: a snapshot, and for each of its volumes the last backup before it.</summary>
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

    public static async Task<List<ListedBackup>> ListAsync(
        ISnapshotTarget target,
        BackupRepository repository,
        CancellationToken cancellationToken
    )
    {
        var index = await BackupIndex.ReadAsync(repository, cancellationToken);
        var successors = index.Newest.Select(backup => backup.Manifest!.Site).ToHashSet();
        var names = (await target.ListAsync(cancellationToken))
            .Select(snapshot => snapshot.Name)
            .Where(name => SnapshotName.TimeOf(name) is not null);
        var listed = new List<ListedBackup>();
        foreach (var site in names.Order(StringComparer.Ordinal).GroupBy(name => name.Split('-')[0]))
        {
            var (id, previous) = (successors.Contains(site.Key) ? site.Key : "", DateTimeOffset.MinValue);
            foreach (var name in site)
            {
                var taken = SnapshotName.TimeOf(name)!.Value;
                listed.Add(
                    new(
                        name[..^SnapshotName.Ending.Length],
                        taken,
                        index.CountBetween(previous, taken, other => other == id)
                    )
                );
                previous = taken;
            }
        }

        return [.. listed.OrderBy(backup => backup.Taken)];
    }

    public IEnumerable<T> All<T>()
        where T : class, IKubernetesObject<T> =>
        Objects
            .Where(one => one.Resource.ApiVersion == T.Resource.ApiVersion && one.Resource.Kind == T.Resource.Kind)
            .Select(one => ModelJson.Read<T>(one.Document.ToUtf8()));

    /// <summary>Why a volume's backup may not be what the user expects of this one; null if it is.</summary>
    public string? DoubtAbout(StoredBackup volume) =>
        volume.Name.Taken > AsOf
            ? $"It has no backup from before this one, so its data is NEWER, from {BackupAnnotations.Format(volume.Name.Taken)}. {volume.Manifest?.Warning}".TrimEnd()
            : volume.Manifest?.Warning;

    public Task<StoredBackup?> FindVolumeAsync(BackupIndex index, string volume, CancellationToken cancellationToken) =>
        index.FindAsync(volume, Site, AsOf, cancellationToken);
}
