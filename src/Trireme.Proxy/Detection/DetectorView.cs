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

    /// <summary>Whether this node seems to be the one that is cut off.</summary>
    /// <param name="isReady">Whether a node is Ready. The silence of any other is that node's own fault.</param>
    public bool IsIsolated(Func<string, bool> isReady) =>
        Reported.Any(isReady)
        && Peers
            .Take(FailureDetector.MaxMonitored)
            .All(status => status.Verdict == Verdict.Unreachable || !status.IsCovered);
}
