namespace Trireme.Cluster.Daemons;

/// <summary>A Ceph cluster's identity and its last known monitors.</summary>
/// <param name="Fsid">The cluster's ID.</param>
/// <param name="Epoch">Grows with each change of the monitors; 0 until they have had their first quorum.</param>
/// <param name="Monitors">Ordered by name.</param>
internal sealed record CephCluster(Guid Fsid, long Epoch, CephMonitor[] Monitors)
{
    /// <summary>
    /// The key of <c>mon.</c>, with which every other key can be read. Only servers and monitors get it.
    /// </summary>
    public string? MonitorKey { get; init; }

    /// <summary>
    /// The last epoch that was decided without a quorum, and that each monitor must be given offline.
    /// </summary>
    public long RewriteEpoch { get; init; }

    /// <summary>An earlier cluster whose monitors were all declared lost.</summary>
    public Guid? Replaces { get; init; }

    public bool HasMonitor(string name) => Monitors.Any(m => m.Name == name);

    /// <summary>
    /// Whether this record may take the place of another. A cluster that has worked is not displaced.
    /// </summary>
    public bool Supersedes(CephCluster other) =>
        Fsid == other.Fsid
            ? Epoch > other.Epoch
            : Replaces == other.Fsid || (other.Epoch == 0 && Epoch > 0 && other.Replaces != Fsid);

    public override string ToString() => $"Ceph cluster {Fsid}";
}

/// <summary>A monitor: its node's name and IP address.</summary>
internal sealed record CephMonitor(string Name, string Address);
