using System.Net;

namespace Trireme.Api;

/// <summary>What a cluster is given when nobody says otherwise. Every component must take the same.</summary>
public static class ClusterDefaults
{
    /// <summary>Addresses of pods.</summary>
    public const string PodRange = "10.201.0.0/16";

    /// <summary>Addresses of the pods of simulated nodes: no real pod network of ours uses them, and there is a range for each of 16,384 nodes.</summary>
    public const string SimulatedPodRange = "100.64.0.0/10";

    /// <summary>Addresses of Services.</summary>
    public const string ServiceRange = "10.96.0.0/16";

    /// <summary>Zone in which cluster DNS answers.</summary>
    public const string Domain = "cluster.local";

    /// <summary>The image of Trireme itself, which every node has without a registry.</summary>
    public const string TriremeImage = "localhost/trireme:dev";

    /// <summary>How long deleted objects and volumes are kept.</summary>
    public static readonly TimeSpan TrashRetention = TimeSpan.FromHours(24);

    /// <summary>The lifetime that a pod's default token asks for. As in Kubernetes, the odd number marks it as one to extend.</summary>
    public const int PodTokenSeconds = 3607;

    /// <summary>Where a recycler pod mounts the volume that it empties.</summary>
    public const string RecyclerMountPath = "/trireme-recycled-volume";

    /// <summary>What an IngressClass names to be served by Trireme.</summary>
    public const string IngressController = "trireme.dev/ingress-controller";

    /// <summary>In <c>kube-system</c>: of the replica that writes the statuses of Ingresses and Gateways.</summary>
    public const string IngressLease = "trireme-ingress";

    /// <summary>The source of the ingress's Events. The API server refuses it from anyone else.</summary>
    public const string IngressEventSource = "trireme-ingress";

    /// <summary>In <c>kube-system</c>, and followed by a namespace's name: of the ConfigMap that records which hosts its Ingresses have.</summary>
    public const string IngressHostsPrefix = "trireme-ingress-hosts.";

    /// <summary>Where pods reach the DNS server of their own node; as with Kubernetes' NodeLocal DNSCache (KEP-1024).</summary>
    public static IPAddress NodeLocalDns { get; } = new([169, 254, 20, 10]);

    /// <summary>The same in a cluster whose first family is IPv6, where a link-local address would need the name of an interface.</summary>
    public static IPAddress NodeLocalDnsIPv6 { get; } = IPAddress.Parse("fd74:7269:53::a");

    /// <summary>The one of the two that is of the family of cluster DNS.</summary>
    public static IPAddress NodeLocalDnsFor(IPNetwork services) => services.BaseAddress.AddressFamily == NodeLocalDns.AddressFamily ? NodeLocalDns : NodeLocalDnsIPv6;

    /// <summary>Address of the Service <c>default/kubernetes</c>: the first of the range.</summary>
    public static IPAddress ApiAddressIn(IPNetwork services) => AddressIn(services, 1);

    /// <summary>Address of cluster DNS: the tenth of the range.</summary>
    public static IPAddress DnsAddressIn(IPNetwork services) => AddressIn(services, 10);

    private static IPAddress AddressIn(IPNetwork range, byte number)
    {
        var bytes = range.BaseAddress.GetAddressBytes();
        bytes[^1] += number;
        return new IPAddress(bytes);
    }
}
