using System.Net;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Client;
using Trireme.Cluster.Membership;
using Trireme.Cluster.Snapshots;
using Trireme.Cluster.Turns;
using Trireme.Cluster.Upgrades;

namespace Trireme.Cluster.Reporting;

/// <summary>Gathers <see cref="UpgradePlan"/> on a server.</summary>
/// <param name="client">The API, as administrator.</param>
/// <param name="directory">The server's.</param>
/// <param name="config">What the server is.</param>
/// <param name="time">Clock and timeouts.</param>
public sealed class UpgradePlanReader(IApiClient client, MachineDirectory directory, MachineConfig config, TimeProvider time)
{
    /// <summary>Reads what an upgrade to a program would do; nothing is changed.</summary>
    /// <param name="target">What machines are to run.</param>
    /// <param name="bytes">Size of its files.</param>
    /// <param name="cancellationToken">Ends it.</param>
    /// <exception cref="MembershipException">The store does not answer.</exception>
    public async Task<UpgradePlan> ReadAsync(UpgradeTarget target, long bytes, CancellationToken cancellationToken)
    {
        var status = await ReadStatusAsync(cancellationToken);
        var (machines, members) = await SurveyAsync(status, target, cancellationToken);
        var rollouts = await new RolloutStore(client).LoadAllAsync(cancellationToken);
        var order = rollouts.Order.Order;
        var turns = UpgradePlanner.Turns(target, machines);
        return new UpgradePlan
        {
            Program = target.Program,
            Order = order,
            Machines =
            [
                .. machines.Select(m => new PlannedMachine(
                    m.Name, m.IsServer ? "server" : m.IsWitness ? "witness" : "worker", m.Report?.ControlPlane, m.Report?.Node,
                    [.. turns.Index().Where(t => t.Item.Machine == m.Name).Select(t => t.Index + 1)]) { Architecture = m.Architecture, Target = target.For(m.Architecture) }),
            ],
            Checks = UpgradeChecks.Of(new UpgradeCircumstances
            {
                Program = target.Program,
                Builds = target.Builds,
                Machines = machines,
                Members = members,
                Order = order,
                Snapshot = await SnapshotRecord.ReadAsync(client, cancellationToken),
                Room = (DataDisk.Of(directory, config), turns.Any(t => t.Machine == config.Name) ? bytes : 0),
                Rollouts = rollouts.Queue,
                IsPaused = status.Automation?.Paused is not null,
                Routes = config.Runs(BuiltIn.Ingress) ? await UpgradeRouteChecks.ReadAsync(client, cancellationToken) : [],
                Storage = status.Storage,
                Now = time.GetUtcNow(),
            }),
        };
    }

    /// <summary>Whether the cluster was saved lately, and the snapshot proved.</summary>
    public async Task<bool> IsSavedAsync(CancellationToken cancellationToken) => UpgradeChecks.IsSaved(await SnapshotRecord.ReadAsync(client, cancellationToken), time.GetUtcNow());

    /// <summary>Every machine as it is now.</summary>
    public async Task<(IReadOnlyList<UpgradeMachine> Machines, IReadOnlyList<EtcdMember> Members)> SurveyAsync(UpgradeTarget target, CancellationToken cancellationToken) =>
        await SurveyAsync(await ReadStatusAsync(cancellationToken), target, cancellationToken);

    private Task<ClusterStatus> ReadStatusAsync(CancellationToken cancellationToken) => new ClusterStatusReader(client, directory, time).ReadAsync(cancellationToken);

    private async Task<(IReadOnlyList<UpgradeMachine> Machines, IReadOnlyList<EtcdMember> Members)> SurveyAsync(ClusterStatus status, UpgradeTarget target, CancellationToken cancellationToken)
    {
        var nodes = await client.ListAsync<Node>(null, null, cancellationToken);
        var servers = status.ApiServers;
        var list = await EtcdMembers.ListOwnAsync(directory, config, time, cancellationToken);
        var machines = UpgradeSurvey.Of(nodes.Items, list, address => servers.Any(s => s.Ready && s.Address == new IPEndPoint(address, Ports.ApiServer).ToString()));
        await using var store = config.HoldsStore ? EtcdMembers.OpenStore(directory, config.AdvertiseAddress, time) : null;
        return (await machines.WithWitnessesAsync(list, store, target, cancellationToken), list);
    }
}
