namespace Trireme.Cluster.Members;

/// <summary>What a node's storage agent publishes on its Node.</summary>
/// <param name="MachineId">The machine's ID.</param>
/// <param name="Token">
/// Changes with a reboot, which may rename devices, and with the loss of the agent's state. Requests and assignments
/// that carry another token are not acted on.
/// </param>
/// <param name="Address">The address that its daemons use.</param>
/// <param name="MissingPackages">Packages that it lacks for running Ceph's daemons.</param>
/// <param name="Disks">Its disks, and the latest refused requests.</param>
/// <param name="Daemons">The daemons that it is set up to run.</param>
public sealed record NodeReport(
    string MachineId,
    string Token,
    string Address,
    string[] MissingPackages,
    DiskReport[] Disks,
    DaemonReport[] Daemons
)
{
    /// <summary>The installed version, such as <c>18.2.7</c>.</summary>
    public string? CephVersion { get; init; }

    /// <summary>Packages that it lacks for mounting volumes, beside Ceph's client.</summary>
    public string[]? MissingMountPackages { get; init; }

    /// <summary>The machine's total memory.</summary>
    public long MemoryBytes { get; init; }

    /// <summary>The Ceph cluster that it belongs to.</summary>
    public Guid? Fsid { get; init; }

    /// <summary>Whether it has its client key, which it gets once the monitors have a quorum.</summary>
    public bool IsClient { get; init; }

    /// <summary>The number of the leader's last assignment that it has accepted.</summary>
    public long Sequence { get; init; }

    /// <summary>Why its monitor is kept stopped, although it could join the quorum.</summary>
    public string? MonitorHold { get; init; }

    /// <summary>Why the agent's last round failed.</summary>
    public string? Error { get; init; }

    public bool Runs(string type) => Daemons.Any(d => d.Type == type);
}

/// <summary>One disk of a node.</summary>
/// <param name="Id">The request's ID and the OSD's UUID.</param>
/// <param name="Path">The device or file.</param>
/// <param name="State">How far it is.</param>
public sealed record DiskReport(Guid Id, string Path, DiskState State)
{
    public bool IsFile { get; init; }

    public long SizeBytes { get; init; }

    public int? Osd { get; init; }

    public string? Error { get; init; }
}

public enum DiskState
{
    Preparing,

    /// <summary>The OSD is created and supervised. Ceph says whether it is up.</summary>
    Ready,

    /// <summary>The request was refused or failed, and is never tried again.</summary>
    Rejected,

    /// <summary>The device or file is gone, or no longer holds this OSD.</summary>
    Missing,

    /// <summary>Never reported; the node remembers it so that a replayed request does nothing.</summary>
    Removed,
}

/// <summary>One daemon of a node.</summary>
/// <param name="Type"><c>mon</c>, <c>mgr</c>, <c>osd</c> or <c>mds</c>.</param>
/// <param name="Id">Its name in Ceph, without the type.</param>
public sealed record DaemonReport(string Type, string Id)
{
    /// <summary>Its process ID, if a package update has replaced the binary that it runs.</summary>
    public int? OutdatedPid { get; init; }
}
