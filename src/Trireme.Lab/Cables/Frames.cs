namespace Trireme.Lab.Cables;

/// <summary>Some of the frames that cross the switch.</summary>
public sealed class Frames
{
    private Frames(params string[] matches) => Matches = matches;

    /// <summary>Every frame.</summary>
    public static Frames All { get; } = new("");

    /// <summary>All but those by which neighbours find each other: without them, what is cut one way would soon be cut both ways.</summary>
    public static Frames ButNeighbourDiscovery { get; } = new("ether type ip", "ether type ip6 meta l4proto != ipv6-icmp");

    /// <summary>In the words of nft; a frame is meant if one of them holds.</summary>
    internal IReadOnlyList<string> Matches { get; }

    /// <summary>So many of a hundred, by chance.</summary>
    public static Frames Percent(int percent) => new($"numgen random mod 100 < {percent}");

    /// <summary>Those whose packet has more bytes than this.</summary>
    public static Frames LongerThan(int bytes) => new($"meta length > {bytes}");

    /// <summary>Those from and to a port of TCP.</summary>
    public static Frames OfPort(int port) => new($"tcp sport {port}", $"tcp dport {port}");
}

/// <summary>One direction between two ends of the switch. An end is a machine's name, or <see cref="Host"/>.</summary>
public readonly record struct Way(string From, string To)
{
    /// <summary>The host's end, where clients are.</summary>
    public const string Host = "host";

    /// <summary>From each of some ends to each of others.</summary>
    public static IEnumerable<Way> Towards(IEnumerable<string> from, IEnumerable<string> to) => from.SelectMany(_ => to, (one, other) => new Way(one, other)).Where(w => w.From != w.To);

    /// <summary>The same, there and back.</summary>
    public static IEnumerable<Way> Between(IEnumerable<string> some, IEnumerable<string> others) => Towards(some, others).Union(Towards(others, some));
}
