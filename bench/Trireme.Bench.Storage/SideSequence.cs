namespace Trireme.Bench.Storage;

internal enum Traffic
{
    All,

    /// <summary>What is sent to Ceph's ports.</summary>
    Ceph,

    /// <summary>The same, answered with an ICMP error.</summary>
    CephRejected,
    AllButCeph,

    /// <summary>What is sent to Ceph's ports, answered with a TCP reset.</summary>
    CephReset,

    /// <summary>Everything, answered as by a machine on which nothing listens.</summary>
    AllReset,
}

/// <summary>Traffic that is dropped on the way from one site to another.</summary>
internal sealed record Cut(string From, string To, Traffic Traffic = Traffic.All)
{
    public static List<Cut> BothWays(string site, string other, Traffic traffic = Traffic.All) =>
        [new(site, other, traffic), new(other, site, traffic)];

    public override string ToString() => Traffic == Traffic.All ? $"{From}>{To}" : $"{From}>{To} ({Traffic})";
}

/// <summary>The faults that hold for a while.</summary>
internal sealed record SideStep(IReadOnlyList<string> Off, IReadOnlyList<string> Hung, IReadOnlyList<Cut> Cuts)
{
    public TimeSpan Duration { get; init; }

    public override string ToString()
    {
        string[] faults =
        [
            .. Off.Select(site => $"{site} off"),
            .. Hung.Select(site => $"{site} hung"),
            .. Cuts.Select(cut => $"cut {cut}"),
        ];
        return $"{(faults.Length == 0 ? "no fault" : string.Join(", ", faults))} for {Duration.TotalSeconds} s";
    }
}

/// <summary>Draws overlapping faults from a seed. Each step begins or ends one.</summary>
internal static class SideSequence
{
    // Before a verdict, before Ceph reacts, while pods move, and after they have moved.
    private static readonly int[] s_seconds = [1, 4, 8, 13, 24];

    public static List<SideStep> Of(int seed, IReadOnlyList<string> sides)
    {
        var random = new Random(seed);
        List<SideStep> steps = [];
        List<SideStep> active = [];
        for (var left = random.Next(3, 5); left > 0; left--)
        {
            var endsOne = active.Count > 0 && random.Next(4) < active.Count;
            if (endsOne)
            {
                active.RemoveAt(random.Next(active.Count));
            }
            else
            {
                active.Add(DrawFault(random, sides));
            }

            List<string> off = [.. active.SelectMany(fault => fault.Off).Distinct()];
            List<string> hung = [.. active.SelectMany(fault => fault.Hung).Except(off)];
            var duration = TimeSpan.FromSeconds(s_seconds[random.Next(s_seconds.Length)]);
            steps.Add(new(off, hung, [.. active.SelectMany(fault => fault.Cuts).Distinct()]) { Duration = duration });
        }

        return steps;
    }

    private static SideStep DrawFault(Random random, IReadOnlyList<string> sides)
    {
        var index = random.Next(2);
        var (side, other) = (sides[index], sides[1 - index]);
        var link = Cut.BothWays(side, other);
        var toWitness = Cut.BothWays(side, SideNetwork.Witness);
        return random.Next(10) switch
        {
            0 or 1 => new([side], [], []),
            2 => new([], [side], []),
            3 => new([SideNetwork.Witness], [], []),
            4 or 5 => new([], [], link),
            6 => new([], [], [link[0]]),
            7 => new([], [], toWitness),

            // Clients still reach the side, so a second writer would show.
            8 => new([], [], [.. link, .. toWitness]),
            _ => new([], [], Cut.BothWays(side, other, random.Next(2) == 0 ? Traffic.Ceph : Traffic.AllButCeph)),
        };
    }
}
