using Trireme.Chaos.Evidence;

namespace Trireme.Chaos.Observers;

/// <summary>When an episode may be the reason of something.</summary>
internal static class Excuses
{
    /// <summary>Violations that are told of one invariant.</summary>
    public const int Told = 5;

    /// <summary>A cluster is whole when its nodes are ready; their containers start, and are reported, up to so many seconds later.</summary>
    public const double Aftermath = 30;

    /// <summary>Whether it or its aftermath went on at any time between two moments. One from which the cluster did not recover never ends.</summary>
    public static bool Touches(this Episode episode, double from, double to) => to >= episode.Began && from <= (episode.Whole ?? double.PositiveInfinity) + Aftermath;

    /// <summary>Whether it does one of these harms to a machine.</summary>
    public static bool Harms(this Episode episode, string? machine, Harm harms) => (episode.Harm & harms) != 0 && episode.Machines.Contains(machine);

    /// <summary>What was done to the cluster around then.</summary>
    public static IReadOnlyList<Line> Around(this IEnumerable<Episode> episodes, double from, double to) =>
        [.. episodes.Where(e => e.Touches(from, to)).TakeLast(24).Select(e => new Line(e.Began, e.Ended, "chaos", $"{e.Fault} on {string.Join(", ", e.Machines)}"))];
}
