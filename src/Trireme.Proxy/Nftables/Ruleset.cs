using System.Net.Sockets;
using Trireme.Primitives;
using Trireme.Proxy.Services;

namespace Trireme.Proxy.Nftables;

/// <summary>The proxy's rules as they should be: a <see cref="RuleTable"/> for each family of the cluster, changed together in one transaction. Pure.</summary>
public sealed class Ruleset
{
    /// <summary>Name of the table, in the families ip and ip6.</summary>
    public const string Table = "trireme-proxy";

    // Sets the names in the table for IPv6 apart: the other has the same.
    private const string OfIPv6 = "ip6 ";

    private readonly List<RuleTable> _tables;

    private Ruleset(List<RuleTable> tables) => _tables = tables;

    /// <summary>The tables for these services.</summary>
    /// <param name="rules">All rules of this node.</param>
    /// <param name="clusterCidr">Ranges of pod addresses.</param>
    /// <param name="serviceCidr">Ranges of service addresses; a family that pods do not have too gets no table. Null leaves them to another proxy.</param>
    /// <param name="podCidr">The node's own pod ranges; null while it has none.</param>
    /// <param name="doors">What is closed to those who come past the Services; null for nothing.</param>
    public static Ruleset Build(IEnumerable<ServicePortRule> rules, AddressRanges clusterCidr, AddressRanges? serviceCidr, AddressRanges? podCidr, BackDoors? doors = null)
    {
        var byFamily = rules.ToLookup(rule => rule.ClusterAddress.AddressFamily);
        return new([.. clusterCidr.Families.Intersect((serviceCidr ?? clusterCidr).Families).Select(TableOf)]);

        RuleTable TableOf(AddressFamily family) => RuleTable.Build(byFamily[family], clusterCidr.Of(family)!.Value, serviceCidr?.Of(family), podCidr?.Of(family), doors);
    }

    /// <summary>Names of the chains, sets and maps in what <c>nft list table</c> says of one table or of both.</summary>
    public static IReadOnlyCollection<string> NamesIn(string listing)
    {
        var names = new HashSet<string>(StringComparer.Ordinal);
        var prefix = "";
        foreach (var line in listing.Split('\n'))
        {
            switch (line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries))
            {
                case ["table", var family, ..]:
                    prefix = family == TableFamily.IPv6.Ip ? OfIPv6 : "";
                    break;
                case ["chain" or "set" or "map", var name, "{", ..]:
                    names.Add(prefix + name);
                    break;
            }
        }

        return names;
    }

    /// <summary>A script that makes the tables anew, whatever was there.</summary>
    public string ToScript() => string.Concat(_tables.Select(table => table.ToScript()));

    /// <summary>A script that makes the tables what they should be whatever rules they have, but keeps the clients that stay with a backend.</summary>
    /// <param name="present">What <see cref="NamesIn"/> has found in them.</param>
    public string ToScriptOver(IReadOnlyCollection<string> present) => string.Concat(_tables.Select(table =>
    {
        var own = present.Where(name => name.StartsWith(OfIPv6, StringComparison.Ordinal) == (table.Family == TableFamily.IPv6))
            .Select(name => name.Replace(OfIPv6, "", StringComparison.Ordinal)).ToList();
        return own.Count > 0 ? table.ToScriptOver(own) : table.ToScript();
    }));

    /// <summary>A script that turns <paramref name="current"/> into this; empty when nothing differs.</summary>
    public string ToScriptFrom(Ruleset current) =>
        string.Concat(_tables.Select(table => current._tables.Find(t => t.Family == table.Family) is { } before ? table.ToScriptFrom(before) : table.ToScript()));
}
