using System.Net;
using Trireme.Api.Models.Core.V1;
using Trireme.Api.Models.Discovery.V1;
using Trireme.Api.Validation;
using Trireme.Primitives;

namespace Trireme.Proxy.Services;

/// <summary>The endpoints of one service, read once for all of its ports.</summary>
internal sealed class ServiceEndpoints
{
    private readonly int _maxPerPort;
    private readonly List<Slice> _slices;

    /// <param name="slices">The service's slices.</param>
    /// <param name="nodeName">The node whose endpoints are local.</param>
    /// <param name="zone">Its zone; null when it has none.</param>
    /// <param name="maxPerPort">Endpoints that one port gets at most.</param>
    public ServiceEndpoints(IEnumerable<EndpointSlice> slices, string nodeName, string? zone, int maxPerPort)
    {
        _maxPerPort = maxPerPort;

        // By name, so that every node leaves out the same ones, and the same ones each time.
        _slices = [.. slices.OrderBy(s => s.Metadata.Name, StringComparer.Ordinal).Select(s => new Slice(s, nodeName, zone, maxPerPort))];
    }

    private enum Sort
    {
        Ready,
        Terminating,
        LocalReady,
        LocalTerminating,
        ForNode,
        ForZone,
    }

    /// <summary>Whether a port had more endpoints than it got.</summary>
    public bool AreCut { get; private set; }

    /// <summary>Where traffic to a port goes: to what is ready, else to what terminates but still serves; sorted.</summary>
    /// <remarks>Of the ready ones those come first that hints give to this node, then to its zone. Hints count only when all have them: else they are just being given or taken.</remarks>
    /// <param name="port">The port.</param>
    /// <param name="local">Whether only endpoints on the node count.</param>
    public IReadOnlyList<ServiceBackend> Of(ServicePort port, bool local)
    {
        var slices = _slices.FindAll(s => s.Ports.ContainsKey((port.Name ?? "", port.Protocol ?? "TCP")));
        var sort = local ? (Any(Sort.LocalReady) ? Sort.LocalReady : Sort.LocalTerminating)
            : Any(Sort.ForNode) && slices.TrueForAll(s => s.AllHaveNodeHints) ? Sort.ForNode
            : Any(Sort.ForZone) && slices.TrueForAll(s => s.AllHaveZoneHints) ? Sort.ForZone
            : Any(Sort.Ready) ? Sort.Ready
            : Sort.Terminating;
        return Choose(port, sort);

        bool Any(Sort sort) => slices.Exists(s => s.Addresses(sort).Count > 0);
    }

    private List<ServiceBackend> Choose(ServicePort port, Sort sort)
    {
        var chosen = new SortedSet<ServiceBackend>();
        foreach (var slice in _slices)
        {
            if (!slice.Ports.TryGetValue((port.Name ?? "", port.Protocol ?? "TCP"), out var number))
            {
                continue;
            }

            foreach (var address in slice.Addresses(sort))
            {
                if (chosen.Add(new ServiceBackend(address, number)) && chosen.Count > _maxPerPort)
                {
                    AreCut = true;
                    chosen.Remove(new ServiceBackend(address, number));
                    return [.. chosen];
                }
            }
        }

        return [.. chosen];
    }

    /// <summary>A slice as far as it may be used: of each sort of address one more than a port gets, which tells that there are more.</summary>
    private sealed class Slice
    {
        private readonly HashSet<IPAddress>[] _addresses = [[], [], [], [], [], []];
        private readonly string? _family;

        public Slice(EndpointSlice slice, string nodeName, string? zone, int maxPerPort)
        {
            _family = slice.AddressType;
            foreach (var port in slice.Ports ?? [])
            {
                if (port.Port is { } number && ServiceMap.IsPort(number))
                {
                    Ports.TryAdd((port.Name ?? "", port.Protocol ?? "TCP"), number);
                }
            }

            foreach (var endpoint in slice.Endpoints ?? [])
            {
                // Unknown counts as ready (EndpointConditions).
                var ready = endpoint.Conditions?.Ready is not false;
                if (ready || endpoint.Conditions is { Serving: true, Terminating: true })
                {
                    AllHaveNodeHints &= !ready || endpoint.Hints?.ForNodes is { Count: > 0 };
                    AllHaveZoneHints &= !ready || endpoint.Hints?.ForZones is { Count: > 0 };
                    var sorts = SortsOf(endpoint, ready, nodeName, zone).ToList();
                    foreach (var text in endpoint.Addresses ?? [])
                    {
                        Add(text, sorts, maxPerPort);
                    }
                }
            }
        }

        /// <summary>Number of a port by its name and protocol.</summary>
        public Dictionary<(string Name, string Protocol), int> Ports { get; } = [];

        /// <summary>Whether every ready endpoint is meant for some node.</summary>
        public bool AllHaveNodeHints { get; } = true;

        /// <summary>Whether every ready endpoint is meant for some zone.</summary>
        public bool AllHaveZoneHints { get; } = true;

        public HashSet<IPAddress> Addresses(Sort sort) => _addresses[(int)sort];

        private static IEnumerable<Sort> SortsOf(Endpoint endpoint, bool ready, string nodeName, string? zone)
        {
            yield return ready ? Sort.Ready : Sort.Terminating;
            if (endpoint.NodeName == nodeName)
            {
                yield return ready ? Sort.LocalReady : Sort.LocalTerminating;
            }

            if (ready && endpoint.Hints?.ForNodes?.Exists(n => n.Name == nodeName) == true)
            {
                yield return Sort.ForNode;
            }

            if (ready && zone is { Length: > 0 } && endpoint.Hints?.ForZones?.Exists(z => z.Name == zone) == true)
            {
                yield return Sort.ForZone;
            }
        }

        private void Add(string text, List<Sort> sorts, int maxPerPort)
        {
            if (!AddressRules.TryParse(text, out var address) || address.AddressFamily.Name() != _family || !AddressRules.IsGlobalUnicast(address))
            {
                return;
            }

            foreach (var sort in sorts)
            {
                if (Addresses(sort) is { } addresses && addresses.Count <= maxPerPort)
                {
                    addresses.Add(address);
                }
            }
        }
    }
}
