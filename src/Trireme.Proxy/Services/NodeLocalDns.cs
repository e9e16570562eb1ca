using System.Net;
using Trireme.Api;
using Trireme.Primitives;

namespace Trireme.Proxy.Services;

/// <summary>How pods reach the DNS server of their own node, and the replicas of cluster DNS whenever that is not there. Pure.</summary>
/// <remarks>
/// Its address is one more of the Service <c>kube-dns</c>. A packet for which the kernel finds the server's socket is kept from connection tracking, and so from translation.
/// That is decided packet by packet: nobody has to notice that the server has ended, or was killed.
/// A server that hangs keeps its socket, so the rules also watch its answers. It is <c>silent</c> once a query has outlasted its
/// <c>grace</c> and nothing was <c>answered</c> lately. It then gets only a trial query now and then, until it answers any.
/// Each time costs some seconds of lookups, so one that has <c>failed</c> before is <c>held</c> out of use for a while first.
/// </remarks>
public static class NodeLocalDns
{
    // A table of its own: a kernel that cannot look for sockets refuses only this one.
    internal const string Table = "trireme-dns";

    /// <summary>For <c>ip -batch</c>: makes the address this machine's, without giving it to an interface, where others would take it for the machine's own.</summary>
    /// <remarks>Not <c>replace</c>: for IPv6 the kernel reports that as a change even if the route was there, which would cause the next repair.</remarks>
    public static string Route(IPNetwork services) => $"route add local {ClusterDefaults.NodeLocalDnsFor(services)} dev lo";

    /// <summary>The rules of services, with the way to the replicas.</summary>
    public static IReadOnlyList<ServicePortRule> WithFallBack(IEnumerable<ServicePortRule> rules, IPNetwork services)
    {
        var (dns, own) = (ClusterDefaults.DnsAddressIn(services), ClusterDefaults.NodeLocalDnsFor(services));
        return [.. rules.Select(r => r.Port == 53 && r.ClusterAddress.Equals(dns) ? r with { ExternalAddresses = [.. r.ExternalAddresses, own] } : r)];
    }

    /// <summary>For <c>nft -f</c>: the way to the node's own server.</summary>
    public static string Script(AddressRanges pods, IPNetwork services)
    {
        var address = ClusterDefaults.NodeLocalDnsFor(services);
        var ip = address.AddressFamily.ForNft();
        return $$"""
            table {{ip}} {{Table}}
            delete table {{ip}} {{Table}}
            table {{ip}} {{Table}} {
            set asked { type inet_service; size 16; flags dynamic,timeout; timeout 6s; }
            set grace { type inet_service; size 16; flags dynamic,timeout; timeout 1s; }
            set answered { type inet_service; size 16; flags dynamic,timeout; timeout 6s; }
            set silent { type inet_service; size 16; flags dynamic,timeout; timeout 1m; }
            set failed { type inet_service; size 16; flags dynamic,timeout; timeout 10m; }
            set held { type inet_service; size 16; flags dynamic,timeout; timeout 3m; }
            chain bypass {
            update @silent { udp dport }
            limit rate 2/minute burst 1 packets notrack
            }
            chain failure {
            udp dport @failed update @held { udp dport }
            update @failed { udp dport } goto bypass
            }
            chain query {
            udp dport @held update @silent { udp dport } accept
            udp dport @answered notrack accept
            udp dport @silent goto bypass
            udp dport != @asked update @grace { udp dport } update @asked { udp dport }
            udp dport @asked udp dport != @grace goto failure
            notrack
            }
            chain prerouting {
            type filter hook prerouting priority -300
            {{ip}} daddr {{address}} {{ip}} saddr {{pods.Of(address.AddressFamily)}} udp dport 53 socket wildcard 0 goto query
            }
            chain output {
            type filter hook output priority -300
            {{ip}} saddr {{address}} udp sport 53 notrack update @answered { udp sport } delete @silent { udp sport }
            }
            }

            """;
    }
}
