namespace Trireme.Cluster.Members;

/// <content>Restarts daemons one at a time after a package update.</content>
internal sealed partial class MembershipLeader
{
    private static readonly TimeSpan s_restartTimeout = TimeSpan.FromSeconds(30);

    // Ceph reports a daemon that has just stopped as healthy for up to this long.
    private static readonly TimeSpan s_detectionTime = TimeSpan.FromSeconds(7);

    private async Task<string?> RestartOutdatedAsync(
        Round round,
        CephMaps maps,
        Dictionary<string, Assignment> assignments,
        CancellationToken cancellationToken
    )
    {
        if (DaemonUpdater.Next(round.Nodes) is not { } next)
        {
            await DaemonUpdater.CompleteAsync(ceph, maps, cancellationToken);
            return null;
        }

        var (node, daemon) = next;
        var name = $"{daemon.Type}.{daemon.Id}";
        var waiting = await DaemonUpdater.WhyWaitAsync(ceph, maps, round.Nodes, cancellationToken)
            ?? await _gate.RunAsync(
                node.Name,
                $"a package update replaced the binary of {name}",
                true,
                RestartAsync,
                cancellationToken
            );
        return waiting is null ? null : $"Waiting to restart {name} after a package update: {waiting}";

        async Task RestartAsync(CancellationToken token)
        {
            var current = await CephMaps.ReadAsync(ceph, token);
            if (await DaemonUpdater.WhyWaitAsync(ceph, current, await ReadNodesAsync(token), token) is null)
            {
                assignments[node.Name] = assignments[node.Name] with { Restart = daemon };
                await PublishAsync(round, assignments, token);
                await AwaitRestartAsync(node.Name, daemon, token);
            }
        }
    }

    /// <summary>
    /// Holds the lock only until Ceph's health shows the restart, because etcd's repairs need it too.
    /// </summary>
    private async Task AwaitRestartAsync(string node, DaemonReport daemon, CancellationToken cancellationToken)
    {
        var started = time.GetTimestamp();
        while (
            StorageNode.Named(await ReadNodesAsync(cancellationToken), node).Report?.Daemons.Contains(daemon) == true
        )
        {
            if (time.GetElapsedTime(started) > s_restartTimeout)
            {
                throw new PhaseException(
                    $"{node} did not restart {daemon.Type}.{daemon.Id}: see its storage-agent.log"
                );
            }

            await Task.Delay(TimeSpan.FromSeconds(1), time, cancellationToken);
        }

        await Task.Delay(s_detectionTime, time, cancellationToken);
    }
}
