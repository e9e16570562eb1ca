using System.Collections.Concurrent;
using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>Finds the copies that no set names, by their times. It reads one manifest for each series, of the thousands that there may be.</summary>
public sealed class BackupIndex
{
    // Beyond these, a series is taken for another cluster's.
    private const int MaxUnreadable = 3;

    private readonly ILookup<string, BackupName> _names;
    private readonly ConcurrentDictionary<string, StoredBackup> _samples = [];
    private string? _refusal;

    private readonly BackupRepository _repository;

    private BackupIndex(BackupRepository repository, List<BackupName> names) =>
        (_repository, _names) = (repository, names.ToLookup(name => name.Series));

    /// <summary>The newest readable backup of each series.</summary>
    public IEnumerable<StoredBackup> Newest => _samples.Values;

    public static async Task<BackupIndex> ReadAsync(BackupRepository repository, CancellationToken cancellationToken)
    {
        var index = new BackupIndex(repository, await repository.ListNamesAsync(null, cancellationToken));
        var options = new ParallelOptions { MaxDegreeOfParallelism = 8, CancellationToken = cancellationToken };
        await Parallel.ForEachAsync(index._names, options, index.SampleAsync);
        return index;
    }

    /// <summary>How many volumes a site has backed up in a period.</summary>
    public int CountBetween(DateTimeOffset after, DateTimeOffset until, Func<string, bool> isSite) =>
        _samples.Count(sample =>
            isSite(sample.Value.Manifest!.Site ?? "")
            && _names[sample.Key].Any(name => name.Taken > after && name.Taken <= until)
        );

    /// <summary>The copies of a PersistentVolume, oldest first.</summary>
    /// <param name="volume">Its name.</param>
    /// <param name="site">Only copies of this site count or, if it has none, those of its predecessors.</param>
    /// <exception cref="BackupException">None was found, but one that could not be read may be this volume's.</exception>
    public List<BackupName> CopiesOf(string volume, BackupSite site)
    {
        var bySite = _samples
            .Values.Where(sample => sample.Manifest!.Source.Volume == volume)
            .ToLookup(sample => sample.Manifest!.Site ?? "");
        var series = site.Lineage.Select(id => bySite[id]).FirstOrDefault(samples => samples.Any()) ?? [];
        var names = series.SelectMany(sample => _names[sample.Name.Series]).OrderBy(name => name.Taken).ToList();
        return names.Count > 0 || _refusal is null
            ? names
            : throw new BackupException($"It is unknown whether the volume {volume} has a backup: {_refusal}");
    }

    private async ValueTask SampleAsync(IGrouping<string, BackupName> series, CancellationToken cancellationToken)
    {
        string? refusal = null;
        foreach (var name in series.Reverse().Take(MaxUnreadable))
        {
            var sample = await _repository.ReadAsync(name, cancellationToken);
            if (sample.Manifest is not null)
            {
                _samples[series.Key] = sample;
                return;
            }

            refusal = sample.Failure == ReadFailure.Refused ? sample.Error : refusal;
        }

        Interlocked.CompareExchange(ref _refusal, refusal, null);
    }
}
