using Trireme.Api;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Members;

/// <summary>The leader's instructions for one node, in a Secret that no other node may read.</summary>
/// <param name="Token">The <see cref="NodeReport.Token"/> that they answer.</param>
/// <param name="Cluster">The cluster.</param>
/// <param name="Keys">By entity. A node runs a manager or an MDS while it is given that daemon's key.</param>
/// <param name="Disks">The disks to add.</param>
/// <param name="RemovedDisks">The node's OSDs that Ceph has recorded as removed.</param>
internal sealed record Assignment(
    string Token,
    CephCluster Cluster,
    Dictionary<string, string> Keys,
    DiskAssignment[] Disks,
    Guid[] RemovedDisks
)
{
    /// <summary>
    /// Grows with each change, so that a node can tell an assignment that a restore has brought back.
    /// </summary>
    public long Sequence { get; init; }

    /// <summary>Whether the leader could ask Ceph. If not, nothing is stopped for being left out.</summary>
    public bool HasQuorum { get; init; }

    /// <summary>Whether the node may start an empty monitor. One that is a member keeps running without this.</summary>
    public bool CreatesMonitor { get; init; }

    /// <summary>An outdated daemon that may restart now.</summary>
    public DaemonReport? Restart { get; init; }

    /// <summary>The fault that the node is to report.</summary>
    public NodeProblem? Problem { get; init; }

    /// <summary>Null unless the data is on two sides.</summary>
    public SidePlan? Sides { get; init; }

    /// <summary>The node's OSDs that the leader keeps down.</summary>
    public int[]? SuspendedOsds { get; init; }
}

/// <summary>A disk request and, once the node has accepted it, the number of its OSD.</summary>
internal sealed record DiskAssignment(DiskRequest Request, int? Osd = null);
