namespace Trireme.Cluster.Backups;

/// <summary>A whole backup. It is written last, as <c>sets/NAME.set</c>, where NAME is that of its snapshot.</summary>
/// <param name="Site">The <see cref="Snapshots.BackupSite"/> that took it.</param>
/// <param name="SnapshotBytes">The size of the snapshot in the target.</param>
/// <param name="Volumes">Every bound claim, and every other place on the nodes where pods keep data.</param>
public sealed record BackupSet(string Site, long SnapshotBytes, IReadOnlyList<SetVolume> Volumes)
{
    /// <summary>The start of the round that it was written for, if that was slow and has two.</summary>
    public DateTimeOffset? Round { get; init; }

    /// <summary>Why the snapshot is not proven, although it was tried.</summary>
    public string? SnapshotProblem { get; init; }

    /// <summary>Until when Object Lock protects all of it.</summary>
    public DateTimeOffset? LockedUntil { get; init; }

    /// <summary>Why it is not complete; empty if it is.</summary>
    public IEnumerable<string> Problems() =>
        Volumes
            .Where(volume => volume.Problem is not null)
            .Select(volume => $"{volume.Name}: {volume.Problem}")
            .Concat(SnapshotProblem is null ? [] : [SnapshotProblem]);

    /// <summary>What was not meant to be saved.</summary>
    public IEnumerable<string> LeftOut() =>
        Volumes.Where(volume => volume.Omission is not null).Select(volume => $"{volume.Name}: {volume.Omission}");
}

/// <summary>A volume in a <see cref="BackupSet"/>.</summary>
/// <param name="Name">The claim as NAMESPACE/NAME, or the workload that uses a host path.</param>
/// <param name="Volume">The PersistentVolume; null for a host path.</param>
/// <param name="Copy">The <see cref="BackupName"/> of its data; null if there is none.</param>
public sealed record SetVolume(string Name, string? Volume, string? Copy)
{
    /// <summary>Why it has no copy, or only one from an earlier backup.</summary>
    public string? Problem { get; init; }

    /// <summary>Why it is not backed up at all.</summary>
    public string? Omission { get; init; }

    /// <summary>Why its copy may be inconsistent.</summary>
    public string? Warning { get; init; }
}
