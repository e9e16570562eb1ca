using System.Net;
using Trireme.Api;
using Trireme.Cluster.Balancing;
using Trireme.Cluster.Pki;
using Trireme.Primitives;

namespace Trireme.Cluster.Supervision.Networking;

/// <summary>What <see cref="AddressWatch"/> can find out about the machine's addresses.</summary>
internal interface IAddressEvidence
{
    /// <summary>Whether the machine depends on other servers, which can then confirm an address.</summary>
    bool HasPeers { get; }

    /// <summary>Whether the cluster works with the advertised address now.</summary>
    bool IsWorking { get; }

    /// <summary>Source address of the default route; null without one.</summary>
    IPAddress? DefaultSource { get; }

    /// <summary>The machine's addresses now.</summary>
    IReadOnlyList<InterfaceAddress> Addresses();

    /// <summary>Whether a known server completes a TLS handshake with this source address.</summary>
    Task<bool> PeerAnswersAsync(InterfaceAddress source, CancellationToken cancellationToken);

    /// <summary>Whether another server answers a broadcast from this address. The answer is not authenticated.</summary>
    Task<bool> LinkAnswersAsync(InterfaceAddress source, CancellationToken cancellationToken);
}

/// <summary>Asks the kernel and the other servers.</summary>
internal sealed class AddressEvidence(
    MachineConfig config,
    EndpointBook endpoints,
    ServerSearch search,
    Func<bool> isWorking
) : IAddressEvidence
{
    public Func<IReadOnlyList<InterfaceAddress>> List { get; init; } = InterfaceAddress.All;

    public bool HasPeers => !config.IsServer || (config.HoldsStore && endpoints.Known.EtcdServers.Count > 1);

    public bool IsWorking => isWorking();

    public IPAddress? DefaultSource => MachineAddresses.OfDefaultRoute(config.AdvertiseAddress.AddressFamily);

    public IReadOnlyList<InterfaceAddress> Addresses()
    {
        // Loopback and link-local addresses are not listed, but an operator may have chosen one.
        var (listed, own) = (List(), config.AdvertiseAddress);
        var isUnlisted =
            !listed.Any(a => a.Address.Equals(own))
            && (IPAddress.IsLoopback(own) || MachineAddresses.All().Contains(own));
        return isUnlisted ? [.. listed, new InterfaceAddress("", own, 0)] : listed;
    }

    public async Task<bool> PeerAnswersAsync(InterfaceAddress source, CancellationToken cancellationToken)
    {
        var own = Addresses();
        var proofs = Peers()
            .Where(peer => !own.Any(a => a.Address.Equals(peer.Address)) && IsRoutedFromSource(peer))
            .Select(peer =>
                search.ProveAsync(
                    peer,
                    peer.Address.ToString(),
                    config.HoldsStore ? PkiDirectory.EtcdCa : PkiDirectory.ClusterCa,
                    source.Address,
                    cancellationToken
                )
            );
        return (await Task.WhenAll(proofs)).Any(proof => proof is not null);

        // Docker masquerades what leaves from its bridge's address, so an answer alone would prove nothing.
        bool IsRoutedFromSource(IPEndPoint peer) =>
            MachineAddresses.Towards(peer) is { } routed
            && own.Any(a => a.Device == source.Device && a.Address.Equals(routed));
    }

    public async Task<bool> LinkAnswersAsync(InterfaceAddress source, CancellationToken cancellationToken) =>
        (await search.CallAsync(source.Address, cancellationToken)).Except(MachineAddresses.All()).Any();

    // etcd's peer port answers without a quorum too.
    private IEnumerable<IPEndPoint> Peers() =>
        config.HoldsStore
            ? endpoints
                .Known.EtcdServers.Select(url =>
                    IPAddress.TryParse(new Uri(url).IdnHost, out var address) ? address : null
                )
                .OfType<IPAddress>()
                .Select(address => new IPEndPoint(address, Ports.EtcdPeer))
            : endpoints.Known.ApiServerAddresses();
}
