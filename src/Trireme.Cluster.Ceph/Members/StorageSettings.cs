namespace Trireme.Cluster.Members;

/// <summary>The operator's requests. Their existence enables storage; Ceph, not this list, says what exists.</summary>
/// <param name="Disks">Disks to add. The leader drops each request once its node has carried it out or refused.</param>
/// <param name="Removals">Disks and machines to remove. Dropping an unfinished one cancels it.</param>
public sealed record StorageSettings(DiskRequest[] Disks, StorageRemoval[] Removals)
{
    private const int KeptRemovals = 100;

    public static StorageSettings Empty { get; } = new([], []);

    /// <summary>What currently keeps the leader from making progress.</summary>
    public string? Message { get; init; }

    /// <summary>The copies for a new Ceph cluster; null for three. The leader keeps it equal to those that Ceph has.</summary>
    public int? Copies { get; init; }

    /// <summary>Whether <see cref="Copies"/> is a request to change an existing cluster. The leader clears it.</summary>
    public bool ChangesCopies { get; init; }

    /// <summary>Set by the leader: why a broken link between two sides would not be settled. It degrades storage.</summary>
    public string? SideGap { get; init; }

    /// <summary>Adds the request, which also readmits a machine that was removed earlier.</summary>
    public StorageSettings With(DiskRequest disk) =>
        this with
        {
            Disks = [.. Disks.Where(d => d.Id != disk.Id), disk],
            Removals = [.. Removals.Where(r => !(r.IsDone && r.Node == disk.Node))],
        };

    /// <summary>Adds the request, in place of an earlier one for the same target.</summary>
    public StorageSettings With(StorageRemoval removal) =>
        this with
        {
            Removals = [.. Removals.Where(r => !r.HasSameTarget(removal)).TakeLast(KeptRemovals), removal],
        };
}

/// <summary>A request for one OSD.</summary>
/// <param name="Id">New for each request; becomes the OSD's UUID.</param>
/// <param name="Node">The node's name.</param>
/// <param name="Token">The node's current <see cref="NodeReport.Token"/>.</param>
public sealed record DiskRequest(Guid Id, string Node, string Token)
{
    public const long MinimumBytes = 2L << 30;

    /// <summary>A block device, or null for a file.</summary>
    public string? Device { get; init; }

    /// <summary>Whether data on the device may be overwritten. A device that is in use never is.</summary>
    public bool Wipe { get; init; }

    /// <summary>The absolute path of a file that does not exist yet, or null for one in the data directory.</summary>
    public string? File { get; init; }

    /// <summary>The size of the file.</summary>
    public long SizeBytes { get; init; }

    /// <summary>Leaves the file's space unallocated, for labs: an OSD crashes when its file system is full.</summary>
    public bool Sparse { get; init; }
}

/// <summary>A request to remove one OSD, or all daemons of a machine.</summary>
/// <param name="Node">The node's name.</param>
/// <param name="MachineId">Tells the machine from a successor of the same name; empty if it is unknown.</param>
public sealed record StorageRemoval(string Node, string MachineId)
{
    /// <summary>The OSD's UUID, or null for the whole machine.</summary>
    public Guid? Disk { get; init; }

    /// <summary>Accepts two copies and two monitors where no machine can take the third.</summary>
    public bool Force { get; init; }

    /// <summary>Lets older copies serve if the newest writes are only on these disks, which are down.</summary>
    public bool AcceptsDataLoss { get; init; }

    /// <summary>Set by the leader.</summary>
    public bool IsDone { get; init; }

    /// <summary>Set by the leader when waiting cannot help without another machine or disk.</summary>
    public bool IsBlocked { get; init; }

    /// <summary>Set by the leader if it names an empty machine that has taken the name of the lost one.</summary>
    public bool IsOfPredecessor { get; init; }

    /// <summary>Set by the leader: what the removal waits for.</summary>
    public string? Message { get; init; }

    public bool HasSameTarget(StorageRemoval other) =>
        (Node, MachineId, Disk) == (other.Node, other.MachineId, other.Disk);
}
