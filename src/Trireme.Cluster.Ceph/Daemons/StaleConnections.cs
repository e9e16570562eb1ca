using System.Net;
using System.Net.Sockets;
using Trireme.Api;
using Trireme.Component.Kernel;
using Trireme.Primitives;

namespace Trireme.Cluster.Daemons;

/// <summary>Resets connections to Ceph from an address that this machine no longer has.</summary>
/// <remarks>A mounted volume would otherwise stall until TCP gives up, after about 15 minutes.</remarks>
internal sealed class StaleConnections(AddressView addresses)
{
    private string? _applied;

    /// <summary>Every address, link-local ones too. It fails rather than leave one out.</summary>
    public static IReadOnlyList<InterfaceAddress> ListAddresses() => NetworkDevice.AllAddresses();

    /// <summary>Selects those connections in the syntax of <c>ss</c>.</summary>
    public static string FilterFor(IEnumerable<IPAddress> current)
    {
        var kept = current
            .Where(address => !address.IsIPv6LinkLocal)
            .Select(address => address.AddressFamily == AddressFamily.InterNetworkV6 ? $"[{address}]" : $"{address}")
            .Concat(["127.0.0.0/8", "[fe80::/10]"])
            .Select(source => $" and not src {source}");
        return $"( dport eq :{Ports.CephMonitor} or ( dport ge :6800 and dport le :7300 ) ){string.Concat(kept)}";
    }

    /// <returns>Whether the addresses have changed since the last call.</returns>
    public async Task<bool> ResetAsync(CancellationToken cancellationToken)
    {
        var filter = FilterFor(addresses.All().Select(entry => entry.Address));
        if (filter == _applied)
        {
            return false;
        }

        await CephPrograms.RunAsync("ss", ["-K", "-H", "-n", "-t", .. filter.Split(' ')], cancellationToken);
        _applied = filter;
        return true;
    }
}
