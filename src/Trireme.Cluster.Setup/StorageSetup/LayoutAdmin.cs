using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Client;
using Trireme.Cluster.Members;

namespace Trireme.Cluster.StorageSetup;

/// <summary>What an operator has said about the layout of storage.</summary>
/// <param name="Copies">2, 3 or 4. Null keeps an existing layout, and lets the machines decide on a new one.</param>
public sealed record LayoutWish(int? Copies = null)
{
    /// <summary>How many disks each node will get; by default one.</summary>
    public IReadOnlyDictionary<string, int>? Disks { get; init; }
}

/// <summary>The outcome of looking for a witness that can take the third monitor.</summary>
internal abstract record WitnessSearch
{
    public sealed record Found : WitnessSearch;

    /// <param name="Reason">For the operator: there is none, or what keeps it from running a monitor.</param>
    public sealed record Unavailable(string Reason) : WitnessSearch;
}

/// <summary>Chooses the layout of new storage, and changes that of existing storage on request.</summary>
internal sealed class LayoutAdmin(IApiClient client, TimeProvider time, Action<string> say, TimeSpan timeout)
{
    private const string NoWitness = "the cluster has no witness";

    // A witness looks for new packages every 15 s.
    private static readonly TimeSpan s_witnessTimeout = TimeSpan.FromSeconds(30);

    public static List<DiskHost> HostsOf(IEnumerable<Node> nodes, LayoutWish wish) =>
        [
            .. from node in nodes.Select(StorageNode.Of)
            let disks = wish.Disks?.GetValueOrDefault(node.Name) ?? 1
            where disks > 0
            select new DiskHost(node.Name, node.Zone, disks) { IsServer = node.IsServer },
        ];

    /// <summary>Why this witness cannot run a monitor, or null if it can.</summary>
    public static string? ObstacleOf(StorageNode witness, IReadOnlyList<StorageNode> nodes) =>
        witness switch
        {
            { IsReady: false } => $"the witness {witness.Name} does not answer",
            { Report.MissingPackages: [_, ..] missing } => $"the witness {witness.Name} lacks packages: "
                + $"run 'apt-get install --no-install-recommends {string.Join(' ', missing)}' there",
            _ => VersionCheck.FindMismatch(witness, nodes),
        };

    /// <summary>Whether the sides are zones, and this node is in none.</summary>
    public async Task<bool> LacksZoneAsync(Node node, IEnumerable<Node> nodes, CancellationToken cancellationToken)
    {
        var layout = StorageLayout.Of((await StorageRecords.ReadAsync(client, cancellationToken))?.Copies);
        var holders = nodes.Where(other =>
            StorageRecords.ReportOf(other)?.Disks.Any(disk => disk.State == DiskState.Ready) == true
        );
        return layout.HasSides
            && StorageNode.Of(node).Zone is null
            && StorageLayout.AreSidesZones(HostsOf(holders, new()));
    }

    /// <summary>Looks for a witness that can take the third monitor. The nodes' agents must be running.</summary>
    /// <remarks>Unless a witness is optional, this waits for one that may have just joined.</remarks>
    public async Task<WitnessSearch> FindWitnessAsync(
        IEnumerable<Node> nodes,
        bool isOptional,
        CancellationToken cancellationToken
    )
    {
        List<StorageNode> peers = [.. nodes.Select(StorageNode.Of)];
        List<StorageNode> witnesses = [];
        var wait = new StorageWait(time, say, timeout < s_witnessTimeout ? timeout : s_witnessTimeout);
        var obstacle = await wait.TryUntilAsync(
            async () =>
            {
                if (!await WitnessRecords.IsPublishedAsync(client, cancellationToken))
                {
                    return "no server has looked for a witness";
                }

                witnesses = await WitnessRecords.ReadAsync(client, peers, cancellationToken);
                var whenAbsent = isOptional ? null : NoWitness;
                var obstacles = witnesses.ConvertAll(witness => ObstacleOf(witness, peers));
                return obstacles.Contains(null) ? null : obstacles.FirstOrDefault() ?? whenAbsent;
            },
            cancellationToken
        );
        return obstacle is null && witnesses.Count > 0
            ? new WitnessSearch.Found()
            : new WitnessSearch.Unavailable(obstacle ?? NoWitness);
    }

    /// <summary>Requests another layout, if the disks can take it.</summary>
    public async Task RequestAsync(
        StorageLayout layout,
        Func<Task<StorageReport>> readReport,
        IReadOnlyList<Node> nodes,
        CancellationToken cancellationToken
    )
    {
        var wait = new ReadinessWait(time, say, timeout);
        var report = await wait.ReadAsync(_ => readReport(), FindUnknownSize, cancellationToken);
        if (WhyNotChange(layout, report, [.. nodes.Select(StorageNode.Of)]) is { } reason)
        {
            throw new PhaseException($"Cannot change to {layout.Copies} copies: {reason}");
        }

        await StorageRecords.UpdateAsync(
            client,
            settings => settings with { Copies = layout.Copies, ChangesCopies = true },
            cancellationToken
        );
    }

    /// <summary>What still separates healthy storage from this layout, or null if it has that.</summary>
    public static string? FindUnfinishedStep(
        StorageLayout layout,
        StorageReport report,
        IReadOnlyList<StorageNode> witnesses
    )
    {
        if (report.CopySets.Any(set => set.Wanted != layout.Copies))
        {
            return $"the pools do not have {layout.Copies} copies yet";
        }

        // A new monitor joins before the old one leaves. Until then, one side can have two of the four.
        if (report.Monitors.Count > MonitorPlanner.Count)
        {
            return "a monitor is still being replaced";
        }

        // The opposite case, two sides whose witness has no monitor, is among the report's problems.
        var witness = witnesses.FirstOrDefault(witness => report.Monitors.Any(monitor => monitor.Node == witness.Name));
        return witness is null || layout.HasSides ? null : $"the witness {witness.Name} still has a monitor";
    }

    internal static string? WhyNotChange(StorageLayout layout, StorageReport report, IReadOnlyList<StorageNode> nodes)
    {
        if (report is { Error: null, CopySets.Count: 0 })
        {
            return null;
        }

        if (report.Error is not null || report.Disks.Any(disk => !disk.Up) || report.CopySets.Any(set => set.Damaged))
        {
            return $"storage is {report.Summary}";
        }

        if (FindUnknownSize(report) is { } unknown)
        {
            return unknown;
        }

        var disks = report.Disks.ToLookup(disk => disk.Node, disk => disk.Bytes);
        List<DiskHost> hosts =
        [
            .. disks.Select(host => new DiskHost(host.Key, StorageNode.Named(nodes, host.Key).Zone, host.Count())),
        ];
        if (!layout.CanPlaceOn(hosts))
        {
            return $"that needs {layout.Requirement}";
        }

        return layout.Fits(report.Usage?.UsedBytes ?? 0, hosts, host => disks[host])
            ? null
            : "the disks have too little room for them";
    }

    // A disk has no size until its first report to Ceph's manager, and would seem to have no room.
    // One that is marked out never has a size, and takes no data.
    private static string? FindUnknownSize(StorageReport report) =>
        report.Disks.FirstOrDefault(disk => disk is { Up: true, In: true, Bytes: 0 }) is { } silent
            ? $"osd.{silent.Osd} has not reported its size yet"
            : null;
}
