using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>Finds the backups of volumes. It reads one manifest for each series, of the thousands that there may be.</summary>
public sealed class BackupIndex
{
    // Beyond these, a series is taken for another cluster's.
    private const int MaxUnreadable = 3;

    private readonly BackupRepository _repository;
    private readonly ILookup<string, BackupName> _names;
    private readonly Dictionary<string, StoredBackup> _samples = [];

    private BackupIndex(BackupRepository repository, List<BackupName> names) =>
        (_repository, _names) = (repository, names.ToLookup(name => name.Series));

    /// <summary>The newest readable backup of each series, when it was first read.</summary>
    public IEnumerable<StoredBackup> Newest => _samples.Values;

    /// <param name="repository">The target.</param>
    /// <param name="cancellationToken">Stops reading.</param>
    /// <param name="earlier">An index whose manifests need not be read again.</param>
    public static async Task<BackupIndex> ReadAsync(
        BackupRepository repository,
        CancellationToken cancellationToken,
        BackupIndex? earlier = null
    )
    {
        var index = new BackupIndex(repository, await repository.ListNamesAsync(cancellationToken));
        foreach (var series in index._names)
        {
            var sample = earlier?._samples.GetValueOrDefault(series.Key);
            foreach (var name in series.Reverse().Take(MaxUnreadable).TakeWhile(_ => sample?.Manifest is null))
            {
                sample = await repository.ReadAsync(name, cancellationToken);
            }

            if (sample?.Manifest is not null)
            {
                index._samples[series.Key] = sample;
            }
        }

        return index;
    }

    /// <summary>How many volumes a site has backed up in a period.</summary>
    public int CountBetween(DateTimeOffset after, DateTimeOffset until, Func<string, bool> isSite) =>
        _samples.Count(sample =>
            isSite(sample.Value.Manifest!.Site ?? "")
            && _names[sample.Key].Any(name => name.Taken > after && name.Taken <= until)
        );

    /// <summary>The backup of a PersistentVolume, which may be unreadable; null if there is none.</summary>
    /// <param name="volume">Its name.</param>
    /// <param name="site">Only backups of this site count or, if it has none, those of its predecessors.</param>
    /// <param name="asOf">The last backup until then, or else the first one after it. Null for the newest.</param>
    /// <param name="cancellationToken">Stops reading.</param>
    public async Task<StoredBackup?> FindAsync(
        string volume,
        BackupSite site,
        DateTimeOffset? asOf,
        CancellationToken cancellationToken
    )
    {
        var bySite = _samples
            .Values.Where(sample => sample.Manifest!.Source.Volume == volume)
            .ToLookup(sample => sample.Manifest!.Site ?? "");
        var series = site.Lineage.Select(id => bySite[id]).FirstOrDefault(samples => samples.Any()) ?? [];
        var names = series.SelectMany(sample => _names[sample.Name.Series]).OrderBy(name => name.Taken).ToList();
        var chosen = names.FindLast(name => !(name.Taken > asOf)) ?? names.FirstOrDefault();
        return chosen is null ? null : await _repository.ReadAsync(chosen, cancellationToken);
    }
}
