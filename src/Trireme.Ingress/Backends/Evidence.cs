namespace Trireme.Ingress.Backends;

/// <summary>The results of a Service port's replicas since failures began, by kind. Not thread-safe.</summary>
/// <remarks>Nothing is counted before the first failure, so that a good past cannot hide a new fault.</remarks>
internal sealed class Evidence
{
    private const int FailuresToFade = 48;
    private const int QuietRequestsPerMember = 15;

    private static readonly TimeSpan s_quiet = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_shortestHalfLife = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_longestHalfLife = TimeSpan.FromMinutes(5);

    private Tally[]? _totals;
    private double _failures;
    private long _servedSinceFailure;
    private TimeSpan _failedAt;
    private TimeSpan _fadedAt;

    public bool IsEmpty => _totals is null;

    /// <summary>The kinds that were ever served in time.</summary>
    public ulong ServedKinds { get; private set; }

    public void Add(Member member, int kind, bool isServed, TimeSpan now)
    {
        if (isServed)
        {
            ServedKinds |= RequestKind.SetOf(kind);
            _servedSinceFailure++;
        }
        else
        {
            _fadedAt = IsEmpty ? now : _fadedAt;
            _totals ??= new Tally[RequestKind.Count];
            (_failures, _servedSinceFailure, _failedAt) = (_failures + 1, 0, now);
        }

        if (_totals is not null)
        {
            var result = isServed ? new Tally(1, 0) : new Tally(0, 1);
            _totals[kind] += result;
            (member.Results ??= new Tally[RequestKind.Count])[kind] += result;
        }
    }

    /// <summary>False for what no replica serves in time, such as a broken path or a long poll.</summary>
    public bool IsComparable(int kind)
    {
        var total = _totals?[kind] ?? default;
        return total.Served >= 0.5 || (total.Failed <= 1 && RequestKind.IsIn(kind, ServedKinds));
    }

    public (Tally Own, Tally Siblings, ulong FailedKinds) Compare(Member member)
    {
        var (own, all, failedKinds) = (default(Tally), default(Tally), 0UL);
        if (_totals is not null && member.Results is { } results)
        {
            for (var kind = 0; kind < RequestKind.Count; kind++)
            {
                if (IsComparable(kind))
                {
                    own += results[kind];
                    all += _totals[kind];
                    failedKinds |= results[kind].Failed >= 0.5 ? RequestKind.SetOf(kind) : 0;
                }
            }
        }

        return (own, all - own, failedKinds);
    }

    /// <summary>Halves old results, and drops all once the failures have stopped.</summary>
    public void Fade(Member[] members, TimeSpan now)
    {
        var isQuiet = now - _failedAt >= s_quiet && _servedSinceFailure >= QuietRequestsPerMember * members.Length;
        if (isQuiet || now - _failedAt >= s_longestHalfLife)
        {
            Clear(members);
        }
        else if (now - _fadedAt >= (_failures >= FailuresToFade ? s_shortestHalfLife : s_longestHalfLife))
        {
            (_failures, _fadedAt) = (_failures / 2, now);
            Halve(_totals);
            Array.ForEach(members, static member => Halve(member.Results));
        }
    }

    /// <summary>Starts over. Replicas can be compared only over a period in which all were in rotation.</summary>
    public void Clear(Member[] members)
    {
        (_totals, _failures) = (null, 0);
        foreach (var member in members)
        {
            (member.Results, member.SuspectReviews) = (null, 0);
            member.EndStreak();
        }
    }

    private static void Halve(Span<Tally> tallies)
    {
        for (var i = 0; i < tallies.Length; i++)
        {
            tallies[i] *= 0.5;
        }
    }
}
