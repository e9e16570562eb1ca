using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Cluster.Daemons;
using Trireme.Cluster.Members;

namespace Trireme.Cluster.StorageSetup;

/// <summary>Whether a cluster's nodes can run replicated storage.</summary>
internal sealed record StoragePreflight(List<string> Errors, List<string> Warnings)
{
    public const long MinimumMemory = 3L << 30;

    private const int OldestRelease = 16;

    // From https://docs.ceph.com/en/latest/releases/, where future dates are estimates.
    private static readonly Dictionary<int, DateOnly> s_endOfLife = new()
    {
        [16] = new(2024, 3, 4),
        [17] = new(2025, 1, 13),
        [18] = new(2026, 3, 20),
        [19] = new(2026, 12, 2),
        [20] = new(2027, 6, 1),
        [21] = new(2028, 6, 1),
    };

    public static StoragePreflight Of(IReadOnlyList<Node> nodes, bool force, DateTimeOffset now, StorageLayout layout)
    {
        var ready = nodes.Where(node => node.IsReady()).ToList();
        if (ready.Count < layout.Domains)
        {
            var error =
                $"it needs three Ready nodes, or two servers and a witness, and this cluster has {ready.Count}: "
                + "join more machines, or use nfs volumes";
            return new([error], []);
        }

        var result = new StoragePreflight([], [.. SupportWarnings(nodes, now)]);
        result.Warnings.AddRange(nodes.Select(MountWarningOf).OfType<string>());
        var isPossible = ready.Count(node => ObstacleOf(node, nodes, force) is null) >= layout.Domains;
        foreach (var node in nodes)
        {
            if (ObstacleOf(node, nodes, force) is { } obstacle)
            {
                // Any server may have to lead the volume controllers, and an old kubelet cannot fence its volumes.
                var isServer = node.Metadata.Labels?.ContainsKey(WellKnownLabels.ControlPlane) == true;
                var isNeeded =
                    StorageRecords.ReportOf(node) is not { } report
                    || (isServer && (report.MissingPackages.Length > 0 || MismatchOf(node, nodes) is not null));
                var isError = !isPossible || (isNeeded && node.IsReady());
                (isError ? result.Errors : result.Warnings).Add(obstacle);
            }
            else if (ObstacleOf(node, nodes, force: false) is { } overridden)
            {
                result.Warnings.Add(overridden);
            }
        }

        return result;
    }

    /// <summary>Why a node cannot take a disk, or null if it can.</summary>
    public static string? ObstacleOf(Node node, IReadOnlyList<Node> nodes, bool force)
    {
        var name = node.Metadata.Name;
        return StorageRecords.ReportOf(node) switch
        {
            _ when !node.IsReady() => $"{name} is not Ready",
            null => $"{name} has no storage agent: upgrade it, or see logs/storage-agent.log there",
            { MissingPackages: [_, ..] missing } => $"{name} lacks packages: "
                + $"run 'apt-get install --no-install-recommends {string.Join(' ', missing)}' there",
            var report when ReleaseOf(report) < OldestRelease =>
                $"{name} has Ceph {report.CephVersion}, and needs {OldestRelease} or newer",
            _ when MismatchOf(node, nodes) is { } mismatch => mismatch,
            { MemoryBytes: < MinimumMemory and var memory } when !force =>
                $"{name} has {memory >> 20} MiB of memory, and needs {MinimumMemory >> 20} MiB or --force",
            _ => null,
        };
    }

    public static string? MountWarningOf(Node node) =>
        StorageRecords.ReportOf(node) is { MissingMountPackages: [_, ..] missing }
            ? $"{node.Metadata.Name} lacks packages for mounting volumes: install {string.Join(' ', missing)} there"
            : null;

    public static IEnumerable<string> SupportWarnings(IEnumerable<Node> nodes, DateTimeOffset now) =>
        from node in nodes
        group node.Metadata.Name by ReleaseOf(StorageRecords.ReportOf(node)) ?? 0 into release
        let end = s_endOfLife.GetValueOrDefault(release.Key, DateOnly.MaxValue)
        where end < DateOnly.FromDateTime(now.UtcDateTime)
        select $"upstream support for Ceph {release.Key} ended in {end:yyyy-MM} ({string.Join(", ", release)}): "
            + "it works, but gets only your distribution's fixes";

    private static string? MismatchOf(Node node, IReadOnlyList<Node> nodes) =>
        VersionCheck.FindMismatch(StorageNode.Of(node), [.. nodes.Select(StorageNode.Of)]);

    private static int? ReleaseOf(NodeReport? report) => CephVersion.Parse(report?.CephVersion)?.Release;
}
