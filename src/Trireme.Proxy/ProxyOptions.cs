using System.Net;
using Trireme.Api;
using Trireme.Primitives;
using Trireme.Proxy.Overlay;

namespace Trireme.Proxy;

/// <summary>What the proxy of one node must know.</summary>
public sealed record ProxyOptions
{
    /// <summary>Name of the node it runs on.</summary>
    public required string NodeName { get; init; }

    /// <summary>Range of all pod addresses of the cluster, or one of each family; traffic that stays inside keeps its source address.</summary>
    public required AddressRanges ClusterCidr { get; init; }

    /// <summary>Range of service addresses; what goes to an address of it that is no service is refused at once.</summary>
    public AddressRanges ServiceCidr { get; init; } = AddressRanges.Parse(ClusterDefaults.ServiceRange);

    /// <summary>Addresses of the cluster's machines beside those that their nodes name, such as the virtual address of the API.</summary>
    public IReadOnlyList<IPAddress> MachineAddresses { get; init; } = [];

    /// <summary>False leaves pod addresses, routes, tunnels and masquerading to another network.</summary>
    public bool PodNetwork { get; init; } = true;

    /// <summary>False leaves Services and their health check ports to another proxy.</summary>
    public bool ServiceProxy { get; init; } = true;

    /// <summary>False leaves network policies to another program.</summary>
    public bool NetworkPolicy { get; init; } = true;

    /// <summary>Folder that the container runtime reads its network configuration from; null leaves the pod network to others.</summary>
    public string? CniConfigFolder { get; init; }

    /// <summary>Folder in which the address plugin keeps which pod has which address.</summary>
    public string CniStateFolder { get; init; } = "/var/lib/cni/networks";

    /// <summary>Folder in which the container runtime notes what the network plugins did for each pod; containerd has no other.</summary>
    public string CniResultFolder { get; init; } = "/var/lib/cni/results";

    /// <summary>Folder of the runtime's CNI plugins; without it host ports are not restored.</summary>
    public string? CniPluginFolder { get; init; }

    /// <summary>Whether tables, routes, links and sysctls that another program has changed are restored.</summary>
    public bool ReconcileNetwork { get; init; } = true;

    /// <summary>Minimum size of the conntrack table; null sizes it by CPU count, 0 leaves it alone.</summary>
    public int? ConntrackMax { get; init; } = 0;

    /// <summary>Folder for the last known rules and routes, from which a node that restarts without an API server goes on; null keeps none.</summary>
    public string? StateFolder { get; init; }

    /// <summary>Whether pods are led to a DNS server of this node, see <see cref="Services.NodeLocalDns"/>.</summary>
    public bool NodeLocalDns { get; init; }

    /// <summary>Largest packet of the pod network's bridge; 0 has it found out.</summary>
    public int Mtu { get; init; }

    /// <summary>When pods of other nodes are reached through tunnels.</summary>
    public OverlayMode Overlay { get; init; }

    /// <summary>An address at which load balancers get <c>/healthz</c> and <c>/livez</c> of <see cref="HealthPort"/>, and nothing else; null for none.</summary>
    public IPAddress? BalancerHealthAddress { get; init; }

    /// <summary>Shortest time between two changes of the rules; what happens in between goes together.</summary>
    public TimeSpan MinSyncPeriod { get; init; } = TimeSpan.FromMilliseconds(50);

    public IPAddress HealthAddress { get; init; } = IPAddress.Loopback;

    public int HealthPort { get; init; } = Ports.ProxyHealthz;
}
