using Microsoft.Extensions.Logging;
using Trireme.Api;
using Trireme.Ceph;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Members;

/// <content>Creates the cluster and keeps its monitors.</content>
internal sealed partial class MembershipLeader
{
    // Longer than a reboot, and the same as Ceph waits before it replaces the copies of an OSD.
    private static readonly TimeSpan s_monitorTimeout = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan s_quorumTimeout = TimeSpan.FromSeconds(20);

    private Dictionary<(string Name, bool IsReady), long> _downSince = [];
    private long? _noQuorumSince;

    /// <summary>
    /// Creates the cluster's identity with a compare-and-swap. It names three monitors from the start, so none of them
    /// can form a cluster alone.
    /// </summary>
    private async Task<CephCluster> CreateClusterAsync(Round round, Guid? replaces, CancellationToken cancellationToken)
    {
        _isBusy = true;
        if (round.Nodes.Find(n => n is { IsReady: true, Report: null }) is { } silent)
        {
            throw new PhaseException($"Waiting for the storage agent of {silent.Name}");
        }

        var member = replaces is null
            ? round.Nodes.Find(n => n.Report?.Fsid is not null)
            : round.Nodes.Find(n =>
                n.Report is { Daemons: [_, ..] } && (n.IsReady || !round.Settings.Removals.Any(n.IsTargetOf))
            );
        if (member is not null)
        {
            var remedy = replaces is null
                ? "Start the servers, or copy DATA-DIR/ceph/cluster.json from a machine with a monitor to a server"
                : "All its monitors are lost: rebuild one from the OSDs, or reset that machine to give up the data";
            throw new PhaseException($"{member.Name} belongs to Ceph cluster {member.Report!.Fsid}. {remedy}");
        }

        var candidates = round.Nodes.Where(n => n.CanRunDaemons && VersionCheck.FindMismatch(n, round.Nodes) is null);
        var chosen = MonitorPlanner.Choose(candidates, maps: null);
        if (chosen.Count < MonitorPlanner.Count)
        {
            throw new PhaseException(
                $"Storage needs three ready machines with Ceph's packages in one version, and has {chosen.Count}"
            );
        }

        var monitors = chosen.Select(n => new CephMonitor(n.Name, n.Report!.Address));
        var cluster = new CephCluster(Guid.NewGuid(), 0, [.. monitors.OrderBy(m => m.Name, StringComparer.Ordinal)])
        {
            MonitorKey = (await CephPrograms.RunAsync("ceph-authtool", ["--gen-print-key"], cancellationToken)).Trim(),
            Replaces = replaces,
        };
        return await SaveAsync(round, cluster, cancellationToken);
    }

    private async Task<CephCluster> SaveAsync(Round round, CephCluster cluster, CancellationToken cancellationToken)
    {
        var type = MembersJson.Default.CephCluster;
        await StorageSecrets.WriteAsync(
            client,
            StorageSecrets.ClusterName,
            round.ClusterSecret,
            cluster,
            type,
            cancellationToken
        );
        logger.LogInformation("The monitors of {Cluster} are {Monitors}", cluster, Describe(cluster));
        _noQuorumSince = null;
        return cluster;
    }

    private static string Describe(CephCluster cluster) =>
        string.Join(", ", cluster.Monitors.Select(m => $"{m.Name} ({m.Address})"));

    private async Task<CephMaps?> TryReadMapsAsync(CancellationToken cancellationToken)
    {
        _noQuorumSince ??= time.GetTimestamp();
        if (!File.Exists(ceph.Credentials.KeyringFile))
        {
            return null;
        }

        try
        {
            var maps = await CephMaps.ReadAsync(ceph, cancellationToken);
            _noQuorumSince = null;
            return maps;
        }
        catch (CephException e) when (e.IsTimeout)
        {
            return null;
        }
    }

    private async Task<string> RegainQuorumAsync(Round round, CephCluster cluster, CancellationToken cancellationToken)
    {
        _downSince.Clear();
        _keys.ClearCache();

        foreach (var removal in round.Settings.Removals.Where(r => r is { Force: true, IsDone: false }))
        {
            if (StorageNode.Named(round.Nodes, removal.Node).LiveReport is { Daemons: [] })
            {
                round.Progress[removal] = removal with { IsOfPredecessor = true };
            }
        }

        // The removals that made way for a new cluster do not concern its monitors.
        var removals = cluster is { Epoch: 0, Replaces: not null } ? [] : round.Settings.Removals;
        var monitors = MonitorPlanner.WithoutQuorum(cluster.Monitors, round.Nodes, removals);
        var isLasting = _noQuorumSince is { } since && time.GetElapsedTime(since) > s_quorumTimeout;
        if (isLasting && monitors.Length == 0)
        {
            cluster = await CreateClusterAsync(round, cluster.Fsid, cancellationToken);
        }
        else if (isLasting && !monitors.SequenceEqual(cluster.Monitors))
        {
            var epoch = cluster.Epoch + 1;
            cluster = await SaveAsync(
                round,
                cluster with
                {
                    Monitors = monitors,
                    Epoch = epoch,
                    RewriteEpoch = epoch,
                },
                cancellationToken
            );
        }

        // After the first quorum, two empty monitors could outvote the one that has the data.
        var assignments = round
            .Nodes.Where(n => n.Report is not null)
            .ToDictionary(
                n => n.Name,
                n => NewAssignment(n, cluster, cluster.Epoch == 0 && cluster.HasMonitor(n.Name))
            );
        await PublishAsync(round, assignments, cancellationToken);
        var remedy =
            cluster.Epoch == 0
                ? ""
                : ". Start them, or run 'trireme storage remove NODE --force' for each one whose data is lost";
        return $"Waiting for a majority of the monitors on {Describe(cluster)}, TCP port {Ports.CephMonitor}{remedy}";
    }

    private async Task<CephCluster> RecordMonitorsAsync(
        Round round,
        CephCluster cluster,
        CephMaps maps,
        CancellationToken cancellationToken
    )
    {
        if (cluster.Epoch >= maps.Epoch && cluster.Monitors.SequenceEqual(maps.Monitors))
        {
            return cluster;
        }

        var current = cluster with { Monitors = maps.Monitors, Epoch = Math.Max(maps.Epoch, cluster.Epoch + 1) };
        return await SaveAsync(round, current, cancellationToken);
    }

    private static string? DescribeHold(Round round) =>
        round.Nodes.Find(n => n.LiveReport?.MonitorHold is not null) is { } held
            ? $"The monitor of {held.Name} is stopped because {held.Report!.MonitorHold}. It starts once they agree"
            : null;

    // The time starts again when a node returns or a hold ends, so that its monitor can catch up.
    private List<string> FailedMonitors(Round round, CephMaps maps)
    {
        _downSince = maps
            .Monitors.Where(m => !maps.Quorum.Contains(m.Name))
            .Select(m => StorageNode.Named(round.Nodes, m.Name))
            .Select(n => (n.Name, n.IsReady && n.Report?.MonitorHold is null))
            .ToDictionary(key => key, key => _downSince.GetValueOrDefault(key, time.GetTimestamp()));
        return
        [
            .. _downSince
                .Where(down => time.GetElapsedTime(down.Value) > s_monitorTimeout)
                .Select(down => down.Key.Name),
        ];
    }

    private async Task<string?> RemoveMonitorAsync(
        Round round,
        CephMaps maps,
        MonitorPlan plan,
        CancellationToken cancellationToken
    )
    {
        if (plan.Remove is not { } name)
        {
            return plan.Join is null ? null : $"Waiting for the monitor of {plan.Join} to join";
        }

        _isBusy = true;
        var isRequested = round.Settings.Removals.Any(StorageNode.Named(round.Nodes, name).IsTargetOf);
        var cause = isRequested ? "the removal of its monitor was requested" : "its monitor is being replaced";
        var waiting = MonitorPlanner.WhyKeep(name, maps, round.Nodes)
            ?? await _gate.RunAsync(name, cause, !isRequested, RemoveAsync, cancellationToken);
        return $"Removing the monitor of {name}: {waiting ?? cause}";

        async Task RemoveAsync(CancellationToken token)
        {
            var current = await CephMaps.ReadAsync(ceph, token);
            var isUnchanged = current.Epoch == maps.Epoch && current.Quorum.SequenceEqual(maps.Quorum);
            if (isUnchanged && MonitorPlanner.WhyKeep(name, current, await ReadNodesAsync(token)) is null)
            {
                await ceph.RunAsync(new("mon rm") { ["name"] = name }, token);
            }
        }
    }
}
