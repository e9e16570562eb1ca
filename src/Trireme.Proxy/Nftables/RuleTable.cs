using System.Globalization;
using System.Net;
using System.Text;
using Trireme.Primitives;
using Trireme.Proxy.Services;

namespace Trireme.Proxy.Nftables;

/// <summary>The proxy's table for one family as it should be, and the shortest script that turns one state of it into another. Pure.</summary>
/// <remarks>
/// A whole table of two thousand services takes most of a second to load, an increment some milliseconds: so a change loads only the chains it
/// touches. Every script is one transaction: packets see the old rules or the new ones.
/// </remarks>
internal sealed class RuleTable
{
    // Host ports make the kernel take packets for 127.0.0.0/8 from other interfaces (route_localnet): what the machine offers to itself alone must stay
    // out of reach for pods and neighbours (CVE-2020-8558). Answers to the machine's own connections through a host port are translated ones.
    private const string LoopbackGuard = """
        iifname != "lo" ip saddr 127.0.0.0/8 drop
        iifname != "lo" ip daddr 127.0.0.0/8 ct status and dnat == 0 drop
        """;

    // Maps and sets of the table itself, whose elements are all ours.
    private static readonly (string Kind, string Name)[] s_containers =
        [("map", "services"), ("map", "node-ports"), ("set", "hairpin"), ("set", "refused"), ("set", "back-doors"), ("set", "machines")];

    private readonly List<KeyValuePair<string, string>> _definitions = [];
    private readonly Dictionary<string, string> _byName = new(StringComparer.Ordinal);
    private readonly HashSet<(string Map, string Element)> _elements = [];
    private readonly string _base;
    private readonly string _name;

    private RuleTable(TableFamily family, string @base) => (Family, _name, _base) = (family, $"{family.Ip} {Ruleset.Table}", @base);

    public TableFamily Family { get; }

    /// <summary>The table for these services.</summary>
    /// <param name="rules">All rules of this node that are of the family of the ranges.</param>
    /// <param name="clusterCidr">Range of pod addresses.</param>
    /// <param name="serviceCidr">Range whose unserved addresses are refused; null for none.</param>
    /// <param name="podCidr">The node's own pod range; null while it has none.</param>
    /// <param name="doors">What is closed to those who come past the Services; null for nothing.</param>
    public static RuleTable Build(IEnumerable<ServicePortRule> rules, IPNetwork clusterCidr, IPNetwork? serviceCidr, IPNetwork? podCidr, BackDoors? doors)
    {
        var family = TableFamily.Of(clusterCidr.Family());
        var table = new RuleTable(family, Base(family, clusterCidr, serviceCidr, podCidr));
        foreach (var rule in rules)
        {
            var chains = ServiceChains.Of(rule, clusterCidr, serviceCidr);
            foreach (var definition in chains.Definitions)
            {
                table._definitions.Add(definition);
                table._byName[definition.Key] = definition.Value;
            }

            table._elements.UnionWith(chains.Elements);
        }

        table._elements.UnionWith((doors?.Ports ?? []).Select(port => ("back-doors", port.ToString(CultureInfo.InvariantCulture))));
        table._elements.UnionWith((doors?.Machines ?? []).Where(a => a.AddressFamily == clusterCidr.Family()).Select(a => ("machines", a.ForNft())));
        return table;
    }

    /// <summary>A script that makes the table anew, whatever was there.</summary>
    public string ToScript()
    {
        var script = new StringBuilder();
        script.Append("table ").Append(_name).Append(" { }\ndelete table ").Append(_name).Append('\n');
        script.Append("table ").Append(_name).Append(" {\n").Append(_base);
        foreach (var (name, body) in _definitions)
        {
            AppendDefinition(script, name, body);
        }

        script.Append("}\n");
        AppendElements(script, "add", _elements);
        return script.ToString();
    }

    /// <summary>A script that makes the table what it should be whatever rules it has, but keeps the clients that stay with a backend.</summary>
    /// <param name="present">Names of the chains and sets that the table has.</param>
    public string ToScriptOver(IReadOnlyCollection<string> present)
    {
        var script = new StringBuilder();
        script.Append("flush table ").Append(_name).Append('\n');
        foreach (var (kind, name) in s_containers.Where(c => present.Contains(c.Name)))
        {
            script.Append("flush ").Append(kind).Append(' ').Append(_name).Append(' ').Append(name).Append('\n');
        }

        script.Append("table ").Append(_name).Append(" {\n").Append(_base);
        foreach (var (name, body) in _definitions)
        {
            AppendDefinition(script, name, body);
        }

        script.Append("}\n");
        AppendDeletions(script, present.Where(n => IsOfService(n) && !_byName.ContainsKey(n)));
        AppendElements(script, "add", _elements);
        return script.ToString();
    }

    /// <summary>A script that turns <paramref name="current"/> into this; empty when nothing differs.</summary>
    public string ToScriptFrom(RuleTable current)
    {
        if (current._base != _base)
        {
            return ToScript();
        }

        var script = new StringBuilder();
        AppendElements(script, "delete", current._elements.Where(e => !_elements.Contains(e)));

        // A set cannot change its properties in place; affinity sets that differ are few, and then the whole table is made anew.
        var changed = _definitions.Where(d => !current._byName.TryGetValue(d.Key, out var before) || before != d.Value).ToList();
        if (changed.Any(d => IsSet(d.Key) && current._byName.ContainsKey(d.Key)))
        {
            return ToScript();
        }

        foreach (var (name, _) in changed.Where(d => !IsSet(d.Key) && current._byName.ContainsKey(d.Key)))
        {
            script.Append("flush chain ").Append(_name).Append(' ').Append(name).Append('\n');
        }

        if (changed.Count > 0)
        {
            script.Append("table ").Append(_name).Append(" {\n");
            foreach (var (name, body) in changed)
            {
                AppendDefinition(script, name, body);
            }

            script.Append("}\n");
        }

        // Flushing all that goes before deleting any of it releases what they refer to, in whatever order they stand.
        var gone = current._definitions.Where(d => !_byName.ContainsKey(d.Key)).Select(d => d.Key).ToList();
        foreach (var name in gone.Where(n => !IsSet(n)))
        {
            script.Append("flush chain ").Append(_name).Append(' ').Append(name).Append('\n');
        }

        AppendDeletions(script, gone);
        AppendElements(script, "add", _elements.Where(e => !current._elements.Contains(e)));
        return script.ToString();
    }

    private static bool IsSet(string name) => name.StartsWith(ServiceChains.AffinityPrefix, StringComparison.Ordinal);

    private static bool IsOfService(string name) => ServiceChains.Prefixes.Any(p => name.StartsWith(p, StringComparison.Ordinal));

    private void AppendDeletions(StringBuilder script, IEnumerable<string> names)
    {
        foreach (var name in names.OrderBy(IsSet))
        {
            script.Append(IsSet(name) ? "delete set " : "delete chain ").Append(_name).Append(' ').Append(name).Append('\n');
        }
    }

    private static void AppendDefinition(StringBuilder script, string name, string body) =>
        script.Append(IsSet(name) ? "set " : "chain ").Append(name).Append(" {\n").Append(body).Append("}\n");

    private void AppendElements(StringBuilder script, string verb, IEnumerable<(string Map, string Element)> elements)
    {
        foreach (var group in elements.GroupBy(e => e.Map).OrderBy(g => g.Key, StringComparer.Ordinal))
        {
            script.Append(verb).Append(" element ").Append(_name).Append(' ').Append(group.Key).Append(" { ");
            script.AppendJoin(", ", group.Select(e => e.Element).Order(StringComparer.Ordinal)).Append(" }\n");
        }
    }

    // A proxy that uses IPVS makes the addresses of its Services local.
    private static string RefuseUnserved(TableFamily family, IPNetwork? serviceCidr) =>
        serviceCidr is { } range ? $"{family.Ip} daddr {range.ForNft()} fib daddr type != local goto refuse" : "";

    // Filters stand behind translation (priority 0 and more): what still has a service address there belongs to no service, or to one without
    // endpoints, and is refused at once instead of leaving by the default route.
    private static string Base(TableFamily family, IPNetwork clusterCidr, IPNetwork? serviceCidr, IPNetwork? podCidr) =>
        $$"""
        map services { type {{family.AddressType}} . inet_proto . inet_service : verdict; }
        map node-ports { type inet_proto . inet_service : verdict; }
        set hairpin { type {{family.AddressType}} . {{family.AddressType}}; }
        set refused { type {{family.AddressType}} . inet_proto . inet_service; }
        set back-doors { type inet_service; }
        set machines { type {{family.AddressType}}; }
        chain translate {
        {{family.Ip}} daddr . meta l4proto . th dport vmap @services
        fib daddr type local {{family.Ip}} daddr != {{family.Loopback}} meta l4proto . th dport vmap @node-ports
        }
        chain prerouting {
        type nat hook prerouting priority -100
        jump translate
        }
        chain output {
        type nat hook output priority -100
        jump translate
        }
        chain postrouting {
        type nat hook postrouting priority 100
        meta mark and {{ServiceChains.MasqueradeMark}} == {{ServiceChains.MasqueradeMark}} masquerade fully-random
        {{family.Ip}} saddr . {{family.Ip}} daddr @hairpin ct status dnat masquerade fully-random
        {{(podCidr is null ? "" : $"{family.Ip} saddr {podCidr.Value.ForNft()} {family.Ip} daddr != {clusterCidr.ForNft()} masquerade fully-random")}}
        }
        chain refuse {
        meta l4proto tcp reject with tcp reset
        reject with {{family.Icmp}} type port-unreachable
        }
        chain forward {
        type filter hook forward priority 5
        {{RefuseUnserved(family, serviceCidr)}}
        ct state new {{family.Ip}} daddr . meta l4proto . th dport @refused goto refuse
        }
        chain filter-input {
        type filter hook input priority 5
        {{(family == TableFamily.IPv4 ? LoopbackGuard : "")}}
        ct state new meta l4proto { tcp, udp } th dport @back-doors ct status and dnat == 0 iifname != "lo" {{family.Ip}} saddr != @machines drop
        ct state new {{family.Ip}} daddr . meta l4proto . th dport @refused goto refuse
        }
        chain filter-output {
        type filter hook output priority 5
        {{RefuseUnserved(family, serviceCidr)}}
        ct state new {{family.Ip}} daddr . meta l4proto . th dport @refused goto refuse
        }

        """;
}
