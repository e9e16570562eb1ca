using Trireme.Api.Models.Core.V1;

namespace Trireme.Ingress.Backends;

/// <summary>A ready replica of one Service port, with its recent results.</summary>
/// <remarks>Written under the lock of <see cref="OutlierDetector"/>. The balancer tolerates stale reads.</remarks>
internal sealed class Member(Target target)
{
    private int _failuresInARow;
    private int _timeoutsInARow;

    public Target Target => target;

    public ObjectReference? Pod { get; } = target.Pod;

    public Release? Release { get; set; }

    /// <summary>By kind of request; null while there are none.</summary>
    public Tally[]? Results { get; set; }

    /// <summary>For how many reviews in a row it has done worse than its siblings.</summary>
    public int SuspectReviews { get; set; }

    /// <summary>Null while it is in rotation.</summary>
    public Ejection? Ejection { get; set; }

    /// <summary>How often in a row it was ejected again while on probation.</summary>
    public int Relapses { get; set; }

    public TimeSpan ProbationEnds { get; set; }

    /// <summary>When its latest good response began.</summary>
    public TimeSpan AnsweredAt { get; set; }

    public TimeSpan NextTrial { get; set; }

    public EjectionHistory History => field ??= new();

    public Outcome LastFailure { get; private set; }

    public bool HasStreak =>
        _failuresInARow >= OutlierPolicy.FailuresInARow || _timeoutsInARow >= OutlierPolicy.TimeoutsInARow;

    /// <summary>Whether its latest request failed, whoever was at fault.</summary>
    public bool HasJustFailed { get; set; }

    public bool MayBeFailing => HasJustFailed || SuspectReviews > 0;

    public bool MayBeHung => _timeoutsInARow > 0 && SuspectReviews > 0;

    /// <summary>See <see cref="SessionFailures"/>. Any request that it serves ends the row.</summary>
    public int SessionFailuresInARow { get; set; }

    public TimeSpan SessionFailedAt { get; set; }

    public void EndStreak() => (_failuresInARow, _timeoutsInARow) = (0, 0);

    public void ExtendStreak(Outcome failure)
    {
        LastFailure = failure;
        _failuresInARow++;
        _timeoutsInARow = failure == Outcome.Timeout ? _timeoutsInARow + 1 : 0;
    }
}
