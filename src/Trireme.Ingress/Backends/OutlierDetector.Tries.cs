using System.Runtime.InteropServices;

namespace Trireme.Ingress.Backends;

// Turns tries into evidence. Open ones are watched, because a hung replica ends none.
internal sealed partial class OutlierDetector
{
    private const int LateFactor = 4;
    private const double MaxRetryBudget = 20;
    private const double RetriesPerRequest = 0.2;
    private const float MaxLimitSeconds = 300;

    private readonly Dictionary<IProxiedRequest, OpenTry> _open = [];
    private readonly Dictionary<IProxiedRequest, Member> _overdue = [];
    private readonly float[] _limitSeconds = new float[RequestKind.Count];
    private double _retryBudget = MaxRetryBudget;
    private long _failedSinceServed;
    private TimeSpan _failingSince;
    private volatile bool _hasDoubts;
    private bool _hasNewFailure;

    /// <summary>Whether the latest results of the replicas in rotation are all failures.</summary>
    public bool IsFailing => Volatile.Read(ref _failedSinceServed) >= OutlierPolicy.TimeoutsInARow;

    /// <summary>Whether a try has failed since the last call.</summary>
    public bool TakeNewFailure() => _hasNewFailure && Interlocked.Exchange(ref _hasNewFailure, false);

    /// <summary>When an answer is late: after four times the usual time for its kind, and at least a second.</summary>
    public TimeSpan LimitOf(int kind) => TimeSpan.FromSeconds(Math.Max(1, _limitSeconds[kind]));

    /// <summary>Opens a try, which <see cref="End"/> must close.</summary>
    public void Begin(IProxiedRequest request, Target target)
    {
        lock (_lock)
        {
            _retryBudget = Math.Min(MaxRetryBudget, _retryBudget + (request.Tries == 1 ? RetriesPerRequest : 0));
            if (_members.TryGetValue(target, out var member))
            {
                _open[request] = new OpenTry(member, member.Ejection, Now);
            }
        }
    }

    /// <summary>Closes a try. Returns false if it was counted before, as an overdue one is.</summary>
    public bool End(IProxiedRequest request, Outcome outcome)
    {
        lock (_lock)
        {
            if (!_open.Remove(request, out var open))
            {
                if (_overdue.Remove(request, out var member))
                {
                    _releases.Count(
                        member,
                        outcome == Outcome.Abandoned && !request.IsStreaming ? Outcome.Timeout : outcome
                    );
                }

                return false;
            }

            _releases.Count(open.Member, outcome);
            var now = Now;
            if (outcome == Outcome.Abandoned)
            {
                var hadTime = !request.IsUploading && now - open.Since >= LimitOf(request.Kind) / LateFactor;
                outcome = hadTime && !request.IsStreaming ? Outcome.Timeout : Outcome.Unknown;
            }

            Settle(request, open, outcome, now);
            return true;
        }
    }

    /// <summary>Takes the result of the copy that <see cref="TakeCopy"/> asked for.</summary>
    public void EndCopy(Target target, int kind, Outcome outcome)
    {
        lock (_lock)
        {
            if (_members.TryGetValue(target, out var member))
            {
                member.NextTrial = Now;
                Record(member, kind, outcome, isPinned: false, Now);
            }
        }
    }

    /// <summary>Learns how long a kind of request takes. Races lose a step, which does no harm.</summary>
    public void ObserveLatency(int kind, TimeSpan took)
    {
        // Steps down are larger, so the limit follows the faster answers and a slow replica cannot raise it.
        var limit = LimitOf(kind);
        var step = LateFactor * took > limit ? 1.25 : 0.7;
        _limitSeconds[kind] = Math.Min(MaxLimitSeconds, (float)(limit.TotalSeconds * step));
    }

    /// <summary>Whether there is budget for a retry. Only retries that fail use it up.</summary>
    public bool HasRetryBudget => Volatile.Read(ref _retryBudget) >= 1;

    /// <summary>Whether an error response is worth a retry. A session does not leave its replica for one.</summary>
    public bool MaySucceedElsewhere(IProxiedRequest request, Target failed)
    {
        lock (_lock)
        {
            return request.IsPinned
                ? _members.GetValueOrDefault(failed)?.FailsSessions == true
                : !_evidence.FailsEverywhere(request.Kind);
        }
    }

    private void SettleOverdue(TimeSpan now)
    {
        foreach (var (request, open) in _open)
        {
            if (request.IsUploading && !request.IsStreaming)
            {
                CollectionsMarshal.GetValueRefOrNullRef(_open, request) = open with { Since = now };
            }
            else if (now - open.Since >= LimitOf(request.Kind))
            {
                _open.Remove(request);
                _overdue[request] = open.Member;
                Settle(request, open, request.IsStreaming ? Outcome.Served : Outcome.Timeout, now);
            }
        }
    }

    private void Settle(IProxiedRequest request, OpenTry open, Outcome outcome, TimeSpan now)
    {
        if (request.Tries > 1 && outcome is Outcome.Error or Outcome.Timeout)
        {
            _retryBudget = Math.Max(-MaxRetryBudget, _retryBudget - 1);
        }

        var member = open.Member;
        var isCurrent = member.Ejection == open.Ejection && _members.GetValueOrDefault(member.Target) == member;
        if (isCurrent && outcome != Outcome.Unknown)
        {
            Record(member, request.Kind, outcome, request.IsPinned, now);
        }
    }

    private void Record(Member member, int kind, Outcome outcome, bool isPinned, TimeSpan now)
    {
        var isServed = outcome == Outcome.Served;
        member.HasJustFailed = !isServed;
        if (member.Ejection is { } ejection)
        {
            member.NextTrial = ejection.RecordTrial(isServed, now);
            return;
        }

        // With a session cookie, a client could aim all its bad requests at one replica.
        if (!isPinned)
        {
            _evidence.Add(member, kind, isServed, now);
        }

        if (isServed)
        {
            _failedSinceServed = 0;
            member.EndStreak();
            return;
        }

        _failingSince = _failedSinceServed++ == 0 ? now : _failingSince;
        _hasNewFailure = true;
        if (isPinned)
        {
            member.CountSessionFailure();
            _hasDoubts |= member.FailsSessions;
        }
        else if (_evidence.IsComparable(kind))
        {
            member.ExtendStreak(outcome);
        }
    }

    private readonly record struct OpenTry(Member Member, Ejection? Ejection, TimeSpan Since);
}
