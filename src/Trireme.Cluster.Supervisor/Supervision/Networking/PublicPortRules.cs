using System.Net;
using Trireme.Api;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Networking;

/// <summary>Closes the ports that listen on all addresses, on public interfaces that the cluster does not use.</summary>
internal static class PublicPortRules
{
    public const string Table = "trireme-public";

    private const string Removal = $"table inet {Table}\ndelete table inet {Table}\n";

    /// <summary>A script for <c>nft -f -</c> that replaces or removes the table.</summary>
    public static string Script(MachineConfig config, IReadOnlyList<InterfaceAddress> addresses)
    {
        var pods = config.PodRanges;
        var clusterDevices = addresses.Where(own => own.Address.Equals(config.AdvertiseAddress)).Select(a => a.Device);
        var devices = addresses
            .Where(own => own.IsPublic && !pods.Contains(own.Address) && IsQuotable(own.Device))
            .Select(own => own.Device)
            .Except(clusterDevices.Append("lo"))
            .Order(StringComparer.Ordinal)
            .ToList();
        if (!config.ClosesPublicPorts || devices.Count == 0)
        {
            return Removal;
        }

        // IPsec delivers the cluster's own traffic on the public interface, but to these addresses.
        IPAddress?[] used = [config.AdvertiseAddress, config.SecondAddress];
        var exceptions = used.OfType<IPAddress>()
            .Select(address => $"{address.AddressFamily.ForNft()} daddr {address.ForNft()} return")
            .Concat(pods.All.Select(range => $"{range.Family().ForNft()} daddr {range.ForNft()} return"));
        return $$"""
            {{Removal}}table inet {{Table}} {
            chain public {
            ct direction reply return
            {{string.Join('\n', exceptions)}}
            tcp dport {{Ports.Kubelet}} drop
            udp dport { {{Ports.Search}}, {{Ports.PeerProbes}}, {{Ports.Vxlan}}, {{Ports.WireGuard}} } drop
            }
            chain input {
            type filter hook input priority -10
            iifname { {{string.Join(", ", devices.Select(device => $"\"{device}\""))}} } jump public
            }
            }

            """;
    }

    // nft has no escapes in names.
    private static bool IsQuotable(string device) => !device.AsSpan().ContainsAny("\"\\*");
}
