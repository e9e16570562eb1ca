using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>Finds and opens the backup that a user means.</summary>
/// <param name="target">Where the backups are. It stays open.</param>
/// <param name="key">Opens them.</param>
/// <param name="scratch">Holds a decrypted snapshot for a moment.</param>
/// <param name="time">The clock.</param>
public sealed class BackupSearch(ISnapshotTarget target, RecoveryKey key, MachineDirectory scratch, TimeProvider time)
{
    /// <summary>What the names of this site's snapshots begin with; null for whichever site the key opens.</summary>
    public string? Site { get; init; }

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
        var names = (await target.ListAsync(cancellationToken)).Select(snapshot => snapshot.Name).ToList();
        if (name != SavedCluster.Latest)
        {
            var named = await ReadAsync(
                names.Find(found => found == name || found == name + SnapshotName.Ending) ?? throw NotFound(name),
                space,
                cancellationToken
            );
            return named with { AsOf = named.Taken };
        }

        var latest = await SnapshotLocations.FindLatestAsync(target, Site, key, cancellationToken)
            ?? throw NotFound("that this recovery key opens");
        var newest = await ReadAsync(latest, space, cancellationToken);
        var older = names
            .Where(found =>
                SnapshotName.IsOf(found, latest) && SnapshotName.TimeOf(found) < SnapshotName.TimeOf(latest)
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
        new($"{target.Place} has no backup {which}: see 'trireme backup list'");

    private async Task<SavedCluster> ReadAsync(string name, string? space, CancellationToken cancellationToken)
    {
        await using var stream = await target.OpenAsync(name, cancellationToken);
        using var opened = await OpenedSnapshot.OpenAsync(name, stream, key, scratch, time, cancellationToken);
        return new(
            name,
            opened.Header.Created,
            opened.Manifest,
            await SnapshotObjects.ReadAsync(opened, space, time, cancellationToken)
        );
    }
}
