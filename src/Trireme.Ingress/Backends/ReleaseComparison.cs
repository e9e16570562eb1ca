using Trireme.Api.Models.Core.V1;

namespace Trireme.Ingress.Backends;

/// <summary>A new release fails more requests than the pods before it did.</summary>
/// <param name="Pod">One of its pods.</param>
/// <param name="Own">Its latest results.</param>
/// <param name="Before">Those of its predecessors.</param>
internal sealed record ReleaseNotice(ObjectReference Pod, Tally Own, Tally Before);

/// <summary>The results of the pods of one ReplicaSet. Not thread-safe.</summary>
internal sealed class Release(Tally baseline, TimeSpan appeared)
{
    private const int Memory = 2000;
    private const int MinBaseline = 20;
    private const int MinFailures = 5;
    private const int RequestsToAcquit = 200;
    private const int RequestsToRecover = 10;

    // A new pod may fail its first requests, so one bad period does not count.
    private const int BadPeriods = 2;

    private static readonly TimeSpan s_minPeriod = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_watch = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan s_recoveryTime = TimeSpan.FromSeconds(30);

    // During a node failure the Deployment controller puts its verdict off, and afterwards it needs a new notice.
    private static readonly TimeSpan s_watchWhileFailing = TimeSpan.FromMinutes(30);

    // After 25 events about a pod, only one in five minutes is written.
    private static readonly TimeSpan s_noticeInterval = TimeSpan.FromSeconds(30);

    private Tally _period;
    private Tally _others;
    private TimeSpan _periodBegan = appeared;
    private int _badPeriods;
    private TimeSpan _nextNotice;
    private TimeSpan? _servingSince;
    private long _servedInARow;

    /// <summary>Its last few thousand results.</summary>
    public Tally Recent { get; private set; }

    /// <summary>When it last served beside another release.</summary>
    public TimeSpan RolledOut { get; set; } = appeared;

    public ObjectReference? Pod { get; set; }

    /// <param name="result">Of one request.</param>
    /// <param name="isOwn">False if another release of the Service got it.</param>
    public void Count(Tally result, bool isOwn)
    {
        if (!isOwn)
        {
            _others += result;
            return;
        }

        _period += result;
        (_servedInARow, _servingSince) = result.Failed > 0 ? (0, null) : (_servedInARow + 1, _servingSince);
        Recent = (Recent.Total < Memory ? Recent : Recent * 0.5) + result;
    }

    public ReleaseNotice? Review(TimeSpan now)
    {
        // With little traffic, the failures of a past outage would otherwise add to much later ones.
        _servingSince ??= now;
        if (_badPeriods > 0 && _servedInARow >= RequestsToRecover && now - _servingSince >= s_recoveryTime)
        {
            (_period, _others, _periodBegan, _badPeriods) = (default, default, now, 0);
        }

        var watch = _badPeriods > 0 ? s_watchWhileFailing : s_watch;
        if (baseline.Total < MinBaseline || now - RolledOut > watch || now - _periodBegan < s_minPeriod)
        {
            return null;
        }

        var own = _period;
        var othersFailToo = _others.Failed > 1 && 2 * _others.FailureRate >= own.FailureRate;
        var isBad =
            own.Failed >= MinFailures
            && !othersFailToo
            && OutlierPolicy.Judge(own, baseline, hasStreak: false, isOnProbation: false) == Standing.Outlier;
        if (isBad || othersFailToo || own.Total >= RequestsToAcquit)
        {
            (_period, _others, _periodBegan, _badPeriods) = (default, default, now, isBad ? _badPeriods + 1 : 0);
        }

        if (!isBad || _badPeriods < BadPeriods || now < _nextNotice)
        {
            return null;
        }

        _nextNotice = now + s_noticeInterval;
        return new(Pod!, own, baseline);
    }
}

/// <summary>Groups the replicas of a Service port by release. Not thread-safe.</summary>
/// <remarks>Ejection compares replicas that serve at the same time, and has nothing to compare once all are new.</remarks>
internal sealed class ReleaseComparison
{
    // What the API server appends to a ReplicaSet's name.
    private const int PodSuffixLength = 5;

    private Dictionary<string, Release> _releases = [];
    private Tally _baseline;

    public void Set(IEnumerable<Member> members, TimeSpan now)
    {
        // With Recreate, the old pods are gone before a new one is ready.
        var known = _releases;
        _baseline =
            known.Count == 0 ? _baseline : known.Values.Aggregate(default(Tally), (sum, one) => sum + one.Recent);
        _releases = [];
        foreach (var member in members.Where(member => member.Pod?.Name?.Length > PodSuffixLength))
        {
            var name = member.Pod!.Name![..^PodSuffixLength];
            member.Release = _releases[name] = _releases.GetValueOrDefault(name)
                ?? known.GetValueOrDefault(name)
                ?? new(_baseline, now);
            member.Release.Pod = member.Pod;
            member.Release.RolledOut = known.Count > 1 ? now : member.Release.RolledOut;
        }
    }

    /// <summary>Takes the final result of a try. An answer that is only late counts as served.</summary>
    public void Count(Member member, Outcome outcome)
    {
        if (outcome is not (Outcome.Served or Outcome.Error or Outcome.Timeout))
        {
            return;
        }

        foreach (var release in _releases.Values)
        {
            release.Count(outcome == Outcome.Served ? new(1, 0) : new(0, 1), isOwn: release == member.Release);
        }
    }

    public ReleaseNotice? Review(TimeSpan now)
    {
        foreach (var release in _releases.Values)
        {
            if (release.Review(now) is { } notice)
            {
                return notice;
            }
        }

        return null;
    }
}
