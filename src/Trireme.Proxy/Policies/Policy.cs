using System.Security.Cryptography;
using System.Text;
using Trireme.Api.Models;
using Trireme.Api.Selectors;

namespace Trireme.Proxy.Policies;

/// <summary>Whose word counts first.</summary>
internal enum Tier
{
    Admin,
    Namespace,
    Baseline,
}

/// <summary>What becomes of a connection that a rule is about.</summary>
internal enum Verdict
{
    Allow,
    Deny,

    /// <summary>The next tier decides.</summary>
    Pass,
}

/// <summary>A policy of any of the four kinds.</summary>
/// <param name="Source">The object, for events.</param>
/// <param name="Tier">Its tier.</param>
/// <param name="Priority">Within the tier the lowest comes first.</param>
/// <param name="Subject">The pods that it is about.</param>
/// <param name="Ingress">Its rules for what comes, in order; null when it says nothing of that.</param>
/// <param name="Egress">Its rules for what goes, likewise.</param>
/// <param name="Complaints">What of it is not acted on.</param>
internal sealed record Policy(
    IKubernetesObject Source, Tier Tier, long Priority, PodSelection Subject, IReadOnlyList<PolicyRule>? Ingress, IReadOnlyList<PolicyRule>? Egress, IReadOnlyList<string> Complaints);

/// <summary>Connections with any of these peers, to any of these ports.</summary>
/// <param name="Verdict">What becomes of them.</param>
/// <param name="Peers">Null for everybody.</param>
/// <param name="Ports">Null for all ports and protocols.</param>
internal sealed record PolicyRule(Verdict Verdict, Peers? Peers, PortChoice? Ports);

/// <summary>The other ends of connections.</summary>
internal sealed record Peers(IReadOnlyList<PodSelection> Pods, AddressSet Networks, IReadOnlyList<LabelRequirements> Nodes)
{
    /// <summary>The same for all who select their pods in the same words.</summary>
    public string PodsKey { get; } = Digest.Of(Pods.Select(p => p.Key));
}

/// <summary>Ports by their numbers, and by the names that pods give them.</summary>
internal sealed record PortChoice(IReadOnlyList<PortRange> Numbers, IReadOnlySet<PortName> Names)
{
    /// <summary>The same for all who ask for the same names.</summary>
    public string NamesKey { get; } = Digest.Of(Names.Select(n => $"{n.Protocol}/{n.Name}"));

    /// <summary>For nft: a match for each range. Not sets without names: the kernel takes the longer for one of those the more there are, and seconds for some thousands.</summary>
    public IReadOnlyList<string> NumberMatches { get; } = [.. Numbers.GroupBy(n => n.Protocol).OrderBy(g => g.Key, StringComparer.Ordinal).SelectMany(g => Matches(g.Key, g))];

    /// <summary>What nft calls a protocol of the API; null for one that there is not.</summary>
    public static string? ProtocolOf(string? name) => name switch
    {
        null or "" or "TCP" => "tcp",
        "UDP" => "udp",
        "SCTP" => "sctp",
        _ => null,
    };

    private static IEnumerable<string> Matches(string protocol, IEnumerable<PortRange> ports) =>
        new AddressSet(ports.Select(p => new AddressRange(false, (uint)p.First, (uint)p.Last))).Ranges
            .Select(r => r.First == r.Last ? $"{protocol} dport {r.First}" : $"{protocol} dport {r.First}-{r.Last}");
}

/// <summary>Ports from the first to the last, both included, of a protocol as nft calls it.</summary>
internal readonly record struct PortRange(string Protocol, int First, int Last)
{
    /// <summary>Null unless these are ports.</summary>
    public static PortRange? Of(string? protocol, long? first, long? last) =>
        protocol is not null && first >= 0 && first <= last && last <= ushort.MaxValue ? new PortRange(protocol, (int)first, (int)last) : null;
}

/// <summary>A port by its name; without a protocol it is of whichever the pod says.</summary>
internal readonly record struct PortName(string? Protocol, string Name);

/// <summary>Pods by their labels, in one namespace or, when that is null, in those with certain labels.</summary>
internal sealed record PodSelection(string? Namespace, LabelRequirements Namespaces, LabelRequirements Pods)
{
    public static PodSelection All { get; } = new(null, LabelRequirements.Everything, LabelRequirements.Everything);

    public static PodSelection None { get; } = new(null, LabelRequirements.Nothing, LabelRequirements.Nothing);

    /// <summary>The same for all in the same words.</summary>
    public string Key { get; } = Digest.Of([Namespaces.MatchesNothing || Pods.MatchesNothing ? "" : $"{Namespace} {Spell(Namespaces)} / {Spell(Pods)}"]);

    /// <summary>How many texts may have to be compared to judge one pod or namespace.</summary>
    public long Weight { get; } = 1 + Namespaces.Requirements.Concat(Pods.Requirements).Sum(r => 1L + r.Values.Count);

    // With lengths, so that no value can be made to read as another's selector: namespaces share sets by their keys.
    private static string Spell(LabelRequirements selector) =>
        string.Join(' ', selector.Requirements.Select(r => $"{(int)r.Operator}({string.Concat(r.Values.Prepend(r.Key).Select(text => $"{text.Length}:{text}"))})"));
}

/// <summary>Names for the kernel that are made of what a thing is. No text of an object gets into a script but through this.</summary>
internal static class Digest
{
    /// <summary>Whatever the order of the parts; long enough that nobody finds two things with one name.</summary>
    public static string Of(IEnumerable<string> parts) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\0', parts.Order(StringComparer.Ordinal)))).AsSpan(0, 16));
}
