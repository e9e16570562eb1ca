using Trireme.Ceph;

namespace Trireme.Cluster.Members;

/// <content>Restarts daemons one at a time after a package update.</content>
internal sealed partial class MembershipLeader
{
    private static readonly TimeSpan s_restartTimeout = TimeSpan.FromMinutes(3);

    // Ceph reports a daemon that has just stopped as healthy for up to this long.
    private static readonly TimeSpan s_detectionTime = TimeSpan.FromSeconds(12);

    private async Task<string?> RestartOutdatedAsync(
        Round round,
        CephMaps maps,
        Dictionary<string, Assignment> assignments,
        CancellationToken cancellationToken
    )
    {
        if (DaemonUpdater.Next(round.Nodes) is not { } next)
        {
            return null;
        }

        var (node, daemon) = next;
        var name = $"{daemon.Type}.{daemon.Id}";
        var waiting = await DaemonUpdater.WhyWaitAsync(ceph, maps, round.Nodes, cancellationToken)
            ?? await gate(
                node.Name,
                $"a package update replaced the binary of {name}",
                true,
                RestartAsync,
                cancellationToken
            );
        return waiting is null ? null : $"Waiting to restart {name} after a package update: {waiting}";

        async Task RestartAsync(CancellationToken token)
        {
            if (await IsRedundantAsync(round, token))
            {
                assignments[node.Name] = assignments[node.Name] with { Restart = daemon };
                await PublishAsync(round, assignments, token);
                await AwaitRestartAsync(round, node.Name, daemon, token);
            }
        }
    }

    private async Task AwaitRestartAsync(
        Round round,
        string node,
        DaemonReport daemon,
        CancellationToken cancellationToken
    )
    {
        var started = time.GetTimestamp();
        while (time.GetElapsedTime(started) < s_restartTimeout)
        {
            var report = StorageNode.Named(await ReadNodesAsync(cancellationToken), node).Report;
            var hasRestarted = report?.Daemons.Contains(daemon) == false;
            await Task.Delay(hasRestarted ? s_detectionTime : TimeSpan.FromSeconds(1), time, cancellationToken);
            if (hasRestarted && await IsRedundantAsync(round, cancellationToken))
            {
                return;
            }
        }

        throw new PhaseException(
            $"{daemon.Type}.{daemon.Id} has not recovered from its restart: see the logs on {node}"
        );
    }

    private async Task<bool> IsRedundantAsync(Round round, CancellationToken cancellationToken)
    {
        try
        {
            var maps = await CephMaps.ReadAsync(ceph, cancellationToken);
            return await DaemonUpdater.WhyWaitAsync(ceph, maps, round.Nodes, cancellationToken) is null;
        }
        catch (CephException)
        {
            return false;
        }
    }
}
