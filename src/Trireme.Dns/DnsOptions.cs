using System.Net;
using Trireme.Api;
using Trireme.Client;
using Trireme.Component.Reachability;
using Trireme.Primitives;

namespace Trireme.Dns;

/// <summary>How the cluster DNS server runs.</summary>
public sealed record DnsOptions
{
    /// <summary>Where DNS servers answer (RFC 1035).</summary>
    public const int Port = 53;

    public string ClusterDomain { get; init; } = ClusterDefaults.Domain;

    /// <summary>Range of pod addresses: only these lead back to the names of endpoints.</summary>
    public AddressRanges ClusterCidr { get; init; } = AddressRanges.Parse(ClusterDefaults.PodRange);

    /// <summary>Range of service addresses: its first family is that of node-local DNS.</summary>
    public AddressRanges ServiceCidr { get; init; } = AddressRanges.Parse(ClusterDefaults.ServiceRange);

    /// <summary>Addresses to answer on, over UDP and TCP.</summary>
    public IReadOnlyList<IPEndPoint> Listen { get; init; } = [new(IPAddress.Any, Port)];

    /// <summary>Address of the health and metrics server; the kubelet's probes come from outside of the pod.</summary>
    public IPAddress HealthAddress { get; init; } = IPAddress.Any;

    /// <summary>Plain HTTP port of <c>/healthz</c>, <c>/readyz</c> and <c>/metrics</c>; null starts none.</summary>
    public int? HealthPort { get; init; } = 8181;

    /// <summary>A second port with the same pages; null for none.</summary>
    public int? MetricsPort { get; init; }

    /// <summary>Servers for everything outside of the cluster; null takes those of <c>/etc/resolv.conf</c>, none refuses such names.</summary>
    public IReadOnlyList<IPEndPoint>? Upstreams { get; init; }

    /// <summary>Where the last known records are kept, so that a restart without the API still answers; null keeps none.</summary>
    public string? CacheDirectory { get; init; }

    /// <summary>Where the node's proxy shares its failure detector's verdicts.</summary>
    public string VerdictPath { get; init; } = VerdictFile.DefaultPath;

    /// <summary>Where node-local DNS reports failing queries. The server runs it; null reports nothing.</summary>
    public NodeProblemReporter? Problems { get; init; }

    /// <summary>Seconds for which clients may keep answers about the cluster. Short, since answers come from memory and endpoints come and go.</summary>
    public int Ttl { get; init; } = 5;

    /// <summary>Seconds for which clients may remember that a name does not exist.</summary>
    public int NegativeTtl { get; init; } = 5;

    /// <summary>For how long an answer from outside may be kept.</summary>
    public TimeSpan CacheTtl { get; init; } = TimeSpan.FromSeconds(30);
}
