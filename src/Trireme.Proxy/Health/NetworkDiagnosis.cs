using System.Net.Sockets;
using Trireme.Api;
using Trireme.Primitives;
using Trireme.Proxy.Detection;

namespace Trireme.Proxy.Health;

/// <summary>Names the cause of what the detector sees, and decides whether this node is at fault. Pure.</summary>
internal static class NetworkDiagnosis
{
    public const string ForwardingBlocked = "ForwardingBlocked";
    public const string ForwardingDisabled = "ForwardingDisabled";
    public const string LargePacketsDropped = "LargePacketsDropped";

    private const int MaxNames = 3;

    /// <summary>A fault that all paths of one IP family share, and that no single peer explains.</summary>
    public static NodeProblem? OfThisNode(DetectorView view, Func<AddressFamily, bool> isForwardingOn)
    {
        var families = view
            .Peers.SelectMany(status => status.CurrentPaths)
            .Where(path => !Peer.IsHost(path.Network))
            .GroupBy(path => path.Network.Family(), path => path.Health)
            .Where(paths =>
                !paths.Any(path =>
                    path is PathHealth.Healthy or PathHealth.Slow or PathHealth.Lossy or PathHealth.Flapping
                )
            )
            .OrderBy(paths => paths.Key);
        foreach (var paths in families)
        {
            if (paths.Contains(PathHealth.NotForwardedHere))
            {
                var family = paths.Key.Name();
                return isForwardingOn(paths.Key)
                    ? Problem(
                        ForwardingBlocked,
                        $"This node drops forwarded {family} pod traffic. Allow the pod CIDR in its FORWARD chain"
                    )
                    : Problem(ForwardingDisabled, $"{family} forwarding is off on this node. Check its sysctls");
            }

            if (paths.Count(path => path == PathHealth.LargePacketsDropped) > 1)
            {
                return Problem(
                    LargePacketsDropped,
                    "Large packets between this node and the others are lost. Check the MTU of its link"
                );
            }
        }

        return null;
    }

    /// <summary>The faults of single links, except to the peers that report a cause of their own.</summary>
    public static NodeProblem? OfLinks(DetectorView view, Func<string, bool> reportsOwnFault)
    {
        var findings = view
            .Peers.Select(status => (status.Peer.Name, Finding: Describe(status)))
            .Where(link => link.Finding is not null && !reportsOwnFault(link.Name))
            .OrderBy(link => link.Name, StringComparer.Ordinal)
            .GroupBy(link => link.Finding, link => link.Name)
            .Select(peers => $"Path to {Names([.. peers])}: {peers.Key}")
            .ToList();
        return findings.Count == 0 ? null : Problem(NodeProblems.DependencyFailing, string.Join(". ", findings));
    }

    private static NodeProblem Problem(string reason, string message) => new(NodeProblems.Network, reason, message);

    private static string Names(List<string> names) =>
        string.Join(", ", names.Take(MaxNames)) + (names.Count > MaxNames ? " and others" : "");

    private static string? Describe(PeerStatus status) =>
        status switch
        {
            { IsFlapping: true } => Describe(PathHealth.Flapping),
            { Relay: not null } =>
                "the link is broken, though other nodes reach both ends. Check switches and firewalls",
            _ => status.CurrentPaths.Select(path => Describe(path.Health)).FirstOrDefault(text => text is not null),
        };

    private static string? Describe(PathHealth health) =>
        health switch
        {
            PathHealth.Slow => $"round trips now take over {PathDelay.LateAfter} ms. Check the link and the load",
            PathHealth.Lossy => "many packets are lost. Check the link for errors and congestion",
            PathHealth.Flapping => "it keeps failing and returning. Check the link and both machines",
            PathHealth.LargePacketsDropped => "large packets are lost. Check the MTU along it",
            PathHealth.NotForwardedHere => "this node does not forward pod traffic. Check its FORWARD chain",
            PathHealth.NotForwardedByPeer => "the peer does not forward pod traffic. Check its FORWARD chain",
            PathHealth.Broken => "only the peer's first address answers. Check routes, tunnels and firewalls",
            PathHealth.NeverAnswered =>
                "probes between pods have never passed. Let firewalls pass the pod CIDR and the tunnels' ports",
            _ => null,
        };
}
