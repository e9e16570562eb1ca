namespace Trireme.Cluster.Snapshots;

/// <summary>When snapshots are taken, and how long they are kept.</summary>
/// <param name="Interval">Time from one to the next; zero for none.</param>
/// <param name="Keep">How many are kept.</param>
/// <param name="KeepFor">How long they are kept; zero for as long as there are not too many.</param>
public sealed record SnapshotRetention(TimeSpan Interval, int Keep, TimeSpan KeepFor)
{
    public const int DefaultKeep = 28;

    private const int MinKeepOnFullDisk = 3;

    /// <summary>Whether a target also keeps older backups by age. A count below the default is a limit that the user chose.</summary>
    public bool KeepsHistory => Keep >= DefaultKeep;

    public bool IsTooOld(DateTimeOffset taken, DateTimeOffset now) => KeepFor > TimeSpan.Zero && now - taken > KeepFor;

    /// <summary>Which of the snapshots in a data directory may go. The newest stays, however old it is.</summary>
    public IReadOnlyList<string> Expired(IEnumerable<string> names, DateTimeOffset now) =>
    [
        .. names.Where(n => SnapshotName.TimeOf(n) is not null).OrderByDescending(SnapshotName.TimeOf)
            .Where((name, index) => index > 0 && (index >= Keep || (KeepFor > TimeSpan.Zero && now - SnapshotName.TimeOf(name) > KeepFor))),
    ];

    /// <summary>The snapshot that a new one replaces on a nearly full disk, so that their number stops growing; null for none.</summary>
    /// <remarks>After the clock was set back, the new one has the oldest name.</remarks>
    public static string? FindReplaced(IReadOnlyCollection<(string Name, long Bytes)> snapshots, string added, DataDisk disk) =>
        snapshots.Count > MinKeepOnFullDisk && disk.IsCrowdedBy(snapshots.Sum(snapshot => snapshot.Bytes))
            ? snapshots.Where(snapshot => snapshot.Name != added).MinBy(snapshot => SnapshotName.TimeOf(snapshot.Name)).Name
            : null;

    /// <summary>Whether the next one is due.</summary>
    /// <param name="last">When the last one was taken; null when there is none.</param>
    /// <param name="now">The time. One from the future, of a clock that was wrong, does not count.</param>
    public bool IsDue(DateTimeOffset? last, DateTimeOffset now) => Interval > TimeSpan.Zero && (last is not { } taken || taken > now || now - taken >= Interval);
}
