using System.Net;
using System.Net.Sockets;

namespace Trireme.Cluster.Preflight;

/// <summary>Traffic that a host firewall must let through. A null property stands for any value.</summary>
internal sealed record Flow(string Purpose, AddressFamily Family)
{
    public const string Vrrp = "112";

    /// <summary>Whether it passes through the machine instead of ending there.</summary>
    public bool IsForwarded { get; init; }

    public string? Protocol { get; init; }

    public PortRange? Ports { get; init; }

    public int? SourcePort { get; init; }

    public IPNetwork? Source { get; init; }

    public IPNetwork? Destination { get; init; }

    public bool IsIPv6 => Family == AddressFamily.InterNetworkV6;

    /// <summary>Whether a firewall's CIDR or address includes a whole network.</summary>
    public static bool Includes(string rule, IPNetwork network) =>
        IPNetwork.TryParse(rule, out var range)
        && range.PrefixLength <= network.PrefixLength
        && range.Contains(network.BaseAddress);

    public static IPNetwork Only(IPAddress address) => new(address, address.GetAddressBytes().Length * 8);

    public static string Describe(IEnumerable<Flow> flows) =>
        string.Join(", ", flows.Select(f => f.Purpose).Distinct());
}

internal readonly record struct PortRange(int First, int Last)
{
    public string Format(char separator) => First == Last ? $"{First}" : $"{First}{separator}{Last}";

    /// <summary>Whether a firewall's port or range, such as <c>80:90</c> or <c>80-90</c>, includes this one.</summary>
    public bool IsWithin(string rule) =>
        rule.Split(':', '-') is var ends
        && int.TryParse(ends[0], out var first)
        && int.TryParse(ends[^1], out var last)
        && first <= First
        && Last <= last;
}
