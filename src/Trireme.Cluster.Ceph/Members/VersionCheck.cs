using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Members;

/// <summary>Compares a node's Ceph with that of the monitors. Pure.</summary>
internal static class VersionCheck
{
    /// <summary>Why the node must run no daemon; null if it may, or if a version is unknown.</summary>
    public static string? FindMismatch(StorageNode node, IReadOnlyList<StorageNode> nodes)
    {
        var monitors = nodes.Where(other => other.Report?.Runs(CephDaemon.Monitor) == true).ToList();
        var reference = monitors.Count > 0 ? Oldest(monitors) : Founder(nodes);
        if (VersionOf(node) is not { } own || reference is null || VersionOf(reference) is not { } wanted)
        {
            return null;
        }

        var comparison =
            $"{node.Name} has Ceph {node.Report!.CephVersion}, and {reference.Name} has {reference.Report!.CephVersion}";

        // The first monitor to lead sets the oldest release and the type of key that the cluster accepts.
        return monitors.Count switch
        {
            0 when own != wanted => $"{comparison}: a new cluster needs one version",
            > 0 when !own.CanJoin(wanted) => $"{comparison}: it must not be older, or over two releases newer",
            _ => null,
        };
    }

    private static CephVersion? VersionOf(StorageNode node) => CephVersion.Parse(node.Report?.CephVersion);

    private static StorageNode? Oldest(IEnumerable<StorageNode> nodes) =>
        nodes
            .Where(node => VersionOf(node) is not null)
            .MinBy(node => (VersionOf(node)!.Value.Release, VersionOf(node)!.Value.HasNewKeys));

    // A server with the version that most servers have. Of equally common ones the oldest, which the others can join.
    private static StorageNode? Founder(IReadOnlyList<StorageNode> nodes) =>
        nodes
            .Where(node => node.CanRunDaemons && VersionOf(node) is not null)
            .OrderBy(node => node.Name, StringComparer.Ordinal)
            .GroupBy(node => VersionOf(node)!.Value)
            .MaxBy(same => (same.Count(node => node.IsServer), same.Count(), -same.Key.Release, !same.Key.HasNewKeys))
            ?.First();
}
