using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Trireme.Ceph;

namespace Trireme.Cluster.Links;

/// <summary>The clients of this machine's metadata server.</summary>
/// <remarks>
/// After a takeover it serves nobody until all have reconnected, or for 45 s. A shorter limit would evict live
/// clients that are late, and discard their buffered writes.
/// </remarks>
internal sealed class MdsSessions(string socket, ILogger logger)
{
    private const int RoundsToReconnect = 3;

    // A live manager's newest session is unlisted too, and it may need 6 s to replace a dead monitor.
    private const int RoundsToRegister = 10;
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(3);

    private Dictionary<long, int> _awaitedRounds = [];

    /// <summary>Evicts and blocklists the clients on these machines, if a takeover keeps waiting for them.</summary>
    public async Task StopWaitingForAsync(IReadOnlyList<IPAddress> machines, CancellationToken cancellationToken)
    {
        var awaited = machines.Count == 0 ? [] : await ListAwaitedAsync(cancellationToken);
        var overdue = Overdue(awaited.Where(session => session.IsOn(machines)).Select(session => session.Id));
        await Task.WhenAll(overdue.Select(id => EvictAsync(id, "whose machine does not answer", cancellationToken)));
    }

    /// <summary>Does the same for the clients of managers that have ended. It needs an instance of its own.</summary>
    /// <remarks>
    /// The monitors blocklist a manager's clients when they replace it, but learn of them only from its next beacon.
    /// The sessions that it opened in its last two seconds therefore stay for five minutes.
    /// </remarks>
    /// <returns>Whether a takeover is waiting for any client.</returns>
    public async Task<bool> StopWaitingForFormerManagersAsync(CephClient ceph, CancellationToken cancellationToken)
    {
        // A round that fails ends the count, which could otherwise span two takeovers.
        var earlierRounds = _awaitedRounds;
        _awaitedRounds = [];
        var awaited = await ListAwaitedAsync(cancellationToken);
        List<MdsSession> orphans = [];
        if (awaited.Exists(session => session.IsManager))
        {
            var managers = await ceph.QueryAsync(new("mgr dump"), cancellationToken);
            orphans = awaited.FindAll(session => session.IsOfFormerManager(managers));
        }

        _awaitedRounds = earlierRounds;
        var overdue = Overdue(orphans.Select(session => session.Id), RoundsToRegister);
        await Task.WhenAll(overdue.Select(id => EvictAsync(id, "whose manager has ended", cancellationToken)));
        return awaited.Count > 0;
    }

    internal async Task<List<MdsSession>> ListAsync(CancellationToken cancellationToken)
    {
        if (!File.Exists(socket))
        {
            return [];
        }

        try
        {
            return MdsSession.ParseAll(
                await AdminSocket.RunAsync(socket, new("session ls"), s_timeout, cancellationToken)
            );
        }
        catch (SocketException)
        {
            return []; // A server that was killed or is restarting leaves its socket behind.
        }
    }

    /// <summary>Takes in one round's awaited clients, and returns those whose time is over.</summary>
    /// <remarks>A kernel client still reconnects when all processes of its machine are stalled.</remarks>
    internal List<long> Overdue(IEnumerable<long> awaited, int rounds = RoundsToReconnect)
    {
        _awaitedRounds = awaited.ToDictionary(id => id, id => _awaitedRounds.GetValueOrDefault(id) + 1);
        return [.. _awaitedRounds.Where(pair => pair.Value >= rounds).Select(pair => pair.Key)];
    }

    private async Task<List<MdsSession>> ListAwaitedAsync(CancellationToken cancellationToken) =>
        (await ListAsync(cancellationToken)).FindAll(session => session.IsAwaited);

    private async Task EvictAsync(long id, string reason, CancellationToken cancellationToken)
    {
        logger.LogWarning("Evicting CephFS client {Client}, {Reason}", id, reason);

        // The second filter spares a client that has reconnected since it was listed.
        var evict = new CephCommand("client evict") { ["filters"] = CephCommand.List($"id={id}", "reconnecting=true") };
        var answer = await AdminSocket.RunAsync(socket, evict, s_timeout, cancellationToken);
        if (answer.StartsWith("ERROR", StringComparison.Ordinal))
        {
            logger.LogWarning("Failed to evict CephFS client {Client}: {Error}", id, answer.Trim());
        }
    }
}
