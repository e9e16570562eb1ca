using System.Net;
using Trireme.Api;
using Trireme.Client.LeaderElection;
using Trireme.Component.Reachability;

namespace Trireme.Ingress;

/// <summary>What a replica needs to know.</summary>
public sealed record IngressOptions
{
    /// <summary>Name of the node on whose network it runs.</summary>
    public required string NodeName { get; init; }

    /// <summary>The node's address: the replica listens there.</summary>
    public required IPAddress NodeAddress { get; init; }

    /// <summary>The domain under which <c>auth-url</c> names Services.</summary>
    public string ClusterDomain { get; init; } = ClusterDefaults.Domain;

    /// <summary>The API's virtual IP, which <c>auth-url</c> may not reach on any node.</summary>
    public IPAddress? VirtualIP { get; init; }

    /// <summary>Where it notes its ports and what it serves; null chooses the ports anew at each start.</summary>
    public string? StateFolder { get; init; }

    /// <summary>Key by which what it serves is kept there, made when missing; with null it is kept in memory only, and a start waits for the API.</summary>
    public string? SecretsKeyFile { get; init; }

    /// <summary>How long a start waits for the API before it serves what was kept.</summary>
    public TimeSpan ApiPatience { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>Port of <c>/readyz</c> and <c>/metrics</c> on the loopback address. It is open only while there is something to serve.</summary>
    public int HealthPort { get; init; } = Ports.IngressHealthz;

    /// <summary>Where the node's proxy shares its failure detector's verdicts.</summary>
    public string VerdictPath { get; init; } = VerdictFile.DefaultPath;

    /// <summary>Null if no certificates are ordered.</summary>
    public AcmeOptions? Acme { get; init; }

    /// <summary>Gets a line for each request; null for no log.</summary>
    public Stream? AccessLog { get; init; }

    /// <summary>How long it serves on after it has begun to say that it is not ready, so that the address can move first.</summary>
    public TimeSpan ShutdownDelay { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>How long requests that run get to finish when their port closes.</summary>
    public TimeSpan ShutdownGrace { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Of the replica that writes Services and statuses.</summary>
    public LeaderElectionOptions Election { get; init; } = new() { Name = ClusterDefaults.IngressLease };

    /// <summary>Where an address that the API names is on this machine. The API takes no loopback addresses, and tests have no others.</summary>
    internal Func<IPEndPoint, IPEndPoint> Locate { get; init; } = static address => address;

    /// <summary>Resolves the host of an <c>auth-url</c>.</summary>
    internal Func<string, CancellationToken, Task<IPAddress[]>> Resolve { get; init; } = System.Net.Dns.GetHostAddressesAsync;
}
