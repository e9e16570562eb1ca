using System.Net;
using Microsoft.Extensions.Logging;
using Trireme.Cluster.Disruptions;
using Trireme.Component.Kernel;
using Trireme.Component.Lifetime;

namespace Trireme.Cluster.Supervision.Datastore;

/// <summary>Ends the connections on which this machine's store member waits for peers that have fallen silent, so that it makes new ones.</summary>
/// <remarks>
/// A member gets its peers' messages over streams that it opens and only reads. etcd means to give one up after five seconds of silence, and 3.5 does not. After a partition it
/// then waits until the other side sends again, which TCP puts off for about as long as the partition took. Meanwhile all looks well, and one more loss costs the quorum.
/// </remarks>
/// <param name="port">On which peers listen.</param>
/// <param name="silence">After which a stream is dead.</param>
/// <param name="logger">Log.</param>
internal sealed class PeerStreamWatch(int port, TimeSpan silence, ILogger logger)
{
    /// <summary>Three of the heartbeats that etcd sends on each stream.</summary>
    public static readonly TimeSpan Silence = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(2);

    private IReadOnlyList<(IPEndPoint Own, IPEndPoint Peer)> _ended = [];
    private string? _recordedPeers;
    private bool _maySkipNext;

    /// <summary>Where resets are recorded; null for nowhere.</summary>
    public ActionJournal? Journal { get; init; }

    /// <summary>The connections that are dead: silent streams, and all to a peer from whom nothing comes.</summary>
    /// <remarks>
    /// One that has sent about as much as it has got may rest between requests, or carry a snapshot whose receiver takes his time. But a young stream looks the same.
    /// </remarks>
    public IReadOnlyList<(IPEndPoint Own, IPEndPoint Peer)> DeadIn(IEnumerable<TcpConnection> connections)
    {
        // What waits at this machine's own port is the PeerPortWatch, to which the silence is news.
        var all = connections.Where(c => !c.Own.Address.Equals(c.Peer.Address)).ToList();
        return [.. all.Where(c => c.Silence >= silence && (IsStream(c) || IsPeerSilent(c.Peer))).Select(c => (c.Own, c.Peer))];

        static bool IsStream(TcpConnection connection) => connection.SegmentsIn > connection.SegmentsOut + 2;

        bool IsPeerSilent(IPEndPoint peer) => all.TrueForAll(other => other.Silence >= silence || !other.Peer.Equals(peer));
    }

    /// <summary>Looks until cancelled.</summary>
    public Task RunAsync(TimeProvider time, CancellationToken cancellationToken) =>
        Loops.EveryAsync(s_period, time, stop => Interlocked.Exchange(ref _maySkipNext, false) ? Task.CompletedTask : LookAsync(stop), cancellationToken);

    /// <summary>Looks once.</summary>
    public async Task LookAsync(CancellationToken cancellationToken)
    {
        var connections = TcpSockets.ConnectionsTo(port);
        var dead = DeadIn(connections);

        // A listing is costly, and useless before a connection can have been silent for long enough.
        _maySkipNext = DeadIn(connections.Select(c => c with { Silence = c.Silence + s_period })).Count == 0;
        if (dead.Count > 0)
        {
            var filter = string.Join(" or\n", dead.Select(c => $"( src {c.Own} and dst {c.Peer} )"));
            var complaint = await NetworkTool.RunAsync("ss", ["-KHtn", "-F", "-", "state", "established"], filter + '\n', cancellationToken);

            // A kernel that cannot end sockets leaves the same ones to each look.
            if (dead.Except(_ended).Any())
            {
                logger.LogWarning("The local etcd member receives no traffic from {Peers}: {Outcome}", string.Join(", ", dead.Select(c => c.Peer).Distinct()), complaint ?? "forcing it to reconnect");
            }
        }

        // Recorded one look later, when the result shows. A peer that hangs for hours must not fill the history.
        var peers = string.Join(", ", _ended.Select(c => c.Peer.ToString()).Distinct().Order(StringComparer.Ordinal));
        if (_ended.Count > 0 && peers != _recordedPeers)
        {
            _recordedPeers = peers;
            Journal?.Record("ResetPeerStreams", peers, "etcd received nothing on them", dead.Intersect(_ended).Any() ? "failed: still open" : "closed");
        }

        _ended = dead;
    }
}
