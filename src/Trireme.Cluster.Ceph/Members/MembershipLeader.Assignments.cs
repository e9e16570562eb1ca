using System.Text.Json;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Members;

/// <content>Builds and publishes the nodes' assignments.</content>
internal sealed partial class MembershipLeader
{
    private readonly NodeKeys _keys = new(ceph, time, logger);

    private static Assignment NewAssignment(StorageNode node, CephCluster cluster, bool createsMonitor) =>
        new(node.Report!.Token, createsMonitor ? cluster : cluster with { MonitorKey = null }, [], [], [])
        {
            CreatesMonitor = createsMonitor,
        };

    /// <summary>
    /// The nodes of an active daemon and its standby. Its key is powerful, so they are monitors' nodes.
    /// </summary>
    private static List<StorageNode> PairFor(string type, IEnumerable<StorageNode> monitors) =>
        [
            .. monitors
                .OrderByDescending(n => n.Report?.Runs(type) != false)
                .ThenByDescending(n => n.CanRunDaemons)
                .Take(2),
        ];

    private async Task<Dictionary<string, Assignment>> AssignAsync(
        Round round,
        CephCluster cluster,
        CephMaps maps,
        MonitorPlan plan,
        CancellationToken cancellationToken
    )
    {
        var hosts = plan.Wanted.Count >= 2 ? plan.Wanted : plan.Wanted.Union(maps.Quorum);
        var monitors = hosts
            .Order(StringComparer.Ordinal)
            .Select(name => StorageNode.Named(round.Nodes, name))
            .Where(node => !node.IsWitness);
        var managers = PairFor(CephDaemon.Manager, monitors);
        var metadataServers = maps.HasFileSystem ? PairFor(CephDaemon.Mds, monitors.Reverse()) : [];
        Dictionary<string, Assignment> assignments = [];
        foreach (var node in round.Nodes.Where(n => n.Report is not null))
        {
            List<string> entities = node.IsWitness ? [] : [CephDirectory.ClientEntity(node.Name)];
            if (managers.Contains(node))
            {
                entities.Add(CephDaemon.OfNode(CephDaemon.Manager, node.Name).Entity);
            }

            if (metadataServers.Contains(node))
            {
                entities.Add(CephDaemon.OfNode(CephDaemon.Mds, node.Name).Entity);
            }

            var assignment = NewAssignment(
                node,
                cluster,
                plan.Join == node.Name || MonitorPlanner.MayRecreate(node, maps)
            );
            foreach (var entity in entities)
            {
                assignment.Keys[entity] = await _keys.GetAsync(entity, cancellationToken);
            }

            assignments[node.Name] = await WithDisksAsync(assignment, node, round, maps, cancellationToken);
        }

        return assignments;
    }

    private async Task<Assignment> WithDisksAsync(
        Assignment assignment,
        StorageNode node,
        Round round,
        CephMaps maps,
        CancellationToken cancellationToken
    )
    {
        var reported = node.Report!.Disks;
        List<DiskAssignment> disks = [];
        foreach (
            var request in round.Settings.Disks.Where(d => d.Node == node.Name && !maps.RemovedDisks.Contains(d.Id))
        )
        {
            int? osd = null;
            if (reported.Any(d => d.Id == request.Id && d.State == DiskState.Preparing))
            {
                // Not cached: Ceph reuses the numbers of purged OSDs.
                osd = await _placement.RegisterAsync(request.Id, node, maps, cancellationToken);
                assignment.Keys[$"osd.{osd}"] = await CephKeys.GetAsync(ceph, $"osd.{osd}", cancellationToken);
            }

            disks.Add(new(request, osd));
        }

        return assignment with
        {
            HasQuorum = true,
            Disks = [.. disks],
            RemovedDisks = [.. reported.Where(d => IsRemoved(d.Id)).Select(d => d.Id)],
        };

        // An OSD that was purged with Ceph's own tools is only erased on request.
        bool IsRemoved(Guid disk) =>
            maps.RemovedDisks.Contains(disk)
            || (
                !maps.Osds.Any(o => o.Uuid == disk)
                && round.Settings.Removals.Any(r => !r.IsDone && (r.Disk == disk || node.IsTargetOf(r)))
            );
    }

    private async Task PublishAsync(
        Round round,
        Dictionary<string, Assignment> assignments,
        CancellationToken cancellationToken
    )
    {
        var type = MembersJson.Default.Assignment;
        var secrets = await StorageSecrets.ListAsync(client, cancellationToken);
        foreach (var (node, assignment) in assignments)
        {
            var name = ReplicatedStorage.NodeSecretPrefix + node;
            secrets.Remove(name, out var secret);
            secret ??= await StorageSecrets.FindAsync(client, name, cancellationToken);
            var published = StorageSecrets.Read(secret, type);
            var sequence = Math.Max(published?.Sequence ?? 0, StorageNode.Named(round.Nodes, node).Report!.Sequence);
            var wanted = JsonSerializer.Serialize(assignment with { Sequence = sequence }, type);
            if (published is null || JsonSerializer.Serialize(published, type) != wanted)
            {
                _isBusy = true;
                await StorageSecrets.WriteAsync(
                    client,
                    name,
                    secret,
                    assignment with
                    {
                        Sequence = sequence + 1,
                    },
                    type,
                    cancellationToken
                );
            }
        }

        foreach (
            var name in secrets.Keys.Where(n =>
                n.StartsWith(ReplicatedStorage.NodeSecretPrefix, StringComparison.Ordinal)
            )
        )
        {
            await client.DeleteAsync<Secret>(StorageRecords.Namespace, name, null, cancellationToken);
        }
    }
}
