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
    /// <param name="maxPerPort">Endpoints that one port gets at most.</param>
    public ServiceEndpoints(IEnumerable<EndpointSlice> slices, string nodeName, int maxPerPort)
    {
        _maxPerPort = maxPerPort;

        // By name, so that every node leaves out the same ones, and the same ones each time.
        _slices = [.. slices.OrderBy(s => s.Metadata.Name, StringComparer.Ordinal).Select(s => new Slice(s, nodeName, maxPerPort))];
    }

    /// <summary>Whether a port had more endpoints than it got.</summary>
    public bool AreCut { get; private set; }

    /// <summary>Where traffic to a port goes: to what is ready, else to what terminates but still serves; sorted.</summary>
    /// <param name="port">The port.</param>
    /// <param name="local">Whether only endpoints on the node count.</param>
    public IReadOnlyList<ServiceBackend> Of(ServicePort port, bool local) => Choose(port, ready: true, local) is { Count: > 0 } ready ? ready : Choose(port, ready: false, local);

    private List<ServiceBackend> Choose(ServicePort port, bool ready, bool local)
    {
        var chosen = new SortedSet<ServiceBackend>();
        foreach (var slice in _slices)
        {
            if (!slice.Ports.TryGetValue((port.Name ?? "", port.Protocol ?? "TCP"), out var number))
            {
                continue;
            }

            foreach (var address in slice.Addresses(ready, local))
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
        private readonly HashSet<IPAddress>[] _addresses = [[], [], [], []];
        private readonly string? _family;

        public Slice(EndpointSlice slice, string nodeName, int maxPerPort)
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
                    foreach (var text in endpoint.Addresses ?? [])
                    {
                        Add(text, ready, endpoint.NodeName == nodeName, maxPerPort);
                    }
                }
            }
        }

        /// <summary>Number of a port by its name and protocol.</summary>
        public Dictionary<(string Name, string Protocol), int> Ports { get; } = [];

        /// <summary>The addresses that are ready, or those that terminate but still serve; of the whole cluster, or of the node.</summary>
        public HashSet<IPAddress> Addresses(bool ready, bool local) => _addresses[(ready ? 0 : 1) + (local ? 2 : 0)];

        private void Add(string text, bool ready, bool isLocal, int maxPerPort)
        {
            if (!AddressRules.TryParse(text, out var address) || address.AddressFamily.Name() != _family || !AddressRules.IsGlobalUnicast(address))
            {
                return;
            }

            foreach (var local in isLocal ? (ReadOnlySpan<bool>)[false, true] : [false])
            {
                if (Addresses(ready, local) is { } addresses && addresses.Count <= maxPerPort)
                {
                    addresses.Add(address);
                }
            }
        }
    }
}
