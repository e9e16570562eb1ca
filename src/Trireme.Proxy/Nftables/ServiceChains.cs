using System.Globalization;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using Trireme.Primitives;
using Trireme.Proxy.Services;

namespace Trireme.Proxy.Nftables;

/// <summary>The rules of one service port as text: its chains and sets, and the map elements that lead to them.</summary>
/// <param name="Definitions">Chain or set name to its content; chains that others go to come first.</param>
/// <param name="Elements">Elements of the table's maps and sets: map name and element.</param>
internal sealed record ServiceChains(IReadOnlyList<KeyValuePair<string, string>> Definitions, IReadOnlyList<(string Map, string Element)> Elements)
{
    /// <summary>Mark of packets whose source must become the node's, so that answers come back this way.</summary>
    public const string MasqueradeMark = "0x4000";

    /// <summary>What the names of sets of clients begin with.</summary>
    public const string AffinityPrefix = "aff-";

    /// <summary>What the names of chains and sets of services begin with; all others belong to the table itself.</summary>
    public static readonly string[] Prefixes = ["svc-", "out-", "ext-", "lb-", "ep-", AffinityPrefix];

    /// <summary>Renders a rule.</summary>
    /// <param name="rule">The rule.</param>
    /// <param name="clusterCidr">Range of pod addresses.</param>
    /// <param name="serviceCidr">The range that the table refuses as a whole. An additional ServiceCIDR is outside it.</param>
    /// <remarks>
    /// Traffic from outside enters by a chain of its own, that to a load balancer by another before it, where sources are checked.
    /// Without affinity one rule sends a packet to a backend drawn at random from an anonymous map, if they are many. With affinity every
    /// backend has a chain and a set of clients that stay with it; a client for which the set has no room is served all the same.
    /// </remarks>
    public static ServiceChains Of(ServicePortRule rule, IPNetwork clusterCidr, IPNetwork? serviceCidr)
    {
        var definitions = new List<KeyValuePair<string, string>>();
        var elements = new List<(string, string)>();
        var id = Identify(rule);
        var protocol = NameOf(rule.Protocol);
        var cluster = AddBalancing(definitions, "svc-" + id, rule, rule.Backends);
        if (cluster is not null)
        {
            elements.Add(("services", $"{rule.ClusterAddress.ForNft()} . {protocol} . {rule.Port} : goto {cluster}"));
        }
        else if (serviceCidr?.Contains(rule.ClusterAddress) != true)
        {
            elements.Add(("refused", $"{rule.ClusterAddress.ForNft()} . {protocol} . {rule.Port}"));
        }

        if (rule.ExternalAddresses.Count > 0 || rule.NodePort > 0)
        {
            AddOutside(definitions, elements, id, rule, cluster, clusterCidr);
        }

        elements.AddRange(rule.AllBackends().Select(b => b.Address).Distinct().Select(a => ("hairpin", $"{a.ForNft()} . {a.ForNft()}")));
        return new ServiceChains(definitions, elements);
    }

    private static void AddOutside(
        List<KeyValuePair<string, string>> definitions, List<(string, string)> elements, string id, ServicePortRule rule, string? cluster, IPNetwork clusterCidr)
    {
        var (protocol, ip) = (NameOf(rule.Protocol), TableFamily.Of(rule.ClusterAddress.AddressFamily).Ip);
        if (!rule.AllBackends().Any())
        {
            // Refused at once; a node port is refused by the kernel itself, as nobody listens there.
            elements.AddRange(rule.ExternalAddresses.Select(a => ("refused", $"{a.ForNft()} . {protocol} . {rule.Port}")));
            return;
        }

        var target = rule.ExternalBackends.Count == 0 ? null
            : rule.ExternalBackends.SequenceEqual(rule.Backends) ? cluster : AddBalancing(definitions, "out-" + id, rule, rule.ExternalBackends);
        var anyNode = rule.ClusterWideBackends is { } everywhere ? AddBalancing(definitions, "out-all-" + id, rule, everywhere) : cluster;
        var entry = "ext-" + id;
        definitions.Add(new(entry, Entry()));
        var guarded = entry;
        if (rule.SourceRanges is { } ranges && (rule.LoadBalancerAddresses.Count > 0 || rule.GuardsEveryWay))
        {
            guarded = "lb-" + id;
            definitions.Add(new(guarded, ranges.Count == 0 ? "drop\n" : $"{ip} saddr != {{ {string.Join(", ", ranges.Select(r => r.ForNft()))} }} drop\ngoto {entry}\n"));
        }

        if (rule.NodePort > 0)
        {
            elements.Add(("node-ports", $"{protocol} . {rule.NodePort} : goto {(rule.GuardsEveryWay ? guarded : entry)}"));
        }

        elements.AddRange(rule.ExternalAddresses.Select(a =>
            ("services", $"{a.ForNft()} . {protocol} . {rule.Port} : goto {(rule.GuardsEveryWay || rule.LoadBalancerAddresses.Contains(a) ? guarded : entry)}")));

        string Entry()
        {
            if (!rule.PreserveSource)
            {
                // Another node's pod would answer the client directly, which knows nothing of it: answers must come back through here.
                return $"meta mark set meta mark or {MasqueradeMark}\ngoto {target ?? cluster}\n";
            }

            // The policy is about clients outside: pods and the node itself reach every backend. Whoever comes from outside to a node without a backend has
            // come to the wrong one, and tries another when nothing answers.
            var inside = anyNode is null ? ""
                : $"{ip} saddr {clusterCidr.ForNft()} goto {anyNode}\n"
                + $"fib saddr type local meta mark set meta mark or {MasqueradeMark}\n"
                + $"fib saddr type local goto {anyNode}\n";
            return inside + (target is null ? "drop\n" : $"goto {target}\n");
        }
    }

    private static string? AddBalancing(List<KeyValuePair<string, string>> definitions, string chain, ServicePortRule rule, IReadOnlyList<ServiceBackend> backends)
    {
        if (backends.Count == 0)
        {
            return null;
        }

        // Few backends draw lots one after the other. A map each would cost the kernel the square of their number: for 5000 services six seconds at a start, and one at every check.
        if (rule.Affinity is null && backends.Count is > 1 and <= 16)
        {
            var lots = backends.Select((b, i) => $"meta l4proto {NameOf(rule.Protocol)} {(i < backends.Count - 1 ? $"numgen random mod {backends.Count - i} == 0 " : "")}dnat to {b}\n");
            definitions.Add(new(chain, string.Concat(lots)));
            return chain;
        }

        var protocol = NameOf(rule.Protocol);
        var (ip, addressType, _, _) = TableFamily.Of(rule.ClusterAddress.AddressFamily);
        if (rule.Affinity is not { } affinity)
        {
            definitions.Add(new(chain, backends.Count == 1
                ? $"meta l4proto {protocol} dnat {ip} to {backends[0]}\n"
                : $"meta l4proto {protocol} dnat {ip} to numgen random mod {backends.Count} map {{ {string.Join(", ", backends.Select((b, i) => $"{i} : {b.Address.ForNft()} . {b.Port}"))} }}\n"));
            return chain;
        }

        var body = new StringBuilder();
        foreach (var backend in backends)
        {
            var suffix = SuffixOf(chain, backend);
            var clients = AffinityPrefix + suffix;
            var seconds = (int)affinity.TotalSeconds;
            definitions.Add(new(clients, string.Create(CultureInfo.InvariantCulture, $"type {addressType}\nflags dynamic,timeout\ntimeout {seconds}s\n")));
            definitions.Add(new("ep-" + suffix, $"update @{clients} {{ {ip} saddr }}\nmeta l4proto {protocol} dnat {ip} to {backend}\n"));
            body.Append(CultureInfo.InvariantCulture, $"{ip} saddr @{clients} goto ep-{suffix}\n");
        }

        body.Append(CultureInfo.InvariantCulture, $"numgen random mod {backends.Count} vmap {{ {string.Join(", ", backends.Select((b, i) => $"{i} : goto ep-{SuffixOf(chain, b)}"))} }}\n");
        definitions.Add(new(chain, body.ToString()));
        return chain;
    }

    /// <summary>Long enough that nobody finds two services with one name for their chains.</summary>
    private static string Identify(ServicePortRule rule) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{rule.Name}/{NameOf(rule.Protocol)}")).AsSpan(0, 16));

    private static string SuffixOf(string chain, ServiceBackend backend) =>
        string.Create(CultureInfo.InvariantCulture, $"{chain}-{Convert.ToHexStringLower(backend.Address.GetAddressBytes())}-{backend.Port}");

    private static string NameOf(ServiceProtocol protocol) => protocol switch
    {
        ServiceProtocol.Udp => "udp",
        ServiceProtocol.Sctp => "sctp",
        _ => "tcp",
    };
}
