using System.Net;
using Trireme.Component.Reachability;

namespace Trireme.Proxy.Detection;

/// <summary>An immutable snapshot of the detector, for other threads.</summary>
/// <param name="Peers">All peers, in ring order.</param>
/// <param name="Reported">The sorted names of the unreachable peers that this node monitors.</param>
internal sealed record DetectorView(IReadOnlyList<PeerStatus> Peers, IReadOnlyList<string> Reported)
{
    public AddressVerdicts Addresses { get; } =
        new(
            Peers.SelectMany(
                status => status.Peer.Networks,
                (status, network) => (network, status.TrafficVerdict(network))
            )
        );

    public IEnumerable<IPNetwork> NetworksWith(PathHealth health) =>
        Peers.SelectMany(status => status.Paths).Where(path => path.Health == health).Select(path => path.Network);

    /// <summary>Leads the routes over a broken link through its relay, if that has a direct route too.</summary>
    /// <param name="direct">The gateway of each pod CIDR that no tunnel carries.</param>
    public IReadOnlyDictionary<IPNetwork, IPAddress> WithRelays(IReadOnlyDictionary<IPNetwork, IPAddress> direct)
    {
        var routes = direct.ToDictionary();
        var detours =
            from status in Peers
            from relayRange in status.Relay?.Networks ?? []
            from range in status.Peer.Networks
            where direct.ContainsKey(range) && direct.ContainsKey(relayRange)
            where direct[range].AddressFamily == direct[relayRange].AddressFamily
            select (range, direct[relayRange]);
        foreach (var (range, gateway) in detours)
        {
            routes[range] = gateway;
        }

        return routes;
    }

    /// <summary>Whether this node seems to be the one that is cut off.</summary>
    /// <param name="isReady">Whether a node is Ready. The silence of any other is that node's own fault.</param>
    public bool IsIsolated(Func<string, bool> isReady) =>
        Reported.Any(isReady)
        && Peers
            .Take(FailureDetector.MaxMonitored)
            .All(status => status.Verdict == Verdict.Unreachable || !status.IsCovered);
}
