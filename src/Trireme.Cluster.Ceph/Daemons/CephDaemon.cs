namespace Trireme.Cluster.Daemons;

/// <summary>A Ceph daemon of this machine. The supervisor runs it while its data directory has a marker file.</summary>
internal sealed record CephDaemon(string Type, string Id)
{
    public const string Monitor = "mon";
    public const string Manager = "mgr";
    public const string Osd = "osd";
    public const string Mds = "mds";

    /// <summary>In the order in which Ceph wants them started and updated.</summary>
    public static IReadOnlyList<string> Types { get; } = [Monitor, Manager, Osd, Mds];

    public string Entity => $"{Type}.{Id}";

    public string Program => $"ceph-{Type}";

    /// <summary>The name of its component, log and pid file.</summary>
    public string Component => Type == Osd ? $"{Program}-{Id}" : Program;

    /// <summary>A node's monitor, manager or MDS. The name of an MDS must not begin with a digit.</summary>
    public static CephDaemon OfNode(string type, string node) => new(type, type == Mds ? $"node-{node}" : node);

    public static List<CephDaemon> Enabled(CephDirectory directory) =>
        [
            .. Types
                .Where(type => Directory.Exists(Path.Combine(directory.Root, type)))
                .SelectMany(type =>
                    Directory
                        .GetDirectories(Path.Combine(directory.Root, type))
                        .Order(StringComparer.Ordinal)
                        .Select(data => new CephDaemon(type, Path.GetFileName(data)))
                )
                .Where(daemon => File.Exists(daemon.MarkerIn(directory))),
        ];

    public string DataIn(CephDirectory directory) => directory.DataOf(Type, Id);

    public string KeyringIn(CephDirectory directory) => Path.Combine(DataIn(directory), "keyring");

    public string MarkerIn(CephDirectory directory) => Path.Combine(DataIn(directory), "supervised");
}
