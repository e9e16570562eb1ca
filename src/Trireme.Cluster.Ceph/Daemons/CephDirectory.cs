namespace Trireme.Cluster.Daemons;

/// <summary>The layout of <c>DATA-DIR/ceph</c>.</summary>
public sealed record CephDirectory(MachineDirectory Machine)
{
    public const string AdminEntity = "client.admin";

    public string Root => Path.Combine(Machine.Root, "ceph");

    /// <summary>Names the monitors and the keyring of each entity.</summary>
    public string Config => Path.Combine(Root, "ceph.conf");

    /// <summary>On servers only.</summary>
    public string AdminKeyring => Path.Combine(Root, "admin.keyring");

    /// <summary>The key of <see cref="ClientEntity"/>.</summary>
    public string ClientKeyring => Path.Combine(Root, "client.keyring");

    /// <summary>On servers and on machines with a monitor.</summary>
    public string MonitorKeyring => Path.Combine(Root, "mon.keyring");

    /// <summary>The cluster's ID and monitors. Exists once this machine belongs to a Ceph cluster.</summary>
    public string Cluster => Path.Combine(Root, "cluster.json");

    /// <summary>This machine's disks, and every disk request that it has seen.</summary>
    public string Disks => Path.Combine(Root, "disks.json");

    /// <summary>The machines of each side. Exists only while the data is on two sides.</summary>
    public string Sides => Path.Combine(Root, "sides.json");

    /// <summary>Says why the supervisor keeps this machine's monitor stopped, while it does.</summary>
    public string MonitorHold => Path.Combine(Root, "monitor-hold");

    /// <summary>The admin socket of this machine's monitor.</summary>
    public string MonitorSocket => Path.Combine(Machine.Run, "ceph-mon.asok");

    /// <summary>The admin socket of this machine's metadata server.</summary>
    public string MdsSocket => Path.Combine(Machine.Run, "ceph-mds.asok");

    /// <summary>The cephx entity with which a node mounts volumes.</summary>
    public static string ClientEntity(string node) => $"client.node.{node}";

    /// <summary>The admin socket of a daemon, by its component's name. An OSD's has Ceph's default name.</summary>
    public string SocketOf(string component) =>
        Path.Combine(Machine.Run, component.Replace("-osd-", "-osd.", StringComparison.Ordinal) + ".asok");

    /// <summary>The data directory of a daemon.</summary>
    public string DataOf(string type, string id) => Path.Combine(Root, type, id);

    /// <summary>The default place of an OSD's file.</summary>
    public string FileOf(Guid disk) => Path.Combine(Root, "files", $"{disk}.img");
}
