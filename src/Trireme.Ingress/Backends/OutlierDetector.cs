namespace Trireme.Ingress.Backends;

/// <summary>Takes the replicas of a Service port out of rotation that fail what others serve. Thread-safe.</summary>
internal sealed partial class OutlierDetector(TimeProvider time, IngressSwitches switches)
{
    // About a second, for the siblings' results to arrive. Reviews are counted so that a stall here adds nothing.
    private const int ReviewsBeforeEjection = 8;
    private const int FailuresOfAnOutage = 6;

    private static readonly TimeSpan s_outage = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_probation = TimeSpan.FromMinutes(2);

    private readonly Lock _lock = new();
    private readonly Evidence _evidence = new();
    private readonly ReleaseComparison _releases = new();
    private readonly HashSet<Member> _ejectedOrOnProbation = [];
    private readonly long _started = time.GetTimestamp();
    private Dictionary<Target, Member> _members = [];
    private volatile Member[] _inRotation = [];
    private volatile Member[] _ejected = [];

    public Member[] InRotation => _inRotation;

    public Member[] Ejected => _ejected;

    private TimeSpan Now => time.GetElapsedTime(_started);

    /// <summary>Sets the ready replicas. A new pod does not inherit the record of its address.</summary>
    public void Set(Target[] ready)
    {
        lock (_lock)
        {
            var known = _members;
            _members = ready.ToDictionary(
                target => target,
                target => known.TryGetValue(target, out var old) && old.Pod?.Uid == target.Pod?.Uid ? old : new(target)
            );
            if (!known.Values.ToHashSet().SetEquals(_members.Values))
            {
                _ejectedOrOnProbation.IntersectWith(_members.Values);
                _releases.Set(_members.Values, Now);
                Regroup();
            }
        }
    }

    /// <summary>Counts overdue requests, and ejects or readmits a replica. Called eight times a second.</summary>
    public EjectionNotice? Review()
    {
        lock (_lock)
        {
            if (_open.Count == 0 && _evidence.IsEmpty && _ejectedOrOnProbation.Count == 0)
            {
                return null;
            }

            var now = Now;
            SettleOverdue(now);
            Readmit(now);
            return EjectOutlier(now) ?? FollowUp(now);
        }
    }

    /// <inheritdoc cref="ReleaseNotice"/>
    public ReleaseNotice? ReviewReleases()
    {
        lock (_lock)
        {
            return _releases.Review(Now);
        }
    }

    /// <summary>An ejected replica that is to get this request as a trial, if one is due.</summary>
    public Target? TakeTrial(IProxiedRequest request)
    {
        if (_ejected.Length == 0)
        {
            return null;
        }

        lock (_lock)
        {
            foreach (var member in _ejected)
            {
                member.Ejection!.CountRequest(1.0 / _ejected.Length, Now);
            }

            return TakeDue(request);
        }
    }

    /// <summary>Whether there is evidence that a replica is broken while its siblings serve this kind of request.</summary>
    public bool IsAtFault(Target target, int kind)
    {
        lock (_lock)
        {
            if (!_members.TryGetValue(target, out var member) || !_evidence.IsComparable(kind))
            {
                return false;
            }

            if (member.Ejection is not null)
            {
                return true;
            }

            var (own, siblings, _) = _evidence.Compare(member);
            return OutlierPolicy.Judge(own, siblings, member.HasStreak, Now < member.ProbationEnds) == Standing.Outlier;
        }
    }

    /// <summary>Whether the sessions of a replica stay with it, although it may be ejected.</summary>
    public bool KeepsSessions(Member member) => member.Ejection?.KeepsSessions(Now) != false;

    /// <summary>Whether any replica has served this kind of request, even late or for a session.</summary>
    public bool HasServed(int kind) => RequestKind.IsIn(kind, Volatile.Read(ref _servedKinds));

    /// <summary>Whether a session's request should go to a sibling of its replica.</summary>
    public bool FailsSession(Target target, IProxiedRequest request)
    {
        lock (_lock)
        {
            return switches.Ejects
                && _members.TryGetValue(target, out var member)
                && _sessions?.ShouldLeave(member, request, Now) == true;
        }
    }

    private static int CountReachable(Member[] members) => members.Count(static member => member.Target.IsHealthy);

    private Target? TakeDue(IProxiedRequest request)
    {
        var now = Now;
        foreach (var member in _ejected)
        {
            if (member.Ejection!.Accepts(request, now) && now >= member.NextTrial && member.Target.IsHealthy)
            {
                // One at a time: the result comes before this, and sets the next time.
                member.NextTrial = now + (2 * _times.LimitOf(request.Kind));
                return member.Target;
            }
        }

        return null;
    }

    private EjectionNotice? EjectOutlier(TimeSpan now)
    {
        if (_evidence.IsEmpty)
        {
            return null;
        }

        _evidence.Fade(_inRotation, now);
        foreach (var member in _inRotation)
        {
            var (own, siblings, failedKinds) = _evidence.Compare(member);
            var isOnProbation = now < member.ProbationEnds;
            var standing = OutlierPolicy.Judge(own, siblings, member.HasStreak, isOnProbation);
            member.SuspectReviews = standing == Standing.Normal ? 0 : member.SuspectReviews + 1;
            var hasLasted = isOnProbation || member.SuspectReviews > ReviewsBeforeEjection;
            var isDue = switches.Ejects && standing == Standing.Outlier && hasLasted;
            if (!isDue || !member.Target.IsHealthy || !KeepsHalf(ejecting: 1))
            {
                continue;
            }

            // A replica that fails only some paths would pass a test with the others.
            var failsEverything = member.HasStreak && own.Served < 1 && !isOnProbation;
            member.Relapses = isOnProbation ? member.Relapses + 1 : 0;
            member.Ejection = new(failsEverything ? _evidence.ServedKinds : failedKinds, member.Relapses, now)
            {
                IsForTimeouts = member.LastFailure == Outcome.Timeout,
            };
            Regroup();
            _ejectedOrOnProbation.Add(member);
            return new EjectionNotice(member, member.History.Eject(now));
        }

        return null;
    }

    private EjectionNotice? FollowUp(TimeSpan now)
    {
        foreach (var member in _ejectedOrOnProbation)
        {
            if (member.Ejection is { } ejection && member.History.TakeFailing(ejection.FailedAt))
            {
                return new EjectionNotice(member, ReplicaChange.Failing);
            }

            if (member.Ejection is null && now >= member.ProbationEnds)
            {
                _ejectedOrOnProbation.Remove(member);
                return member.History.Recover() ? new EjectionNotice(member, ReplicaChange.Recovered) : null;
            }
        }

        return null;
    }

    private void Readmit(TimeSpan now)
    {
        var areSiblingsFailing = _failedSinceServed >= FailuresOfAnOutage && now - _failingSince >= s_outage;
        var isNeeded = _ejected.Length > 0 && (areSiblingsFailing || !KeepsHalf(ejecting: 0));
        foreach (var member in _ejected)
        {
            if (!switches.Ejects || member.Ejection!.IsOver(now))
            {
                Readmit(member, now);
                return;
            }
        }

        if (isNeeded)
        {
            Readmit(_ejected[0], now);
        }
    }

    private void Readmit(Member member, TimeSpan now)
    {
        (member.Ejection, member.NextTrial, member.ProbationEnds) = (null, now, now + s_probation);
        Regroup();
    }

    // If overload is the cause, each ejection makes the next replica fail.
    private bool KeepsHalf(int ejecting) =>
        CountReachable(_inRotation) - ejecting >= CountReachable(_ejected) + ejecting;

    private void Regroup()
    {
        _ejected = [.. _members.Values.Where(member => member.Ejection is not null)];
        _inRotation = [.. _members.Values.Where(member => member.Ejection is null)];
        _evidence.Clear(_inRotation);
    }
}
