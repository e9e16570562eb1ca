using System.Net;
using System.Net.Sockets;
using Trireme.Api;

namespace Trireme.Cluster.Membership;

/// <summary>Rules of the kernel's packet filter that keep strangers from wearing out the store by its two ports.</summary>
/// <remarks>
/// etcd asks each client for a certificate, but waits for it without end: who opens connections and says nothing takes its memory and its descriptors
/// (<see href="https://github.com/etcd-io/etcd/security/advisories/GHSA-6vch-q96h-7gc3"/>). Pods have no business with the store. They are refused on their own node too, for behind it they
/// bear the node's address. All others get as many connections from one address as a large cluster's servers need.
/// </remarks>
internal static class StorePortRules
{
    /// <summary>Table that holds the rules, in the <c>ip</c> family.</summary>
    public const string Table = "trireme-store";

    // An API server keeps some dozens, a member a handful for each other one.
    internal const int Connections = 512;

    /// <summary>The rules as a script for <c>nft -f -</c>, which puts them in the place of those that are there; null while no server is known, or only by IPv6, which pods do not speak.</summary>
    /// <param name="servers">Addresses of the machines that hold a member, as far as this one knows them.</param>
    /// <param name="pods">Range of pods' addresses.</param>
    public static string? Script(IEnumerable<IPAddress> servers, IPNetwork pods)
    {
        var members = servers.Where(s => s.AddressFamily == AddressFamily.InterNetwork).Select(s => s.ToString()).Distinct().Order(StringComparer.Ordinal).ToList();
        if (members.Count == 0)
        {
            return null;
        }

        var refusePods = pods.BaseAddress.AddressFamily == AddressFamily.InterNetwork ? $"ip saddr {pods} goto refuse" : "";
        var store = $"ip daddr @servers tcp dport {{ {Ports.EtcdClient}, {Ports.EtcdPeer} }}";
        return $$"""
            table ip {{Table}}
            delete table ip {{Table}}
            table ip {{Table}} {
              set servers { type ipv4_addr; elements = { {{string.Join(", ", members)}} }; }
              set clients { type ipv4_addr; size 65535; flags dynamic; }
              chain refuse { meta l4proto tcp reject with tcp reset; }
              chain pods { {{refusePods}}; }
              chain input {
                type filter hook input priority 0;
                {{store}} jump pods
                {{store}} ct state new add @clients { ip saddr ct count over {{Connections}} } goto refuse
              }
              chain forward {
                type filter hook forward priority 0;
                {{store}} jump pods
              }
            }

            """;
    }
}
