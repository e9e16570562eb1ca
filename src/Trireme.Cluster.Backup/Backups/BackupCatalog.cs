using Trireme.Cluster.Snapshots;

namespace Trireme.Cluster.Backups;

/// <summary>What a backup is worth.</summary>
public enum BackupState
{
    /// <summary>It has every volume that it was meant to have, and no damage is known.</summary>
    Good,

    /// <summary>A volume has no copy in it, or an outdated one.</summary>
    Incomplete,

    /// <summary>A part of it is missing or damaged.</summary>
    Damaged,

    /// <summary>A snapshot without a set. Each volume's last copy before it stands in.</summary>
    Unrecorded,

    /// <summary>Its set needs another recovery key.</summary>
    Foreign,
}

/// <summary>A line of <c>trireme backup list</c>.</summary>
/// <param name="Name">The snapshot's, without its ending.</param>
/// <param name="Taken">When that was taken.</param>
/// <param name="State">What it is worth.</param>
/// <param name="Set">Null unless it has a readable one.</param>
/// <param name="Problems">Why it is not good.</param>
public sealed record ListedBackup(
    string Name,
    DateTimeOffset Taken,
    BackupState State,
    BackupSet? Set,
    IReadOnlyList<string> Problems
);

/// <summary>What a target holds at one moment. Lists, checks, restores and retention all judge backups by it.</summary>
public sealed class BackupCatalog
{
    private readonly BackupRepository _repository;
    private readonly HashSet<string> _sets;
    private readonly Dictionary<string, Damage> _damage;
    private readonly HashSet<BackupName> _copies;
    private readonly Dictionary<string, ListedBackup> _read = [];

    private BackupCatalog(
        BackupRepository repository,
        HashSet<string> sets,
        Dictionary<string, long> snapshots,
        List<BackupName> copies,
        Dictionary<string, Damage> damage
    )
    {
        (_repository, _sets, _damage, _copies) = (repository, sets, damage, [.. copies]);
        (Snapshots, Copies) = (snapshots, copies.ToLookup(copy => copy.Series));
    }

    /// <summary>The size of each snapshot, by the name of its backup.</summary>
    public IReadOnlyDictionary<string, long> Snapshots { get; }

    /// <summary>By series, oldest first.</summary>
    public ILookup<string, BackupName> Copies { get; }

    public static string NameOf(string snapshot) =>
        snapshot.EndsWith(SnapshotName.Ending, StringComparison.Ordinal)
            ? snapshot[..^SnapshotName.Ending.Length]
            : snapshot;

    public static DateTimeOffset? TimeOf(string name) => SnapshotName.TimeOf(name + SnapshotName.Ending);

    /// <param name="repository">The target.</param>
    /// <param name="cancellationToken">Stops reading.</param>
    /// <param name="series">Lists only the copies of this one. The states of backups then mean nothing.</param>
    public static async Task<BackupCatalog> ReadAsync(
        BackupRepository repository,
        CancellationToken cancellationToken,
        string? series = null
    )
    {
        // Against the order of writing, so that everything that a listed set names is listed too.
        var sets = await repository.Sets.ListAsync("", cancellationToken);
        var snapshots = await repository.RetryAsync(
            () => repository.Target.ListAsync(cancellationToken),
            cancellationToken
        );
        return new(
            repository,
            [.. sets.Keys.Where(name => TimeOf(name) is not null)],
            snapshots
                .Where(file => SnapshotName.TimeOf(file.Name) is not null)
                .DistinctBy(file => file.Name)
                .ToDictionary(file => NameOf(file.Name), file => file.Bytes),
            await repository.ListNamesAsync(series, cancellationToken),
            await repository.Damage.ListAsync(series ?? "", cancellationToken)
        );
    }

    public bool HasSet(string name) => _sets.Contains(name);

    /// <summary>Why a copy cannot be restored; null if nothing is known against it.</summary>
    public string? DamageOf(BackupName copy)
    {
        if (!_copies.Contains(copy))
        {
            return $"its copy {copy} is missing";
        }

        return _damage.GetValueOrDefault(copy.Series) is { } damage && damage.Affects(copy) ? damage.Reason : null;
    }

    /// <summary>What was recorded against a backup's snapshot.</summary>
    public string? DamageOfSnapshot(string name) => _damage.GetValueOrDefault(NameOf(name))?.Reason;

    /// <summary>Oldest first.</summary>
    public async Task<List<ListedBackup>> ListAsync(CancellationToken cancellationToken)
    {
        var backups = new List<ListedBackup>();
        foreach (var name in _sets.Union(Snapshots.Keys).OrderBy(TimeOf).ThenBy(name => name, StringComparer.Ordinal))
        {
            backups.Add(await FindAsync(name, cancellationToken));
        }

        return backups;
    }

    /// <param name="name">A backup or its snapshot.</param>
    /// <param name="cancellationToken">Stops reading.</param>
    public async Task<ListedBackup> FindAsync(string name, CancellationToken cancellationToken)
    {
        name = NameOf(name);
        return _read.GetValueOrDefault(name) ?? (_read[name] = await JudgeAsync(name, cancellationToken));
    }

    private async Task<ListedBackup> JudgeAsync(string name, CancellationToken cancellationToken)
    {
        var (taken, set) = (TimeOf(name) ?? default, (BackupSet?)null);
        try
        {
            if (_sets.Contains(name) && !_repository.KnownSets.TryGetValue(name, out set))
            {
                set = _repository.KnownSets[name] = await _repository.Sets.ReadJsonAsync(
                    name,
                    RecordJson.Default.BackupSet,
                    cancellationToken
                );
            }
        }
        catch (BackupException error)
        {
            return new(name, taken, error.IsDamage ? BackupState.Damaged : BackupState.Foreign, null, [error.Message]);
        }

        List<string> damage = [.. FindDamage(name, set)];
        List<string> gaps = [.. set?.Problems() ?? []];
        var state = (damage, set, gaps) switch
        {
            ([_, ..], _, _) => BackupState.Damaged,
            (_, null, _) => BackupState.Unrecorded,
            (_, _, [_, ..]) => BackupState.Incomplete,
            _ => BackupState.Good,
        };
        return new(name, taken, state, set, [.. damage, .. gaps]);
    }

    private IEnumerable<string> FindDamage(string name, BackupSet? set)
    {
        if (DamageOfSnapshot(name) is { } recorded)
        {
            yield return recorded;
        }
        else if (set is not null && Snapshots.GetValueOrDefault(name, -1) != set.SnapshotBytes)
        {
            yield return Snapshots.ContainsKey(name) ? "its snapshot has changed in size" : "its snapshot is missing";
        }

        foreach (var volume in set?.Volumes ?? [])
        {
            if (BackupName.Parse(volume.Copy ?? "") is { } copy && DamageOf(copy) is { } reason)
            {
                yield return $"{volume.Name}: {reason}";
            }
        }
    }
}
