namespace Trireme.Ingress.Backends;

/// <summary>The way back of an ejected replica: which requests may test it, and when it has passed.</summary>
/// <param name="kinds">The kinds of request that it has to serve.</param>
/// <param name="relapses">Each doubles the length of the test, so that a flapping replica stays out.</param>
/// <param name="began">When it was ejected.</param>
internal sealed class Ejection(ulong kinds, int relapses, TimeSpan began)
{
    private const int TrialsToPass = 10;
    private const int MaxDoublings = 3;

    // Keeps the requests that are lost in trials under 1 %.
    private const int RequestsPerLostTrial = 120;

    private static readonly TimeSpan s_pauseAfterFailure = TimeSpan.FromSeconds(5);

    // The requests that it failed may never come again.
    private static readonly TimeSpan s_anyRequestAfter = TimeSpan.FromMinutes(3);

    // Without requests there are no trials, as on a server that has lost the virtual IP, and its alert would never end.
    private static readonly TimeSpan s_idleLimit = TimeSpan.FromMinutes(2);

    // A garbage collection or a warm-up, after which the sessions in its memory are still there.
    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(10);

    private readonly TimeSpan _began = began;
    private TimeSpan _failedAt = began;
    private TimeSpan _requestedAt = began;
    private double _requestsSinceFailure;
    private int _passed;
    private bool _hasAnswered;

    public TimeSpan FailedAt => _failedAt;

    /// <summary>Whether it was ejected for late answers, and not for errors.</summary>
    public bool IsForTimeouts { get; init; }

    /// <summary>A trial may have begun a session. And a replica that is only slow is better than a lost login.</summary>
    public bool KeepsSessions(TimeSpan now) =>
        _passed > 0 || (IsForTimeouts && (_hasAnswered || now - _began < s_longestPause));

    public void RecordAnswer() => _hasAnswered = true;

    public bool IsOver(TimeSpan now) => _passed >= TrialsToPass || now - _requestedAt >= s_idleLimit;

    /// <param name="share">Ejected replicas share the allowance for lost trials.</param>
    /// <param name="now">When the Service got the request.</param>
    public void CountRequest(double share, TimeSpan now) =>
        (_requestsSinceFailure, _requestedAt) = (_requestsSinceFailure + share, now);

    public bool Accepts(IProxiedRequest request, TimeSpan now)
    {
        var isAffordable = _requestsSinceFailure >= RequestsPerLostTrial;
        return (isAffordable && RequestKind.IsIn(request.Kind, kinds)) || now - _failedAt >= s_anyRequestAfter;
    }

    /// <summary>Returns the time of the next trial.</summary>
    public TimeSpan RecordTrial(bool passed, TimeSpan now)
    {
        if (passed)
        {
            _passed++;
            return now + TimeSpan.FromSeconds(1 << Math.Min(relapses, MaxDoublings));
        }

        (_passed, _requestsSinceFailure, _failedAt) = (0, 0, now);
        return now + s_pauseAfterFailure;
    }
}
