using Trireme.Api.Volumes;
using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>The data that a backup has for a volume.</summary>
/// <param name="Backup">A copy with its manifest; null if none can be used.</param>
/// <param name="Note">Why there is none, or why it may not be what the user expects.</param>
public sealed record FoundCopy(StoredBackup? Backup, string? Note)
{
    /// <summary>Whether the backup should have had a copy, which is damaged or gone.</summary>
    public bool IsLost { get; init; }
}

/// <summary>Finds the copies that belong to one backup.</summary>
/// <param name="repository">The target.</param>
/// <param name="catalog">What it holds.</param>
/// <param name="snapshot">The backup's snapshot.</param>
/// <param name="site">The site that took it.</param>
/// <param name="isLatest">Whether a volume's newer copies are preferred, as for the backup called latest.</param>
public sealed class CopyFinder(
    BackupRepository repository,
    BackupCatalog catalog,
    string snapshot,
    BackupSite site,
    bool isLatest
)
{
    private BackupIndex? _index;

    public static CopyFinder Of(BackupRepository repository, BackupCatalog catalog, SavedCluster saved) =>
        new(repository, catalog, saved.Name, saved.Site, saved.AsOf is null);

    /// <param name="volume">The name of a PersistentVolume.</param>
    /// <param name="cancellationToken">Stops reading.</param>
    /// <exception cref="BackupException">The target does not let it be known, which must never pass for "no backup".</exception>
    public async Task<FoundCopy> FindAsync(string volume, CancellationToken cancellationToken)
    {
        var choice = await ChooseAsync(volume, cancellationToken);
        FoundCopy? rejected = null;

        // For the latest backup, older data is better than none.
        var older =
            isLatest && choice.Own is { } own
                ? catalog.Copies[own.Series].Where(copy => copy.Taken < own.Taken).Reverse()
                : [];
        foreach (var name in choice.Newer.Append(choice.Own).OfType<BackupName>().Concat(older))
        {
            var found = await ReadAsync(name, cancellationToken);
            var peers = (found.Backup?.Manifest?.Peers ?? []).Select(BackupName.Parse).OfType<BackupName>().ToList();
            var lacksPeer = peers.Exists(peer =>
                catalog.Copies.Contains(peer.Series) && catalog.DamageOf(peer) is not null
            );
            if (found.Backup is null || (lacksPeer && choice.Newer.Contains(name)))
            {
                rejected ??= found.Backup is null
                    ? found
                    : new(null, "a volume that was taken with it has no usable copy of that time");
                continue;
            }

            string?[] notes =
            [
                rejected is null ? null : $"A newer copy cannot be used: {rejected.Note}",
                name == choice.Own ? choice.Note : null,
                name.Taken < choice.Own?.Taken && peers.Count > 0
                    ? "Its workload's other volumes get NEWER data: name an earlier backup to restore one instant"
                    : null,
                found.Note,
            ];
            return found with
            {
                Note = notes.Any(note => note is not null) ? string.Join(". ", notes.OfType<string>()) : null,
            };
        }

        return rejected is null
            ? new(null, choice.Note ?? "it has no backup")
            : rejected with
            {
                Note = $"{rejected.Note}. An earlier backup may have it",
            };
    }

    /// <summary>The backup's own copy, and for the latest backup the newer ones, whatever is known against them.</summary>
    public async Task<CopyChoice> ChooseAsync(string volume, CancellationToken cancellationToken)
    {
        var backup = await catalog.FindAsync(snapshot, cancellationToken);
        var entry = backup.Set?.Volumes.FirstOrDefault(entry => entry.Volume == volume);
        if (BackupName.Parse(entry?.Copy ?? "") is { } named)
        {
            var newer = catalog.Copies[named.Series].Where(copy => isLatest && copy.Taken > named.Taken).Reverse();
            return new(named, [.. newer], entry!.Problem ?? entry.Omission, entry.Problem is null)
            {
                IsRecorded = true,
            };
        }

        if (entry is not null && !isLatest)
        {
            return new(null, [], entry.Problem ?? $"it has no backup, because {entry.Omission}", entry.Problem is null);
        }

        _index ??= await BackupIndex.ReadAsync(repository, cancellationToken);
        var copies = _index.CopiesOf(volume, site);
        if (isLatest)
        {
            var isLeftOut = entry is { Omission: not null, Problem: null };
            return new(
                copies.FirstOrDefault(),
                [.. copies.Skip(1).Reverse()],
                copies.Count > 0 ? null : entry?.Problem,
                copies.Count > 0 || isLeftOut
            );
        }

        return (copies.FindLast(copy => copy.Taken <= backup.Taken), copies.FirstOrDefault()) switch
        {
            ({ } before, _) => new(before, [], null, IsAsPromised: true),
            (_, { } later) => new(
                later,
                [],
                $"It has no backup from before this one, so its data is NEWER, from {BackupAnnotations.Format(later.Taken)}",
                IsAsPromised: false
            ),
            _ => new(null, [], null, IsAsPromised: false),
        };
    }

    private async Task<FoundCopy> ReadAsync(BackupName name, CancellationToken cancellationToken)
    {
        if (catalog.DamageOf(name) is { } damage)
        {
            return new(null, damage) { IsLost = true };
        }

        return await repository.ReadAsync(name, cancellationToken) switch
        {
            { Manifest: { } manifest } backup => new(backup, manifest.Warning),
            { Failure: ReadFailure.Damaged } backup => new(null, backup.Error) { IsLost = true },
            var backup => throw new BackupException(backup.Error!),
        };
    }
}

/// <summary>The copies of a volume that a backup may use.</summary>
/// <param name="Own">The one that belongs to it.</param>
/// <param name="Newer">Later ones, the newest first.</param>
/// <param name="Note">What is wrong with its own.</param>
/// <param name="IsAsPromised">Whether the backup has the volume's data of its time, or has said that it leaves it out.</param>
public sealed record CopyChoice(BackupName? Own, IReadOnlyList<BackupName> Newer, string? Note, bool IsAsPromised)
{
    /// <summary>Whether a set names its own copy, which is otherwise inferred from the times.</summary>
    public bool IsRecorded { get; init; }
}
