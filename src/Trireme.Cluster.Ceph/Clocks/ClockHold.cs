using System.Globalization;

namespace Trireme.Cluster.Clocks;

/// <summary>Decides whether this machine's monitor stays stopped because of its clock. It does no I/O.</summary>
/// <remarks>
/// Monitors compare the leader's lease with their own wall clock. One that is ahead stalls its clients, and a leader
/// that is behind stalls the other monitors. Either is still worth more than no quorum.
/// </remarks>
internal sealed class ClockHold
{
    /// <summary>A monitor that is over 1.4 s ahead finds the leader's lease expired before it is renewed.</summary>
    public static readonly TimeSpan MaxSkew = TimeSpan.FromSeconds(1);

    /// <summary>A hold ends once the clock is this close to a peer's.</summary>
    public static readonly TimeSpan Tolerance = MaxSkew / 2;

    // Rounds are 3 s apart. They are counted, so that the time which the monitor takes to exit is left out.
    private const int RoundsForElection = 4;
    private const int RoundsOnTrial = 10;
    private const int RoundsUntilRetry = 40;

    private int _heldRounds;
    private int _roundsWithoutQuorum;
    private int _backoffRounds;

    /// <summary>Why the monitor must stay stopped; null if it may run.</summary>
    public string? Cause { get; private set; }

    /// <param name="peers">An entry for each other monitor, which is null if its machine did not answer.</param>
    /// <param name="mayBegin">False while automation is paused.</param>
    public void Observe(IReadOnlyList<PeerClock?> peers, bool mayBegin)
    {
        var inQuorum = peers.OfType<PeerClock>().Where(peer => peer.IsInQuorum).ToList();
        if (Cause is null)
        {
            _backoffRounds = Math.Max(_backoffRounds - 1, 0);
            var isDispensable = peers.Count >= 2 && inQuorum.Count == peers.Count;
            if (mayBegin && _backoffRounds == 0 && isDispensable && IsOutlier(inQuorum))
            {
                (Cause, _heldRounds, _roundsWithoutQuorum) = (Describe(inQuorum[0].MinOffset), 0, 0);
            }

            return;
        }

        _heldRounds++;
        _roundsWithoutQuorum = inQuorum.Count > 0 ? 0 : _roundsWithoutQuorum + 1;
        if (peers.Count < 2 || peers.Any(peer => peer?.IsWithin(Tolerance) == true))
        {
            Cause = null;
        }
        else if (_roundsWithoutQuorum >= RoundsForElection)
        {
            // If the hold itself cost the quorum, the next one probably would too.
            (Cause, _backoffRounds) = (null, _heldRounds <= RoundsOnTrial ? RoundsUntilRetry : 0);
        }
    }

    // The peers must agree, so that no two machines can each find themselves wrong.
    private static bool IsOutlier(List<PeerClock> peers) =>
        peers.TrueForAll(peer => peer.IsBeyond(MaxSkew))
        && peers.Max(peer => peer.MaxOffset) - peers.Min(peer => peer.MinOffset) < MaxSkew;

    private static string Describe(TimeSpan offset) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"its clock was {offset.Duration().TotalSeconds:0} s {(offset > TimeSpan.Zero ? "behind" : "ahead of")} the other monitors'"
        );
}
