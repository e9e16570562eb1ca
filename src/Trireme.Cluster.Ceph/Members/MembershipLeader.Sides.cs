using Microsoft.Extensions.Logging;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Volumes;
using Trireme.Cluster.Daemons;

namespace Trireme.Cluster.Members;

/// <content>Records the layout, and tells the machines of a cluster with two sides where they stand.</content>
internal sealed partial class MembershipLeader
{
    /// <summary>Stores a requested layout in Ceph. The pools follow it.</summary>
    private async Task<CephMaps> RecordLayoutAsync(Round round, CephMaps maps, CancellationToken cancellationToken)
    {
        var wanted = StorageLayout.Of(round.Settings.Copies);
        var isNew = maps.Copies is null && maps.VolumePool is null;
        if (wanted != maps.Layout && (isNew || round.Settings.ChangesCopies))
        {
            await ceph.RunAsync(
                new("config-key set") { ["key"] = StorageLayout.Key, ["val"] = $"{wanted.Copies}" },
                cancellationToken
            );
            logger.LogInformation("The data is to have {Copies} copies", wanted.Copies);
            (maps, _isBusy) = (maps with { Copies = wanted.Copies }, true);
        }

        round.Layout = maps.Layout;
        var witnesses = round.Nodes.Where(node => node.IsWitness).Select(node => node.Name);
        foreach (var command in SideSettings.CommandsFor(maps, witnesses))
        {
            await ceph.RunAsync(command, cancellationToken);
            _isBusy = true;
        }

        return maps;
    }

    /// <summary>The settings with the layout that Ceph has, unless another request has arrived meanwhile.</summary>
    private static StorageSettings WithLayout(StorageSettings settings, Round round)
    {
        var isSame = (settings.Copies, settings.ChangesCopies) == (round.Settings.Copies, round.Settings.ChangesCopies);
        return round.Layout is { } layout && isSame
            ? settings with
            {
                Copies = layout.HasSides ? layout.Copies : null,
                ChangesCopies = false,
                SideGap = round.SideGap,
            }
            : settings;
    }

    /// <summary>Adds the sides to the assignments, and to the Nodes for the node controller.</summary>
    private async Task AssignSidesAsync(
        Round round,
        CephCluster cluster,
        CephMaps maps,
        Dictionary<string, Assignment> assignments,
        CancellationToken cancellationToken
    )
    {
        var plan = maps.Layout.HasSides ? SidePlanner.Plan(maps, round.Nodes, cluster.MonitorKey!) : null;
        foreach (var node in round.Nodes.Where(node => !node.IsWitness))
        {
            var side = plan?.Sides.FirstOrDefault(side => side.Has(node.Name))?.Name;
            if (side != node.Side)
            {
                var annotation = new Dictionary<string, string?> { [ReplicatedStorage.SideAnnotation] = side };
                await new NodeFacts(client, node.Name).SayAsync(annotation, cancellationToken);
            }
        }

        if (plan is null)
        {
            return;
        }

        // Only the witness gets the preference, which changes with every failure.
        var status = await client.FindAsync<ConfigMap>(
            StorageRecords.Namespace,
            ReplicatedStorage.StatusConfigMap,
            cancellationToken
        );
        var report = StorageReport.Of(status, time.GetUtcNow());
        foreach (var node in round.Nodes.Where(node => assignments.ContainsKey(node.Name)))
        {
            assignments[node.Name] = assignments[node.Name] with
            {
                Sides = node.IsWitness ? SidePlanner.WithPreference(plan, report) : plan,
            };
        }

        round.SideGap = SidePlanner.FindGap(maps, round.Nodes);
    }
}
