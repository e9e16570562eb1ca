using System.Net;
using Trireme.Component.Reachability;

namespace Trireme.Proxy.Detection;

/// <summary>What the detector knows about a peer, and keeps across restarts.</summary>
/// <param name="Peer">The peer.</param>
/// <param name="Verdict">The verdict.</param>
/// <param name="IsCovered">Whether its kubelet's port is known to answer. Otherwise silence proves nothing.</param>
/// <param name="AnswersProbes">Whether its proxy is known to answer. Otherwise a hang cannot be detected.</param>
internal readonly record struct PeerStatus(Peer Peer, Verdict Verdict, bool IsCovered, bool AnswersProbes)
{
    /// <summary>The paths to its other networks that have answered. The same instance until one changes.</summary>
    public IReadOnlyList<PathStatus> Paths { get; init; } = [];

    /// <summary>Whether traffic avoids any of its networks.</summary>
    public bool IsAvoided => Verdict != Verdict.Reachable || Paths.Any(path => path.Verdict != Verdict.Reachable);

    public Verdict PathVerdict(IPNetwork network) =>
        Paths.FirstOrDefault(path => path.Network == network)?.Verdict ?? Verdict.Reachable;

    /// <summary>The worse of the verdicts on the node and on the path.</summary>
    public Verdict TrafficVerdict(IPNetwork network) => (Verdict)Math.Max((int)Verdict, (int)PathVerdict(network));
}
