namespace Trireme.Cluster.Snapshots;

/// <summary>Deletes a site's old snapshots in a data directory, but never the newest good one.</summary>
/// <remarks>
/// A new snapshot has an empty file <c>NAME.unverified</c> beside it until it has passed its test, so a test that fails
/// and one that is killed leave the same state. A snapshot without that file counts as good, like those of older releases.
/// </remarks>
public sealed class LocalSnapshots(ISnapshotTarget target, string site, SnapshotRetention retention, TimeProvider time)
    : IDisposable
{
    private const string MarkEnding = ".unverified";

    private readonly ISnapshotTarget _marks = target.OpenFolder("", MarkEnding);

    public Task MarkUnverifiedAsync(string name, CancellationToken cancellationToken) =>
        _marks.WriteAsync(MarkOf(name), ArraySegment<byte>.Empty, cancellationToken);

    /// <exception cref="SnapshotException">Another command has pruned it meanwhile.</exception>
    public async Task MarkGoodAsync(string name, CancellationToken cancellationToken)
    {
        await _marks.DeleteAsync(MarkOf(name), cancellationToken);
        if (await target.ListAsync(name, cancellationToken) is [])
        {
            throw new SnapshotException($"{name} was deleted during its test: take another snapshot");
        }
    }

    /// <summary>The snapshots that are past their retention.</summary>
    /// <param name="added">One that was just taken. It stays, even if the clock was set back and its name is the oldest.</param>
    /// <param name="cancellationToken">Stops listing.</param>
    public async Task<List<string>> FindExpiredAsync(string? added, CancellationToken cancellationToken)
    {
        var snapshots = await ListAsync(cancellationToken);
        var newestGood = snapshots.FindLast(snapshot => snapshot.IsGood)?.Name;
        return
        [
            .. retention
                .Expired(snapshots.Select(snapshot => snapshot.Name), time.GetUtcNow())
                .Where(name => name != newestGood && name != added),
        ];
    }

    /// <summary>The snapshot that a new one replaces on a nearly full disk. Only a good one replaces a good one.</summary>
    public async Task<string?> FindReplacedAsync(string added, DataDisk disk, CancellationToken cancellationToken)
    {
        var snapshots = await ListAsync(cancellationToken);
        var sizes = snapshots.ConvertAll(snapshot => (snapshot.Name, snapshot.Bytes));
        if (SnapshotRetention.FindReplaced(sizes, added, disk) is not { } oldest)
        {
            return null;
        }

        var unverified = snapshots.Where(snapshot => !snapshot.IsGood).Select(snapshot => snapshot.Name).ToList();
        return unverified.Count == 0 ? oldest : unverified.Find(name => name != added);
    }

    public async Task DeleteAsync(string name, CancellationToken cancellationToken)
    {
        // In the other order, a crash would leave an unverified snapshot that counts as good.
        await target.DeleteAsync(name, cancellationToken);
        await _marks.DeleteAsync(MarkOf(name), cancellationToken);
    }

    public void Dispose()
    {
        _marks.Dispose();
        target.Dispose();
    }

    private static string MarkOf(string name) => Path.ChangeExtension(name, MarkEnding);

    /// <summary>Oldest first.</summary>
    private async Task<List<Snapshot>> ListAsync(CancellationToken cancellationToken)
    {
        var files = await target.ListAsync(cancellationToken);
        var marks = (await _marks.ListAsync(cancellationToken)).Select(mark => mark.Name).ToHashSet();
        return
        [
            .. files
                .Where(file => SnapshotName.IsOf(file.Name, site))
                .OrderBy(file => SnapshotName.TimeOf(file.Name))
                .Select(file => new Snapshot(file.Name, file.Bytes, IsGood: !marks.Contains(MarkOf(file.Name)))),
        ];
    }

    private sealed record Snapshot(string Name, long Bytes, bool IsGood);
}
