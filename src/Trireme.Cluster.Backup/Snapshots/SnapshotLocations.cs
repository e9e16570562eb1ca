using Trireme.Primitives;

namespace Trireme.Cluster.Snapshots;

/// <summary>Where a command keeps and finds snapshots: a target, and the data directory while that target fails.</summary>
public sealed class SnapshotLocations : IDisposable
{
    // Opened on first use, so that missing credentials count as a failure of the target like any other.
    private readonly Lazy<ISnapshotTarget> _primary;
    private readonly bool _isBorrowed;

    private SnapshotLocations(MachineDirectory directory, string? place, bool hasFallback, TimeProvider time)
    {
        _primary = new(() => SnapshotTargets.Open(directory, place, time));
        Fallback = hasFallback ? SnapshotTargets.Open(directory, null, time) : null;
    }

    private SnapshotLocations(ISnapshotTarget target) => (_primary, _isBorrowed) = (new(target), true);

    /// <exception cref="SnapshotException">Its address is invalid, or it has no credentials.</exception>
    public ISnapshotTarget Primary => _primary.Value;

    public ISnapshotTarget? Fallback { get; }

    /// <summary>Runs before the primary target is listed. Its failure counts as one of that target.</summary>
    public Func<ISnapshotTarget, CancellationToken, Task>? CheckPrimary { get; set; }

    /// <summary>Snapshots that are never the latest.</summary>
    private Func<string, bool> IsSkipped { get; init; } = _ => false;

    /// <summary>The setting <c>snapshotTarget</c>, with a fallback unless it is the data directory itself.</summary>
    public static SnapshotLocations Configured(MachineDirectory directory, string? setting, TimeProvider time) =>
        new(directory, setting, hasFallback: setting is not null && setting.TrimEnd('/') != directory.Snapshots, time);

    /// <summary>A place that the user named, and no other.</summary>
    public static SnapshotLocations Only(MachineDirectory directory, string place, TimeProvider time) =>
        new(directory, place, hasFallback: false, time);

    /// <summary>The name of the newest snapshot that a key opens, in a target that stays open.</summary>
    public static async Task<string?> FindLatestAsync(
        ISnapshotTarget target,
        string? site,
        RecoveryKey key,
        Func<string, bool> isSkipped,
        CancellationToken cancellationToken
    )
    {
        using var locations = new SnapshotLocations(target) { IsSkipped = isSkipped };
        return (await locations.FindLatestAsync(site, default, _ => { }, cancellationToken, key))?.Name;
    }

    /// <summary>Lists both places, by name. A failure of the primary target is thrown if there is no fallback.</summary>
    /// <returns>The snapshots, and why those of the primary target are missing, if they are.</returns>
    public async Task<(IReadOnlyList<LocatedSnapshot> Snapshots, string? Error)> ListAsync(
        CancellationToken cancellationToken
    )
    {
        var local = await ListAsync(Fallback, cancellationToken);
        try
        {
            await (CheckPrimary?.Invoke(Primary, cancellationToken) ?? Task.CompletedTask);
            var all = local.Concat(await ListAsync(Primary, cancellationToken));
            return ([.. all.OrderBy(s => s.Name, StringComparer.Ordinal)], null);
        }
        catch (Exception e) when (Fallback is not null && ExpectedFailure.Is(e))
        {
            return (local, e.Message);
        }
    }

    /// <summary>Finds a snapshot by name. A local one is found without waiting for the primary target.</summary>
    public async Task<LocatedSnapshot?> FindAsync(string name, CancellationToken cancellationToken)
    {
        bool Matches(LocatedSnapshot snapshot) => snapshot.Name == name || snapshot.Name == name + SnapshotName.Ending;
        return (await ListAsync(Fallback, cancellationToken)).Find(Matches)
            ?? (await ListAsync(Primary, cancellationToken)).Find(Matches);
    }

    /// <summary>Finds the newest snapshot that was not taken by a restore.</summary>
    /// <param name="cluster">The pin of the cluster's CA; null for any cluster.</param>
    /// <param name="recent">While the primary target fails, a local snapshot older than this is refused.</param>
    /// <param name="warn">Told when the primary target may have a newer one.</param>
    /// <param name="cancellationToken">Cancels the search.</param>
    /// <param name="key">If given, only snapshots that this key opens count.</param>
    /// <exception cref="SnapshotException">Two sites of the cluster have been taking snapshots.</exception>
    public async Task<LocatedSnapshot?> FindLatestAsync(
        string? cluster,
        DateTimeOffset recent,
        Action<string> warn,
        CancellationToken cancellationToken,
        RecoveryKey? key = null
    )
    {
        var (all, error) = await ListAsync(cancellationToken);
        var own = all.Where(s =>
            cluster is null ? SnapshotName.TimeOf(s.Name) is not null : SnapshotName.IsOf(s.Name, cluster)
        );
        var newestFirst = own.Where(s => !IsSkipped(s.Name))
            .OrderByDescending(s => SnapshotName.TimeOf(s.Name))
            .ToList();
        foreach (var snapshot in newestFirst)
        {
            var header = await ReadHeaderAsync(snapshot, cancellationToken);
            if (
                header.Reason == SnapshotHeader.BeforeRestore
                || (key is not null && key.For(header.Key).Id != header.Key)
            )
            {
                continue;
            }

            await RefuseRivalAsync(snapshot, header, newestFirst, cancellationToken);

            if (error is not null)
            {
                var doubt = $"{error}. It may hold a newer snapshot than the local {snapshot.Name}";
                if (header.Created < recent)
                {
                    throw new SnapshotException($"{doubt}: specify that name to use it anyway");
                }

                warn(doubt);
            }

            return snapshot;
        }

        return error is null ? null : throw new SnapshotException(error);
    }

    public void Dispose()
    {
        Fallback?.Dispose();
        if (_primary.IsValueCreated && !_isBorrowed)
        {
            Primary.Dispose();
        }
    }

    private static async Task<SnapshotHeader> ReadHeaderAsync(
        LocatedSnapshot snapshot,
        CancellationToken cancellationToken
    )
    {
        await using var stream = await snapshot.Target.OpenAsync(snapshot.Name, cancellationToken);
        return await SnapshotArchive.ReadHeaderAsync(stream, cancellationToken);
    }

    // If an old site has returned, or a restore was rehearsed, the newest snapshot may be of the wrong one.
    private static async Task RefuseRivalAsync(
        LocatedSnapshot newest,
        SnapshotHeader header,
        List<LocatedSnapshot> newestFirst,
        CancellationToken cancellationToken
    )
    {
        var sites = newestFirst.ToLookup(snapshot => snapshot.Name.Split('-')[0]);
        var own = sites[newest.Name.Split('-')[0]].ToList();
        foreach (var rival in sites.Select(site => site.First()).Except(own))
        {
            if (
                SnapshotName.TimeOf(rival.Name) > SnapshotName.TimeOf(own[^1].Name)
                && (await ReadHeaderAsync(rival, cancellationToken)).Cluster == header.Cluster
            )
            {
                throw new SnapshotException(
                    $"Two sites of this cluster have taken snapshots: name {newest.Name} or {rival.Name}"
                );
            }
        }
    }

    private static async Task<List<LocatedSnapshot>> ListAsync(
        ISnapshotTarget? target,
        CancellationToken cancellationToken
    ) =>
        target is null
            ? []
            :
            [
                .. (await target.ListAsync(cancellationToken)).Select(s => new LocatedSnapshot(
                    target,
                    s.Name,
                    s.Bytes
                )),
            ];
}

/// <summary>A snapshot and the target that holds it.</summary>
public sealed record LocatedSnapshot(ISnapshotTarget Target, string Name, long Bytes);
