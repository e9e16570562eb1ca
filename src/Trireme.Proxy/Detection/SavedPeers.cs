using System.Net;
using Trireme.Api.Validation;
using Trireme.Component.Reachability;
using Trireme.Primitives;

namespace Trireme.Proxy.Detection;

/// <summary>The text form of the peers, one a line, from which a proxy continues without an API server.</summary>
internal static class SavedPeers
{
    public static string Format(IEnumerable<PeerStatus> peers) =>
        string.Concat(
            peers.Select(status =>
                $"{status.Peer.Name} {status.Peer.Address} {status.Verdict} {status.IsCovered} "
                + $"{status.AnswersProbes} {string.Join(',', status.Peer.Networks)} "
                + $"{string.Join(',', FormatPaths(status))}\n"
            )
        );

    /// <summary>Skips damaged lines, and a last one without its end: those peers are learned again.</summary>
    public static List<PeerStatus> Parse(string text) =>
        [.. text.Split('\n').SkipLast(1).Select(ParseLine).OfType<PeerStatus>()];

    // A saved path counts as one that has answered.
    private static IEnumerable<string> FormatPaths(PeerStatus status) =>
        status
            .Paths.Where(path => path.Health != PathHealth.NeverAnswered)
            .Select(path => $"{path.Network}={path.Verdict}={path.Source}");

    private static PeerStatus? ParseLine(string line)
    {
        if (
            line.TrimEnd('\r').Split(' ')
                is not [var name, var ip, var verdictName, var covered, var answers, var cidrs, .. var rest]
            || !AddressRules.TryParse(ip, out var address)
            || !Enum.TryParse<Verdict>(verdictName, out var verdict)
            || !Enum.IsDefined(verdict)
        )
        {
            return null;
        }

        var networks = new List<IPNetwork>();
        foreach (var cidr in cidrs.Length == 0 ? [] : cidrs.Split(','))
        {
            if (!IPNetwork.TryParse(cidr, out var network))
            {
                return null;
            }

            networks.Add(network);
        }

        return new PeerStatus(
            new Peer(name, address, networks),
            verdict,
            covered == bool.TrueString,
            answers == bool.TrueString
        )
        {
            Paths = [.. rest.Take(1).SelectMany(paths => paths.Split(',')).Select(ParsePath).OfType<PathStatus>()],
        };
    }

    private static PathStatus? ParsePath(string text) =>
        text.Split('=') is [var cidr, var verdictName, var source]
        && IPNetwork.TryParse(cidr, out var network)
        && Enum.TryParse<Verdict>(verdictName, out var verdict)
        && Enum.IsDefined(verdict)
            ? new PathStatus(network, verdict, ParseSource(source, network))
            : null;

    private static IPAddress? ParseSource(string text, IPNetwork network) =>
        AddressRules.TryParse(text, out var source) && source.AddressFamily == network.Family() ? source : null;
}
