using System.Net;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Trireme.Ceph;
using Trireme.Ceph.Mounts;

namespace Trireme.Cluster.Links;

/// <summary>The clients of this machine's metadata server.</summary>
/// <remarks>
/// After a takeover it serves nobody until all have reconnected, or for 45 s. A shorter limit would evict live
/// clients that are late, and discard their buffered writes.
/// </remarks>
internal sealed class MdsSessions(string socket, ILogger logger)
{
    private const int RoundsToReconnect = 3;
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(3);

    private Dictionary<long, int> _awaitedRounds = [];

    /// <summary>Evicts and blocklists the clients on these machines, if a takeover keeps waiting for them.</summary>
    public async Task StopWaitingForAsync(IReadOnlyList<IPAddress> machines, CancellationToken cancellationToken)
    {
        if (machines.Count == 0 || !File.Exists(socket))
        {
            _awaitedRounds.Clear();
            return;
        }

        var sessions = await AdminSocket.RunAsync(socket, new("session ls"), s_timeout, cancellationToken);
        await Task.WhenAll(Overdue(AwaitedOn(machines, sessions)).Select(EvictAsync));

        Task EvictAsync(long id)
        {
            logger.LogWarning("Evicting CephFS client {Client}, whose machine does not answer", id);
            var evict = new CephCommand("client evict") { ["filters"] = CephCommand.List($"id={id}") };
            return AdminSocket.RunAsync(socket, evict, s_timeout, cancellationToken);
        }
    }

    internal static List<long> AwaitedOn(IReadOnlyList<IPAddress> machines, string sessions)
    {
        // A standby has no sessions, and answers with an error.
        if (!sessions.StartsWith('['))
        {
            return [];
        }

        return
        [
            .. from session in CephClient.Parse(sessions, "session ls").EnumerateArray()
            where session.GetProperty("reconnecting").ValueKind == JsonValueKind.True
            let address = ClientDirectory.FindAddress(session.GetProperty("inst").ToString()) ?? ""
            where IPEndPoint.TryParse(address.Split('/')[0], out var client) && machines.Contains(client.Address)
            select session.GetProperty("id").GetInt64(),
        ];
    }

    /// <summary>Takes in one round's awaited clients, and returns those whose time is over.</summary>
    /// <remarks>A kernel client still reconnects when all processes of its machine are stalled.</remarks>
    internal List<long> Overdue(IEnumerable<long> awaited)
    {
        _awaitedRounds = awaited.ToDictionary(id => id, id => _awaitedRounds.GetValueOrDefault(id) + 1);
        return [.. _awaitedRounds.Where(pair => pair.Value >= RoundsToReconnect).Select(pair => pair.Key)];
    }
}
