using System.Buffers.Binary;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using Trireme.Api;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Pods;
using Trireme.Api.Validation;
using Trireme.Primitives;
using Trireme.Proxy.PodNetwork;

namespace Trireme.Proxy.Detection;

/// <summary>Another node.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Address">Where it is probed.</param>
/// <param name="Networks">The addresses and pod CIDRs that fail with it.</param>
internal sealed record Peer(string Name, IPAddress Address, IReadOnlyList<IPNetwork> Networks)
{
    /// <summary>Its name in packets and its place on the ring. A hash mixes the zones along the ring.</summary>
    public ulong Id { get; } = IdOf(Name);

    /// <summary>This node's addresses on its pod bridge. Empty until the API has answered.</summary>
    public IReadOnlyList<IPAddress> LocalGateways { get; init; } = [];

    /// <summary>The networks whose traffic takes another path than that to <see cref="Address"/>.</summary>
    public IEnumerable<IPNetwork> OtherNetworks =>
        Networks.Where(network => !network.Contains(Address) && AddressRules.IsGlobalUnicast(AddressIn(network)));

    /// <summary>A node's own address in one of its networks. In a pod CIDR that is the gateway.</summary>
    public static IPAddress AddressIn(IPNetwork network) => IsHost(network) ? network.BaseAddress : network.At(1);

    /// <summary>Null for a node's address, because traffic from pods to it is masqueraded.</summary>
    public IPAddress? SourceFor(IPNetwork network) =>
        IsHost(network) ? null : LocalGateways.FirstOrDefault(gateway => gateway.AddressFamily == network.Family());

    public static ulong IdOf(string name) =>
        BinaryPrimitives.ReadUInt64BigEndian(SHA256.HashData(Encoding.UTF8.GetBytes(name)));

    /// <summary>The real machines among the nodes, except this one.</summary>
    /// <remarks>Another pod network may assign addresses without regard to the nodes' pod CIDRs.</remarks>
    public static List<Peer> Among(
        IReadOnlyCollection<Node> nodes,
        string ownName,
        AddressRanges clusterCidr,
        bool usesPodCidrs = true
    )
    {
        var machines = nodes.Where(IsMachine).ToList();
        var ranges = PodRanges.Of(usesPodCidrs ? machines : [], ownName, clusterCidr);
        var podCidrs = ranges.Others.ToLookup(o => o.Node.Metadata.Name, o => o.Range);
        var gateways = ranges.Own?.All.Select(AddressIn).ToList() ?? [];
        var claims = machines.SelectMany(InternalAddresses).CountBy(address => address).ToDictionary();
        var peers = new List<Peer>();
        foreach (var node in machines.Where(node => node.Metadata.Name != ownName))
        {
            if (node.InternalAddress() is { } address && AddressRules.IsGlobalUnicast(address))
            {
                // A node writes its own addresses, and must not take another's endpoints down with it.
                var hosts = InternalAddresses(node)
                    .Where(own => claims[own] == 1 && !clusterCidr.Contains(own))
                    .Select(own => new IPNetwork(own, own.GetAddressBytes().Length * 8));
                peers.Add(
                    new Peer(node.Metadata.Name!, address, [.. hosts, .. podCidrs[node.Metadata.Name]])
                    {
                        LocalGateways = gateways,
                    }
                );
            }
        }

        return peers;
    }

    public static bool IsMachine(Node node) => node.Metadata.Labels?.ContainsKey(WellKnownLabels.Simulated) != true;

    /// <summary>Whether an update can change the result of <see cref="Among"/>.</summary>
    public static bool Differs(Node before, Node after) =>
        IsMachine(before) != IsMachine(after)
        || before.Spec?.PodCIDR != after.Spec?.PodCIDR
        || !InternalAddresses(before).SequenceEqual(InternalAddresses(after));

    public static bool IsHost(IPNetwork network) => network.PrefixLength == network.Family().Bits();

    private static IEnumerable<IPAddress> InternalAddresses(Node node) =>
        (node.Status?.Addresses ?? [])
            .Where(entry => entry.Type == NodeAddressType.InternalIP)
            .Select(entry => AddressRules.TryParse(entry.Address, out var address) ? address : null)
            .OfType<IPAddress>()
            .DistinctBy(address => address.AddressFamily);
}
