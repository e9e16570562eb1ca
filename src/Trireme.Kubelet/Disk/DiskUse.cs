namespace Trireme.Kubelet.Disk;

/// <summary>What takes space on a node's disk. Each may have the space of the earlier ones.</summary>
internal enum DiskUse
{
    /// <summary>Images that no container uses, and that a registry can send again.</summary>
    UnusedImages,

    /// <summary>The mirror's copies, which their owners replace on other nodes.</summary>
    ImageCopies,

    /// <summary>The temporary files of backups and drills.</summary>
    Backups,

    /// <summary>Deleted local volumes.</summary>
    Trash,

    /// <summary>The older log files of containers.</summary>
    RotatedLogs,

    /// <summary>Pods and their local volumes.</summary>
    Workloads,
}

/// <summary>An estimate of the space that can be freed on the file system of a directory.</summary>
internal readonly record struct ReclaimableSpace(string Directory, long Bytes)
{
    /// <summary>Whether more may be found in a few minutes.</summary>
    public bool IsIncomplete { get; init; }
}

/// <summary>Holds data that the <see cref="DiskBudget"/> may have deleted.</summary>
internal interface IReclaimable
{
    Task<ReclaimableSpace> MeasureAsync(CancellationToken cancellationToken);

    /// <summary>Deletes the least useful data first, until it is enough or nothing is left.</summary>
    Task FreeAsync(Func<bool> isEnough, CancellationToken cancellationToken);
}
