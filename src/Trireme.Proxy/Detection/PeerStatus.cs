using System.Net;
using Trireme.Component.Reachability;
using Trireme.Primitives;

namespace Trireme.Proxy.Detection;

/// <summary>What the detector knows about a peer, and keeps across restarts.</summary>
/// <param name="Peer">The peer.</param>
/// <param name="Verdict">The verdict.</param>
/// <param name="IsCovered">Whether its kubelet's port is known to answer. Otherwise silence proves nothing.</param>
/// <param name="AnswersProbes">Whether its proxy is known to answer. Otherwise a hang cannot be detected.</param>
internal readonly record struct PeerStatus(Peer Peer, Verdict Verdict, bool IsCovered, bool AnswersProbes)
{
    /// <summary>The paths to its other networks, once known. The same instance until one changes.</summary>
    public IReadOnlyList<PathStatus> Paths { get; init; } = [];

    /// <summary>None while its proxy is silent, because paths are then not probed.</summary>
    public IReadOnlyList<PathStatus> CurrentPaths => AnswersProbes && Verdict != Verdict.Unreachable ? Paths : [];

    /// <summary>A node that reaches the peer while this one does not.</summary>
    public Peer? Relay { get; init; }

    public bool IsFlapping { get; init; }

    /// <summary>Whether traffic avoids any of its networks.</summary>
    public bool IsAvoided => Verdict != Verdict.Reachable || Paths.Any(path => path.Verdict != Verdict.Reachable);

    public Verdict PathVerdict(IPNetwork network) =>
        Paths.FirstOrDefault(path => path.Network == network)?.Verdict ?? Verdict.Reachable;

    /// <summary>The worse of the verdicts on the node and on the path.</summary>
    public Verdict TrafficVerdict(IPNetwork network)
    {
        var worst = Verdict;
        foreach (var path in Paths)
        {
            var verdict = path.Health switch
            {
                // The ingress and other clients on the node itself need no forwarding, and keep their connections.
                PathHealth.NotForwardedHere when path.Network == network => Verdict.Recovering,

                // Traffic to the peer's own address crosses the same link.
                PathHealth.LargePacketsDropped when path.Network.Family() == network.Family() => path.Verdict,
                _ => path.Network == network ? path.Verdict : Verdict.Reachable,
            };
            worst = verdict > worst ? verdict : worst;
        }

        return worst;
    }
}
