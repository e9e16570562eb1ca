using System.Net;
using Trireme.Api.Balancers;
using Trireme.Primitives;

namespace Trireme.Proxy.LoadBalancing;

/// <summary>What the kernel is told of the addresses of the pool. Pure.</summary>
internal static class OfferedRoutes
{
    /// <summary>Commands for <c>ip -batch</c> that enter addresses in <see cref="LoadBalancers.RouteTable"/> (<c>replace</c>) or remove them (<c>del</c>).</summary>
    public static string Batch(string verb, IEnumerable<IPAddress> addresses) => string.Concat(addresses.Select(a => $"route {verb} unreachable {a} table {LoadBalancers.RouteTable}\n"));

    /// <summary>A script for <c>nft</c> that refuses what no Service has translated: it would go back to the router that sent it, to and fro.</summary>
    public static string Script(IReadOnlyCollection<IPAddress> addresses)
    {
        var rules = addresses.GroupBy(a => a.AddressFamily)
            .Select(family => $"{family.Key.ForNft()} daddr {{ {string.Join(", ", family.Select(a => a.ForNft()))} }} goto refuse");
        var anew = $"table inet {LoadBalancers.FilterTable} {{ }}\ndelete table inet {LoadBalancers.FilterTable}\n";
        return addresses.Count == 0 ? anew : anew + $$"""
            table inet {{LoadBalancers.FilterTable}} {
            chain refuse {
            ct state invalid drop
            meta l4proto tcp reject with tcp reset
            reject
            }
            chain forward {
            type filter hook forward priority 5
            {{string.Join('\n', rules)}}
            }
            }

            """;
    }
}
