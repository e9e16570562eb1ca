using System.Net;
using System.Net.Sockets;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Validation;
using Trireme.Primitives;

namespace Trireme.Proxy.PodNetwork;

/// <summary>How a node reaches the pods of every other node: by a route to it. Pure.</summary>
/// <remarks>For nodes that share a link (a lab, a rack). Those behind a router are reached through a tunnel, or the router knows the routes.</remarks>
public static class NodeRoutes
{
    /// <summary>Number by which the kernel's table tells our routes from others.</summary>
    public const string Protocol = "84";

    /// <summary>Pod range to the address of its node in the same family. Nodes without such an address have none.</summary>
    public static IReadOnlyDictionary<IPNetwork, IPAddress> Build(IEnumerable<(Node Node, IPNetwork Range)> ranges)
    {
        var routes = new Dictionary<IPNetwork, IPAddress>();
        foreach (var (node, range) in ranges)
        {
            if (AddressOf(node, range.Family()) is { } address)
            {
                routes[range] = address;
            }
        }

        return routes;
    }

    /// <summary>Commands for <c>ip -batch</c> that turn one set of routes into another, by range; empty when nothing differs.</summary>
    public static IReadOnlyList<(IPNetwork Range, string Command)> Changes(IReadOnlyDictionary<IPNetwork, IPAddress> wanted, IReadOnlyDictionary<IPNetwork, IPAddress> current) =>
    [
        .. wanted.Where(r => !current.TryGetValue(r.Key, out var via) || !via.Equals(r.Value))
            .Select(r => (r.Key, $"route replace {r.Key} via {r.Value} proto {Protocol}")).OrderBy(r => r.Item2, StringComparer.Ordinal),
        .. current.Keys.Where(r => !wanted.ContainsKey(r)).Select(r => (r, $"route del {r} proto {Protocol}")).OrderBy(r => r.Item2, StringComparer.Ordinal),
    ];

    /// <summary>Commands that make a set of routes, whatever there was.</summary>
    public static string ToBatch(IReadOnlyDictionary<IPNetwork, IPAddress> wanted) =>
        string.Join('\n', Changes(wanted, new Dictionary<IPNetwork, IPAddress>()).Select(c => c.Command));

    /// <summary>Reads <c>ip route show</c>: <c>10.201.2.0/24 via 10.99.1.2 dev eth0</c>.</summary>
    public static IReadOnlyDictionary<IPNetwork, IPAddress> Parse(string listing)
    {
        var routes = new Dictionary<IPNetwork, IPAddress>();
        foreach (var line in listing.Split('\n'))
        {
            // The range of one address is listed as the address alone.
            if (line.Split(' ', StringSplitOptions.RemoveEmptyEntries) is [var text, "via", var via, ..]
                && AddressRules.TryParse(via, out var gateway)
                && AddressRules.TryParseRange(text.Contains('/', StringComparison.Ordinal) ? text : $"{text}/{gateway.AddressFamily.Bits()}", out var range))
            {
                routes[range] = gateway;
            }
        }

        return routes;
    }

    private static IPAddress? AddressOf(Node node, AddressFamily family)
    {
        foreach (var address in node.Status?.Addresses ?? [])
        {
            if (address.Type == "InternalIP" && AddressRules.TryParse(address.Address, out var parsed) && parsed.AddressFamily == family && AddressRules.IsGlobalUnicast(parsed))
            {
                return parsed;
            }
        }

        return null;
    }
}
