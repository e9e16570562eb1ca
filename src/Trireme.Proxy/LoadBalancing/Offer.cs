using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Trireme.Api;
using Trireme.Api.Balancers;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;

namespace Trireme.Proxy.LoadBalancing;

/// <summary>An address of the pool, and whether this machine can serve it.</summary>
/// <param name="Address">The address.</param>
/// <param name="Rank">How many machines take it before this one when nobody holds it, <see cref="LastRank"/> at most; null when this one cannot serve it.</param>
/// <param name="NeedsIngress">Whether it can only while its ingress proxy answers.</param>
public sealed record Offer(IPAddress Address, int? Rank, bool NeedsIngress = false)
{
    /// <summary>The rank of all machines after the first few.</summary>
    public const int LastRank = 4;

    /// <summary>What a node offers, in an order that stays. Pure.</summary>
    /// <remarks>Each address has an order of its own (rendezvous hashing): addresses spread over the machines, and so do those of one that dies.</remarks>
    public static IReadOnlyList<(Service Service, Offer Offer)> Of(IEnumerable<Service> services, IEnumerable<EndpointSlice> slices, IEnumerable<Node> nodes, string nodeName)
    {
        var pooled = services.Where(IsPooled).OrderBy(s => s.Metadata.Uid, StringComparer.Ordinal).ToList();
        if (pooled.Count == 0)
        {
            return [];
        }

        var entrances = LoadBalancers.Entrances(nodes).ToDictionary(n => n.Metadata.Name!, n => Hash(n.Metadata.Name!), StringComparer.Ordinal);
        var slicesOf = slices.ToLookup(s => (s.Metadata.Namespace, s.Metadata.Labels?.GetValueOrDefault(WellKnownLabels.ServiceName), s.AddressType));
        return [.. pooled.SelectMany(s => s.BalancerAddresses().Select(a => (s, new Offer(a, RankOf(s, a), s.LeadsToIngress())))).DistinctBy(o => o.Item2.Address)];

        int? RankOf(Service service, IPAddress address)
        {
            var family = address.AddressFamily == AddressFamily.InterNetwork ? "IPv4" : "IPv6";
            var serving = service.Spec!.ExternalTrafficPolicy == "Local" ? LoadBalancers.NodesServing(slicesOf[(service.Metadata.Namespace, service.Metadata.Name, family)]) : null;
            if (!entrances.TryGetValue(nodeName, out var own) || serving?.Contains(nodeName) == false)
            {
                return null;
            }

            var salt = Hash(address.ToString());
            return entrances.Where(n => (n.Value ^ salt) * (salt | 1) > (own ^ salt) * (salt | 1) && serving?.Contains(n.Key) != false).Take(LastRank).Count();
        }
    }

    /// <summary>Whether a Service has addresses that a machine has to hold.</summary>
    public static bool IsPooled(Service service) => service.Spec?.Type == "LoadBalancer" && service.Assignment()?.Reason == LoadBalancers.FromPool;

    private static ulong Hash(string text) => BinaryPrimitives.ReadUInt64BigEndian(SHA256.HashData(Encoding.UTF8.GetBytes(text)));
}
