using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Validation;

namespace Trireme.Proxy.Overlay;

/// <summary>How packets get to the pods of another node.</summary>
internal enum Way
{
    /// <summary>As they are: over the link, or through routers that know the routes.</summary>
    Plain,
    Vxlan,
    WireGuard,
}

/// <summary>Another node.</summary>
/// <param name="Address">Its address.</param>
/// <param name="Ranges">Those of its pods; the first address of each, which no pod gets, is that of its end of the tunnel.</param>
/// <param name="Way">What both have chosen.</param>
/// <param name="Key">Its public key, if the way is WireGuard.</param>
/// <param name="IsForced">Whether one of the two insists on the tunnel.</param>
/// <param name="PathMtu">Largest packet that gets to its address; 0 while the tunnel is not known to work.</param>
internal sealed record Peer(IPAddress Address, IReadOnlyList<IPNetwork> Ranges, Way Way, WireGuardKey? Key = null, bool IsForced = false, int PathMtu = 0)
{
    /// <summary>Whether pods' packets go through the tunnel, and not only those that try it.</summary>
    public bool IsTunnelled => Way != Way.Plain && (IsForced || PathMtu > 0);

    /// <summary>What is known of a tunnel holds for as long as this stays.</summary>
    public (IPAddress, IPAddress, Way, WireGuardKey?) Identity => (Address, Ranges[0].BaseAddress, Way, Key);
}

/// <summary>The tunnels of one node. Pure.</summary>
/// <param name="Address">The node's address, where its tunnels begin.</param>
/// <param name="Ranges">Those of its pods.</param>
/// <param name="LinkMtu">Largest packet of the interface with that address.</param>
/// <param name="Peers">All other nodes with an address of that family.</param>
internal sealed record OverlayPlan(IPAddress Address, IReadOnlyList<IPNetwork> Ranges, int LinkMtu, IReadOnlyList<Peer> Peers)
{
    /// <summary>What pods get where nothing is in the way. They get no more: most of what they talk to takes no more.</summary>
    public const int UsualMtu = 1500;

    /// <summary>IPv6 leaves a device with less; over a narrower path the tunnel's packets go in fragments.</summary>
    public const int LeastMtu = 1280;

    /// <summary>The address by which other nodes know a node; null when it has none.</summary>
    public static IPAddress? AddressOf(Node node) => (node.Status?.Addresses ?? [])
        .Select(a => a.Type == "InternalIP" && AddressRules.TryParse(a.Address, out var address) && AddressRules.IsGlobalUnicast(address) ? address : null)
        .FirstOrDefault(a => a is not null);

    /// <summary>Whether a node has a reason to make an offer. In a cluster on one link none has, and nothing is written or made.</summary>
    public static bool IsNeeded(IPAddress address, IPNetwork link, IEnumerable<(Node Node, IPNetwork Range)> others) => others.Any(o =>
        AddressOf(o.Node) is { } theirs && theirs.AddressFamily == address.AddressFamily
        && (!link.Contains(theirs) || (OverlayOffer.Of(o.Node) is { } offer && (offer.Insists || offer.LinkDropsPods || !offer.Link.Contains(address)))));

    /// <summary>Chooses the way to every other node, from nothing but the two addresses and offers, and alike from both sides.</summary>
    public static List<Peer> Choose(IPAddress address, OverlayOffer own, IEnumerable<(Node Node, IPNetwork Range)> others)
    {
        var peers = new List<Peer>();
        foreach (var ranges in others.GroupBy(o => o.Node, o => o.Range).OrderBy(g => g.Key.Metadata.Name, StringComparer.Ordinal))
        {
            if (AddressOf(ranges.Key) is not { } theirs || theirs.AddressFamily != address.AddressFamily || theirs.Equals(address))
            {
                continue;
            }

            var offer = OverlayOffer.Of(ranges.Key);
            var isForced = own.Insists || offer?.Insists == true;
            var isDirectUsable = !isForced && !own.LinkDropsPods && offer?.LinkDropsPods != true;
            peers.Add(offer is null || (isDirectUsable && own.Link.Contains(theirs) && offer.Link.Contains(address)) ? new Peer(theirs, [.. ranges], Way.Plain)
                : own.Key is not null && offer.Key is not null ? new Peer(theirs, [.. ranges], Way.WireGuard, offer.Key, isForced)
                : new Peer(theirs, [.. ranges], Way.Vxlan, null, isForced));
        }

        return peers;
    }

    /// <summary>Reads what <see cref="ToText"/> wrote; null when it is anything else.</summary>
    public static OverlayPlan? Parse(string text)
    {
        var lines = text.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(l => l.Split(' ')).ToList();
        try
        {
            return lines is [[var address, var ranges, var mtu], ..] ? new(IPAddress.Parse(address), RangesIn(ranges), NumberIn(mtu), [.. lines.Skip(1).Select(PeerIn)]) : null;
        }
        catch (Exception e) when (e is FormatException or ArgumentException or OverflowException)
        {
            return null;
        }

        static Peer PeerIn(string[] words) => words is [var address, var ranges, var way, var key, var forced, var mtu]
            ? new(IPAddress.Parse(address), RangesIn(ranges), Enum.Parse<Way>(way), WireGuardKey.Read(key), bool.Parse(forced), NumberIn(mtu))
            : throw new FormatException();

        static List<IPNetwork> RangesIn(string text) => [.. text.Split(',').Select(r => IPNetwork.Parse(r))];

        static int NumberIn(string text) => int.Parse(text, CultureInfo.InvariantCulture);
    }

    /// <summary>A line for the node and one for each peer.</summary>
    public string ToText() => $"{Address} {string.Join(',', Ranges)} {LinkMtu}\n"
        + string.Concat(Peers.Select(p => $"{p.Address} {string.Join(',', p.Ranges)} {p.Way} {p.Key} {p.IsForced} {p.PathMtu}\n"));

    /// <summary>Bytes that a tunnel adds to a packet: IP and UDP, then its own header with that of Ethernet, or with the seal.</summary>
    public int OverheadOf(Way way) => (Address.AddressFamily == AddressFamily.InterNetwork ? 20 : 40) + 8 + (way == Way.Vxlan ? 8 + 14 : 32);

    /// <summary>Largest packet that gets through all tunnels of a kind in one piece.</summary>
    public int MtuOf(Way way) => Math.Clamp(Peers.Where(p => p.Way == way && p.PathMtu > 0).Select(p => p.PathMtu).Append(LinkMtu).Min() - OverheadOf(way), LeastMtu, UsualMtu);

    /// <summary>Largest packet that gets to the pods of all nodes.</summary>
    public int PodMtu() => Peers.Where(p => p.IsTunnelled).Select(p => p.Way).Distinct().Select(MtuOf).Append(Math.Min(LinkMtu, UsualMtu)).Min();
}
