using System.Net;
using System.Net.Sockets;
using Trireme.Primitives;

namespace Trireme.Proxy.Services;

/// <summary>What a service port speaks.</summary>
public enum ServiceProtocol
{
    Tcp,
    Udp,
    Sctp,
}

/// <summary>An address and port behind a service.</summary>
/// <param name="Address">Address of the pod, or whatever the slice names.</param>
/// <param name="Port">Port there.</param>
public readonly record struct ServiceBackend(IPAddress Address, int Port) : IComparable<ServiceBackend>
{
    public int CompareTo(ServiceBackend other) => Address.Number().CompareTo(other.Address.Number()) is var order and not 0 ? order : Port.CompareTo(other.Port);

    public override string ToString() => Address.AddressFamily == AddressFamily.InterNetwork ? $"{Address}:{Port}" : $"[{Address.ForNft()}]:{Port}";
}

/// <summary>Everything that packet rules say about one port of one service in one family.</summary>
public sealed record ServicePortRule
{
    /// <summary>Namespace and name of the service, name and number of the port: <c>default/web:http/80</c>. Told apart by it, the protocol and the family.</summary>
    public required string Name { get; init; }

    /// <summary>Namespace and name of the service: <c>default/web</c>.</summary>
    public string Service => string.Join('/', Name.Split('/', ':').Take(2));

    public required ServiceProtocol Protocol { get; init; }

    /// <summary>Port at the service's addresses.</summary>
    public required int Port { get; init; }

    /// <summary>The service's cluster address; all other addresses of the rule are of its family.</summary>
    public required IPAddress ClusterAddress { get; init; }

    /// <summary>External and load balancer addresses: traffic to them comes from outside as that to node ports does.</summary>
    public IReadOnlyList<IPAddress> ExternalAddresses { get; init; } = [];

    /// <summary>Those of <see cref="ExternalAddresses"/> that are a load balancer's.</summary>
    public IReadOnlyList<IPAddress> LoadBalancerAddresses { get; init; } = [];

    /// <summary>Ranges from which a load balancer's addresses may be reached (loadBalancerSourceRanges), none within another; null for everybody.</summary>
    public IReadOnlyList<IPNetwork>? SourceRanges { get; init; }

    /// <summary>Whether <see cref="SourceRanges"/> also hold at the node port and the <see cref="BackDoors"/>: for the ingress behind an address of ours, where no balancer needs those.</summary>
    public bool GuardsEveryWay { get; init; }

    /// <summary>Port of every node; 0 for none.</summary>
    public int NodePort { get; init; }

    /// <summary>Where traffic to a cluster address goes; sorted.</summary>
    public required IReadOnlyList<ServiceBackend> Backends { get; init; }

    /// <summary>Where traffic to a node port or an external address goes; differs from <see cref="Backends"/> when a traffic policy is Local.</summary>
    public required IReadOnlyList<ServiceBackend> ExternalBackends { get; init; }

    /// <summary>
    /// When both traffic policies are Local: the endpoints of all nodes, which pods and the node itself still reach
    /// through a node port or an external address. Otherwise null, because one of the other lists has them.
    /// </summary>
    public IReadOnlyList<ServiceBackend>? ClusterWideBackends { get; init; }

    /// <summary>Every backend that this rule can choose, possibly more than once.</summary>
    public IEnumerable<ServiceBackend> AllBackends() =>
        ReferenceEquals(Backends, ExternalBackends) && ClusterWideBackends is null
            ? Backends
            : Backends.Concat(ExternalBackends).Concat(ClusterWideBackends ?? []);

    /// <summary>Whether traffic from outside keeps its source address (externalTrafficPolicy Local).</summary>
    public bool PreserveSource { get; init; }

    /// <summary>How long a client stays with its backend (sessionAffinity ClientIP); null without affinity.</summary>
    public TimeSpan? Affinity { get; init; }
}
