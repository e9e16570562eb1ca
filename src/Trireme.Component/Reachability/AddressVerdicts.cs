using System.Net;
using Trireme.Primitives;

namespace Trireme.Component.Reachability;

/// <summary>The addresses and pod CIDRs of the nodes that traffic should avoid. Immutable.</summary>
public sealed class AddressVerdicts(IEnumerable<(IPNetwork Network, Verdict Verdict)> entries)
{
    private readonly (IPNetwork Network, Verdict Verdict)[] _entries =
    [
        .. entries.Where(entry => entry.Verdict != Verdict.Reachable),
    ];

    public static AddressVerdicts None { get; } = new([]);

    public bool IsEmpty => _entries.Length == 0;

    /// <summary>The unreachable addresses of nodes, without pod CIDRs.</summary>
    public IEnumerable<IPAddress> UnreachableHosts =>
        _entries
            .Where(entry => entry.Verdict == Verdict.Unreachable && entry.Network.LastOffset() == 0)
            .Select(entry => entry.Network.BaseAddress);

    /// <summary>Reads the output of <see cref="ToString"/>. Entries that it does not understand are ignored.</summary>
    public static AddressVerdicts Parse(string text)
    {
        var parsed = new List<(IPNetwork, Verdict)>();
        foreach (var entry in text.Split(',', StringSplitOptions.TrimEntries))
        {
            if (
                entry.Split('=') is [var cidr, var name]
                && IPNetwork.TryParse(cidr, out var network)
                && Enum.TryParse<Verdict>(name, out var verdict)
                && Enum.IsDefined(verdict)
            )
            {
                parsed.Add((network, verdict));
            }
        }

        return new(parsed);
    }

    /// <summary>Only the verdicts on the addresses of nodes.</summary>
    public AddressVerdicts WithoutPodNetworks() => new(_entries.Where(entry => entry.Network.LastOffset() == 0));

    public Verdict Of(IPAddress address)
    {
        foreach (var (network, verdict) in _entries)
        {
            if (network.Contains(address))
            {
                return verdict;
            }
        }

        return Verdict.Reachable;
    }

    public override string ToString() => string.Join(',', _entries.Select(entry => $"{entry.Network}={entry.Verdict}"));
}
