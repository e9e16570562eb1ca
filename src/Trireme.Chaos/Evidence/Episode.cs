namespace Trireme.Chaos.Evidence;

/// <summary>A fault as it happened. Times are seconds of the <see cref="RunClock"/>.</summary>
/// <param name="Fault">Its name.</param>
/// <param name="Machines">Whom it hit.</param>
/// <param name="Harm">What it does by its nature, to these machines in this cluster.</param>
/// <param name="Began">When it was injected.</param>
/// <param name="Ended">When it was taken back.</param>
/// <param name="Whole">When the cluster was whole again; null if it was not within <paramref name="BoundSeconds"/>.</param>
/// <param name="BoundSeconds">How long after <paramref name="Ended"/> it may take.</param>
/// <param name="Notes">What was chosen or noticed on the way: "lost 30 % of packets".</param>
public sealed record Episode(string Fault, IReadOnlyList<string> Machines, Harm Harm, double Began, double Ended, double? Whole, double BoundSeconds, IReadOnlyList<string> Notes);

/// <summary>A fault that did not come about.</summary>
/// <param name="Fault">Its name.</param>
/// <param name="Began">When it was tried, in seconds of the <see cref="RunClock"/>.</param>
/// <param name="Why">For people.</param>
public sealed record MissedFault(string Fault, double Began, string Why);

/// <summary>What a fault does by its nature, and no cluster can be blamed for.</summary>
[Flags]
public enum Harm
{
    None = 0,

    /// <summary>Containers of the machines that are hit may end, or be started anew.</summary>
    Containers = 1,

    /// <summary>The machines that are hit cannot be reached, or not well: what runs on them does not answer.</summary>
    Reach = 2,

    /// <summary>It hits more machines than the cluster claims to bear: answers may stop, but never be wrong.</summary>
    BeyondTolerance = 4,

    /// <summary>The machines that are hit tell a wrong time.</summary>
    Clock = 8,
}
