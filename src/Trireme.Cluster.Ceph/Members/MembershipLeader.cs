using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Ceph;
using Trireme.Client;
using Trireme.Cluster.Daemons;
using Trireme.Primitives;

namespace Trireme.Cluster.Members;

/// <summary>
/// The elected server's part of membership: compares requests, reports and Ceph, and assigns work to nodes.
/// </summary>
internal sealed partial class MembershipLeader(
    IApiClient client,
    CephClient ceph,
    StorageGate gate,
    TimeProvider time,
    ILogger logger
)
{
    private readonly DataPlacement _placement = new(ceph);
    private readonly DrainExclusion _gate = new(client, gate, time);
    private readonly DamageRepair _repair = new(ceph, gate, time);
    private bool _isBusy;

    /// <summary>Whether the cluster is being turned off, or waits for its machines to start again.</summary>
    public Func<bool> IsClusterOff { get; init; } = () => false;

    /// <returns>Whether work is under way.</returns>
    public async Task<bool> RoundAsync(CancellationToken cancellationToken)
    {
        if (await MayRestAsync(cancellationToken))
        {
            return false;
        }

        _calmView = null;
        var secret = await StorageSecrets.FindAsync(client, StorageSecrets.ClusterName, cancellationToken);
        var requested = await StorageRecords.ReadAsync(client, cancellationToken);
        if (secret is null && requested is null)
        {
            return true;
        }

        // A witness takes no part in a cluster that has always had three copies.
        var nodes = await ReadNodesAsync(cancellationToken);
        var hasSides = StorageLayout.Of(requested?.Copies).HasSides;
        nodes.RemoveAll(node => !hasSides && node is { IsWitness: true, Report.Fsid: null });
        var round = new Round(requested ?? StorageSettings.Empty, nodes, secret);
        _isBusy = false;
        string? message;
        try
        {
            message = await ReconcileAsync(round, cancellationToken);
        }
        catch (ExpectedException e) when (e is CephException or PhaseException)
        {
            message = e.Message;
        }

        if (message is not null && message != round.Settings.Message)
        {
            logger.LogInformation("{Message}", message);
        }

        await StorageRecords.UpdateAsync(
            client,
            settings =>
                WithLayout(settings, round) with
                {
                    Message = message,
                    Disks = [.. settings.Disks.Where(disk => !IsFinished(disk, round))],
                    Removals = [.. settings.Removals.Select(r => round.Progress.GetValueOrDefault(r, r))],
                },
            cancellationToken
        );
        var hasRequests = round.Settings.Disks.Length > 0 || round.Progress.Count > 0;
        if (!_isBusy && !hasRequests && message is null)
        {
            _changes.Settle();
        }

        return _isBusy || round.Progress.Any(step => step.Key != step.Value);
    }

    private static bool IsFinished(DiskRequest request, Round round) =>
        StorageNode
            .Named(round.Nodes, request.Node)
            .Report?.Disks.Any(d => d.Id == request.Id && d.State != DiskState.Preparing) == true;

    /// <summary>Lists the machines' Nodes and the witnesses, and starts the agent of each node that has joined.</summary>
    private async Task<List<StorageNode>> ReadNodesAsync(CancellationToken cancellationToken)
    {
        var machines = (await client.ListAsync<Node>(null, null, cancellationToken))
            .Items.Where(node => node.Metadata.Annotations?.ContainsKey(MachineIdentity.IdAnnotation) == true)
            .ToList();
        foreach (var node in machines.Where(n => !n.Metadata.Annotations!.ContainsKey(StorageRecords.AgentAnnotation)))
        {
            await StorageRecords.SetAgentAsync(client, node.Metadata.Name!, runs: true, cancellationToken);
        }

        var nodes = machines.ConvertAll(StorageNode.Of);
        return [.. nodes, .. await WitnessRecords.ReadAsync(client, nodes, cancellationToken)];
    }

    /// <returns>What the leader waits for, if anything.</returns>
    private async Task<string?> ReconcileAsync(Round round, CancellationToken cancellationToken)
    {
        var cluster = StorageSecrets.Read(round.ClusterSecret, MembersJson.Default.CephCluster)
            ?? await CreateClusterAsync(round, replaces: null, cancellationToken);
        if (await TryReadMapsAsync(cancellationToken) is not { } maps)
        {
            return await RegainQuorumAsync(round, cluster, cancellationToken);
        }

        foreach (var command in maps.RebuildHold.CommandsFor(IsClusterOff()))
        {
            await ceph.RunAsync(command, cancellationToken);
        }

        maps = await RecordLayoutAsync(round, maps, cancellationToken);
        cluster = await RecordMonitorsAsync(round, cluster, maps, cancellationToken);
        var plan = MonitorPlanner.Plan(maps, round.Nodes, round.Settings.Removals, FailedMonitors(round, maps));
        await _keys.RevokeUnusedAsync(round.Nodes.FindAll(node => !node.IsWitness), cancellationToken);
        var assignments = await AssignAsync(round, cluster, maps, plan, cancellationToken);
        var checks = CephMaps.FailingChecks(await ceph.QueryAsync(new("health"), cancellationToken));
        var faulty = await JudgeOsdsAsync(round, maps, checks, assignments, cancellationToken);
        await AssignSidesAsync(round, cluster, maps, assignments, cancellationToken);
        await PublishAsync(round, assignments, cancellationToken);
        var waiting = await RemoveMonitorAsync(round, maps, plan, cancellationToken);

        var remover = new OsdRemover(ceph, _gate.RunAsync, maps, round.Nodes, round.Settings.Removals, ReadNodesAsync);
        await remover.CleanUpAsync(cancellationToken);
        foreach (var removal in round.Settings.Removals.Where(r => !r.IsDone))
        {
            round.Progress[removal] = await remover.AdvanceAsync(removal, cancellationToken)
                ?? Finish(removal, round, cluster, plan);
            var node = StorageNode.Named(round.Nodes, removal.Node);
            if (round.Progress[removal].IsDone && node.IsTargetOf(removal))
            {
                await _keys.RevokeAsync(node.Name, keepsClient: node.IsReady, cancellationToken);
            }
        }

        _isBusy |=
            remover.HasPurged
            || await _placement.ReconcileAsync(maps, round.Nodes, remover.Draining, cancellationToken);
        if (faulty is var (osd, fault))
        {
            waiting = await SuspendAsync(osd, fault, cancellationToken) ?? waiting;
        }

        // Also while a suspension waits: it may wait for a drain, which waits for the repair.
        var unrepaired = (await _repair.RoundAsync(maps, checks, cancellationToken))?.Description;
        if (faulty is not null)
        {
            return waiting ?? unrepaired;
        }

        return waiting
            ?? unrepaired
            ?? DescribeHold(round)
            ?? await RestartOutdatedAsync(round, maps, assignments, cancellationToken);
    }

    /// <summary>The progress of a removal whose OSDs have left Ceph.</summary>
    private static StorageRemoval Finish(StorageRemoval removal, Round round, CephCluster cluster, MonitorPlan plan)
    {
        var node = StorageNode.Named(round.Nodes, removal.Node);
        if (node.IsTargetOf(removal) && cluster.HasMonitor(node.Name))
        {
            var isBlocked = plan.Remove is null && plan.Wanted.Count < MonitorPlanner.Count - (removal.Force ? 1 : 0);
            var message = isBlocked
                ? "no other machine with Ceph's packages can take its monitor"
                : "moving its monitor";
            return removal with { IsBlocked = isBlocked, Message = message };
        }

        var isCleaning =
            node.LiveReport is { } report
            && (
                node.IsTargetOf(removal)
                    ? report.Daemons.Length > 0
                    : report.Disks.Any(d => d.Id == removal.Disk && d.State != DiskState.Rejected)
            );
        return removal with
        {
            IsDone = !isCleaning,
            IsBlocked = false,
            Message = isCleaning ? $"waiting for {node.Name} to stop its daemons" : null,
        };
    }

    /// <summary>What one round has read from the API, and the progress that it will write back.</summary>
    private sealed record Round(StorageSettings Settings, List<StorageNode> Nodes, Secret? ClusterSecret)
    {
        public Dictionary<StorageRemoval, StorageRemoval> Progress { get; } = [];

        /// <summary>Ceph's, once it has answered.</summary>
        public StorageLayout? Layout { get; set; }

        /// <inheritdoc cref="StorageSettings.SideGap"/>
        public string? SideGap { get; set; }
    }
}
