using System.Net;
using Trireme.Api;
using Trireme.Primitives;

namespace Trireme.Cluster.Membership;

/// <summary>Rules of the kernel's packet filter that keep strangers from wearing out the store by its two ports.</summary>
/// <remarks>
/// etcd asks each client for a certificate, but waits for it without end: who opens connections and says nothing takes its memory and its descriptors
/// (<see href="https://github.com/etcd-io/etcd/security/advisories/GHSA-6vch-q96h-7gc3"/>). Pods have no business with the store. They are refused on their own node too, for behind it they
/// bear the node's address. All others get as many connections from one address as a large cluster's servers need.
/// </remarks>
internal static class StorePortRules
{
    /// <summary>Table that holds the rules, in the family of the servers' addresses.</summary>
    public const string Table = "trireme-store";

    // An API server keeps some dozens, a member a handful for each other one.
    internal const int Connections = 512;

    /// <summary>The rules as a script for <c>nft -f -</c>, which puts them in the place of those that are there; null while no server is known.</summary>
    /// <param name="servers">Addresses of the machines that hold a member, as far as this one knows them.</param>
    /// <param name="pods">Range of pods' addresses.</param>
    public static string? Script(IEnumerable<IPAddress> servers, AddressRanges pods) =>
        string.Concat(servers.GroupBy(s => s.AddressFamily).OrderBy(family => family.Key).Select(family => TableOf([.. family], pods.Of(family.Key)))) is { Length: > 0 } script ? script : null;

    private static string TableOf(List<IPAddress> servers, IPNetwork? pods)
    {
        var members = servers.Select(s => s.ToString()).Distinct().Order(StringComparer.Ordinal);
        var (ip, type) = (servers[0].AddressFamily.ForNft(), servers[0].AddressFamily.Name().ToLowerInvariant() + "_addr");

        // A pod's reply has these ports too, if masquerading chose one as the source port of a Service connection.
        var refusePods = pods is null ? "" : $"ct direction reply return; {ip} saddr {pods} goto refuse";
        var store = $"{ip} daddr @servers tcp dport {{ {Ports.EtcdClient}, {Ports.EtcdPeer} }}";
        return $$"""
            table {{ip}} {{Table}}
            delete table {{ip}} {{Table}}
            table {{ip}} {{Table}} {
              set servers { type {{type}}; elements = { {{string.Join(", ", members)}} }; }
              set clients { type {{type}}; size 65535; flags dynamic; }
              chain refuse { meta l4proto tcp reject with tcp reset; }
              chain pods { {{refusePods}}; }
              chain input {
                type filter hook input priority 0;
                {{store}} jump pods
                {{store}} ct state new add @clients { {{ip}} saddr ct count over {{Connections}} } goto refuse
              }
              chain forward {
                type filter hook forward priority 0;
                {{store}} jump pods
              }
            }

            """;
    }
}
