using System.Runtime.InteropServices;

namespace Trireme.Ingress.Backends;

// Turns tries into evidence. Open ones are watched, because a hung replica ends none.
internal sealed partial class OutlierDetector
{
    private const double MaxRetryBudget = 20;
    private const double RetriesPerRequest = 0.2;

    // Healthy workers are recycled too, which breaks all their old streams at once.
    private static readonly TimeSpan s_youngStream = TimeSpan.FromSeconds(30);

    private readonly Dictionary<IProxiedRequest, OpenTry> _open = [];
    private readonly Dictionary<IProxiedRequest, OpenTry> _overdue = [];
    private readonly AnswerTimes _times = new();
    private SessionFailures? _sessions;
    private double _retryBudget = MaxRetryBudget;
    private long _failedSinceServed;
    private TimeSpan _failingSince;
    private long _failures;
    private ulong _servedKinds;
    private bool _hasNewFailure;

    /// <summary>Whether the latest results of the replicas in rotation are all failures.</summary>
    public bool IsFailing => Volatile.Read(ref _failedSinceServed) >= OutlierPolicy.TimeoutsInARow;

    /// <summary>Whether failures since the last call ask for a new order of the replicas.</summary>
    public bool TakeNewFailure() => _hasNewFailure && Interlocked.Exchange(ref _hasNewFailure, false);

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

    /// <summary>Closes a try, if it is still open.</summary>
    public void End(IProxiedRequest request, Outcome outcome)
    {
        lock (_lock)
        {
            var now = Now;
            if (_open.Remove(request, out var open))
            {
                _releases.Count(open.Member, outcome);
                if (outcome == Outcome.Abandoned)
                {
                    var hadTime = !request.IsUploading && _times.HadTime(open.Member, request.Kind, open.Since, now);
                    outcome = hadTime && !request.IsStreaming ? Outcome.Timeout : Outcome.Unknown;
                }

                Settle(request, open, outcome, now);
                RecordForSessions(request, open.Member, outcome, now);
            }
            else if (_overdue.Remove(request, out open))
            {
                outcome = outcome == Outcome.Abandoned && !request.IsStreaming ? Outcome.Timeout : outcome;
                _releases.Count(open.Member, outcome);
                if (open.CountedAsServed && outcome == Outcome.Error && now - open.Since < s_youngStream)
                {
                    Settle(request, open, outcome, now);
                }

                RecordForSessions(request, open.Member, outcome, now);
            }
        }
    }

    /// <summary>Learns how long a kind of request takes. Called when the headers of a good response arrive.</summary>
    public void ObserveAnswer(IProxiedRequest request)
    {
        lock (_lock)
        {
            var isOpen = _open.TryGetValue(request, out var open) || _overdue.TryGetValue(request, out open);
            if (isOpen && open.Member.Ejection is null)
            {
                _times.Observe(open.Member, request.Kind, open.Since, Now);
            }
        }
    }

    /// <summary>Whether there is budget for a retry. Only retries that fail use it up.</summary>
    public bool HasRetryBudget => Volatile.Read(ref _retryBudget) >= 1;

    // Only final results count: a session does not leave its replica for a late answer, or for a poll that it gave up.
    private void RecordForSessions(IProxiedRequest request, Member member, Outcome outcome, TimeSpan now)
    {
        var isUnanswered = outcome == Outcome.Timeout && !_times.IsSlowAtTimes(request.Kind);
        if (outcome == Outcome.Served)
        {
            member.SessionFailuresInARow = 0;
            member.Ejection?.RecordAnswer();
            _servedKinds |= RequestKind.SetOf(request.Kind);
            _sessions?.AddServed(request.Kind, now);
        }
        else if (request.IsPinned && (outcome == Outcome.Error || isUnanswered))
        {
            (_sessions ??= new()).AddFailure(member, request, now);
        }
    }

    private void SettleOverdue(TimeSpan now)
    {
        foreach (var (request, open) in _open)
        {
            var limit = request.IsStreaming ? _times.UsualLimitOf(request.Kind) : _times.LimitOf(request.Kind);
            if (request.IsUploading && !request.IsStreaming)
            {
                CollectionsMarshal.GetValueRefOrNullRef(_open, request) = open with { Since = now };
            }
            else if (now - open.Since >= limit)
            {
                _open.Remove(request);
                _overdue[request] = open with { CountedAsServed = request.IsStreaming };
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
            // A session's requests need not be of the kinds that the replica has to prove itself with.
            if (!isPinned || !isServed)
            {
                member.NextTrial = ejection.RecordTrial(isServed, now);
            }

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

        // Two replicas can only swap. Swapping after every failure would give every third request to the same one.
        _hasNewFailure |= _inRotation.Length != 2 || ++_failures % 2 == 0;
        if (!isPinned && _evidence.IsComparable(kind))
        {
            member.ExtendStreak(outcome);
        }
    }

    private readonly record struct OpenTry(
        Member Member,
        Ejection? Ejection,
        TimeSpan Since,
        bool CountedAsServed = false
    );
}
