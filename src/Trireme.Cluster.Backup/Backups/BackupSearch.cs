using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>Finds and opens the backup that a user means.</summary>
/// <param name="repository">Where the backups are.</param>
/// <param name="catalog">What is there.</param>
/// <param name="scratch">Holds a decrypted snapshot for a moment.</param>
/// <param name="time">The clock.</param>
public sealed class BackupSearch(
    BackupRepository repository,
    BackupCatalog catalog,
    MachineDirectory scratch,
    TimeProvider time
)
{
    /// <summary>What the names of this site's snapshots begin with; null for whichever site the key opens.</summary>
    public string? Site { get; init; }

    /// <summary>Told when the latest backup is passed over, because its snapshot is known to be damaged.</summary>
    /// <remarks>Without it, none is passed over.</remarks>
    public Action<string>? Warn { get; init; }

    /// <summary>Told the name of a snapshot that turns out to be damaged, and the reason.</summary>
    public Func<string, string, Task>? FoundDamage { get; init; }

    /// <param name="name">A snapshot, or <see cref="SavedCluster.Latest"/>.</param>
    /// <param name="space">The namespace whose objects are read; null for the claims of all.</param>
    /// <param name="isSuitable">The latest backup is the newest that passes, because later ones lack what was deleted.</param>
    /// <param name="cancellationToken">Stops reading.</param>
    /// <exception cref="SnapshotException">There is none, or it is damaged.</exception>
    public async Task<SavedCluster> OpenAsync(
        string name,
        string? space,
        Func<SavedCluster, bool> isSuitable,
        CancellationToken cancellationToken
    )
    {
        var names = catalog.Snapshots.Keys.Select(found => found + SnapshotName.Ending).ToList();
        if (name != SavedCluster.Latest)
        {
            var named = await ReadAsync(
                names.Find(found => found == name || found == name + SnapshotName.Ending) ?? throw NotFound(name),
                space,
                cancellationToken
            );
            return named with { AsOf = named.Taken };
        }

        var latest = await SnapshotLocations.FindLatestAsync(
            repository.Target,
            Site,
            repository.Key,
            IsSkipped,
            cancellationToken
        ) ?? throw NotFound("that this recovery key opens");
        foreach (
            var skipped in names.Where(found =>
                SnapshotName.IsOf(found, latest)
                && IsSkipped(found)
                && SnapshotName.TimeOf(found) > SnapshotName.TimeOf(latest)
            )
        )
        {
            Warn!($"The newer {skipped} is passed over: {catalog.DamageOfSnapshot(skipped)}");
        }

        var newest = await ReadAsync(latest, space, cancellationToken);
        var older = names
            .Where(found =>
                SnapshotName.IsOf(found, latest)
                && !IsSkipped(found)
                && SnapshotName.TimeOf(found) < SnapshotName.TimeOf(latest)
            )
            .OrderDescending(StringComparer.Ordinal);
        foreach (var found in isSuitable(newest) ? [] : older.ToList())
        {
            if (await ReadAsync(found, space, cancellationToken) is var saved && isSuitable(saved))
            {
                return saved;
            }
        }

        return newest;
    }

    private SnapshotException NotFound(string which) =>
        new($"{repository.Place} has no backup {which}: see 'trireme backup list'");

    private bool IsSkipped(string name) => Warn is not null && catalog.DamageOfSnapshot(name) is not null;

    private async Task<SavedCluster> ReadAsync(string name, string? space, CancellationToken cancellationToken)
    {
        try
        {
            return await repository.RetryAsync(() => DownloadAsync(name, space, cancellationToken), cancellationToken);
        }
        catch (SnapshotException error) when (error.IsDamage && FoundDamage is not null)
        {
            await FoundDamage(name, error.Message);
            throw new SnapshotException($"{name}: {error.Message}", error);
        }
    }

    private async Task<SavedCluster> DownloadAsync(string name, string? space, CancellationToken cancellationToken)
    {
        await using var stream = await repository.Target.OpenAsync(name, cancellationToken);
        using var opened = await OpenedSnapshot.OpenAsync(
            name,
            stream,
            repository.Key,
            scratch,
            time,
            cancellationToken
        );
        return new(
            name,
            opened.Header.Created,
            opened.Manifest,
            await SnapshotObjects.ReadAsync(opened, space, time, cancellationToken)
        );
    }
}
