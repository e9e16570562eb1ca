using System.Net;

namespace Trireme.Cluster.Links;

/// <summary>The state of the search for another way to an unreachable peer. It advances once a second.</summary>
internal sealed record Detour
{
    /// <summary>How long a working detour outlasts the fault, so that a flapping link stalls volumes once.</summary>
    public const int HoldRounds = 60;

    /// <summary>Probes in a row that the peer has not answered.</summary>
    public int Misses { get; private init; }

    /// <summary>Grows each time that the next relay is to be tried.</summary>
    public int Attempt { get; private init; }

    /// <summary>Whether the peer has answered while the direct link was broken.</summary>
    public bool Works { get; private init; }

    private int ReachableRounds { get; init; }

    /// <summary>The next state, or null once traffic should take the direct link.</summary>
    public Detour? Next(bool isUnreachable, bool hasAnswered)
    {
        if (!isUnreachable)
        {
            var isHeld = Works && hasAnswered && ReachableRounds < HoldRounds;
            return isHeld ? this with { ReachableRounds = ReachableRounds + 1 } : null;
        }

        if (hasAnswered)
        {
            return new() { Attempt = Attempt, Works = true };
        }

        // A peer that no relay has reached is probably off, and may stay off for days.
        var misses = Misses + 1;
        var triesNextRelay = misses is 4 or 8 or 12 || misses % 60 == 0;
        return new() { Misses = misses, Attempt = triesNextRelay ? Attempt + 1 : Attempt };
    }

    public IPAddress? RelayAmong(IReadOnlyList<IPAddress> relays) =>
        relays.Count == 0 ? null : relays[Attempt % relays.Count];
}
