using System.Net;

namespace Trireme.Proxy.Services;

/// <summary>Ports of this machine at which its ingress proxy serves Services with source ranges: who came there directly would not be asked where he is from. Pure.</summary>
/// <param name="Ports">The ports; open only to what a Service has led there.</param>
/// <param name="Machines">Who may come all the same: what a Service of another machine leads here bears that machine's address, and replicas try each other.</param>
public sealed record BackDoors(IReadOnlyCollection<int> Ports, IReadOnlyCollection<IPAddress> Machines)
{
    /// <summary>Those of all rules of a node; null when there is none. Never a port outside the ingress's: a tenant may write any into a slice.</summary>
    public static BackDoors? Of(IEnumerable<ServicePortRule> rules, IReadOnlySet<IPAddress> machines) =>
        rules.Where(r => r.GuardsEveryWay).SelectMany(r => r.ExternalBackends).Where(b => machines.Contains(b.Address) && b.Port - Api.Ports.FirstOfIngress is >= 0 and < Api.Ports.CountOfIngress)
            .Select(b => b.Port).ToHashSet() is { Count: > 0 } ports ? new(ports, machines) : null;
}
