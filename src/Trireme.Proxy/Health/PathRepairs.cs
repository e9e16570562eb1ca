using System.Net;
using Trireme.Component.Kernel;
using Trireme.Primitives;
using Trireme.Proxy.Detection;
using Trireme.Proxy.Nftables;

namespace Trireme.Proxy.Health;

/// <summary>Keeps a damaged path usable for the traffic that has no other endpoint.</summary>
/// <remarks>Probes are UDP and gain nothing from smaller TCP segments, so they still show when a fault ends.</remarks>
internal sealed class PathRepairs(IHostTools host, KernelMonitor kernel, string? stateFolder)
{
    private const string Table = "trireme-repair";
    private const string Removal = $"table inet {Table}\ndelete table inet {Table}\n";

    // The size that passes is unknown. This one fits the 576 bytes that every IPv4 host must accept.
    private const string Clamp = "tcp flags & (syn | rst) == syn tcp option maxseg size set 536";

    private readonly DriftWatch _table = kernel.WatchTable(Table);
    private readonly MtuProbing _mtuProbing = new(stateFolder);

    /// <summary>Returns null on success, else the error.</summary>
    /// <param name="narrow">The pod CIDRs to which large packets are lost.</param>
    /// <param name="view">The detector's view, for its relays.</param>
    /// <param name="cancellationToken">Stops.</param>
    public async Task<string?> SyncAsync(
        IReadOnlyList<IPNetwork> narrow,
        DetectorView view,
        CancellationToken cancellationToken
    )
    {
        var sysctlError = _mtuProbing.Set(narrow.Count > 0);
        return await _table.EnsureAsync(Script(narrow, view), script => host.ApplyRulesAsync(script, cancellationToken))
            ?? sysctlError;
    }

    private static string Match(string field, IPNetwork range) => $"{range.Family().ForNft()} {field} {range.ForNft()}";

    private static string Script(IReadOnlyList<IPNetwork> narrow, DetectorView view)
    {
        var relayed = view.Peers.Where(status => status.Relay is not null).SelectMany(SourceRules).ToList();
        if (narrow.Count + relayed.Count == 0)
        {
            return Removal;
        }

        return $$"""
            {{Removal}}table inet {{Table}} {
            chain clamp-in {
            type filter hook prerouting priority -150
            {{string.Join('\n', narrow.Select(range => $"{Match("saddr", range)} {Clamp}"))}}
            }
            chain clamp-out {
            type filter hook postrouting priority -150
            {{string.Join('\n', narrow.Select(range => $"{Match("daddr", range)} {Clamp}"))}}
            }
            chain relay {
            type nat hook postrouting priority 98
            {{string.Join('\n', relayed)}}
            }
            }

            """;
    }

    // Only pod CIDRs are relayed, so a reply to the node's own address would take the broken link.
    private static IEnumerable<string> SourceRules(PeerStatus status)
    {
        foreach (var range in status.Peer.Networks)
        {
            if (status.Peer.SourceFor(range) is { } gateway)
            {
                var translate = $"snat {range.Family().ForNft()} to {gateway.ForNft()} fully-random";
                yield return $"{Match("daddr", range)} fib saddr type local {translate}";
                yield return $"{Match("daddr", range)} meta mark and {ServiceChains.MasqueradeMark} != 0 {translate}";
            }
        }
    }
}
