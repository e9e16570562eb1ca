namespace Trireme.Ingress.Backends;

/// <summary>One port of a Service: the targets that it has now. Thread-safe.</summary>
internal sealed class Upstream(string service, TimeProvider time, Random random, IngressSwitches switches)
{
    /// <summary>Requests and streams at a time, so that a Service that hangs cannot take all connections of the process.</summary>
    private const int MaxRequests = 16384;

    private volatile Target[] _ready = [];
    private volatile Target[] _leaving = [];
    private uint _turn;
    private uint _shift;
    private uint _lastResortTurn;
    private int _requests;

    /// <summary><c>NAMESPACE/NAME</c>.</summary>
    public string Service => service;

    public OutlierDetector Outliers { get; } = new(time, switches);

    public RetryCounts Retries { get; } = new(time);

    public IngressSwitches Switches { get; } = switches;

    public IEnumerable<Target> Targets => _ready.Concat(_leaving);

    public bool IsEmpty => _ready.Length + _leaving.Length == 0;

    public bool IsReady(Target target) => Array.IndexOf(_ready, target) >= 0;

    /// <summary>The target of a session, while it is ready, healthy and not known to fail.</summary>
    public Target? Find(string? session)
    {
        foreach (var member in session is null ? [] : Outliers.InRotation)
        {
            if (member.Target.Id == session && member.Target.IsHealthy)
            {
                return member.Target;
            }
        }

        foreach (var member in session is null ? [] : Outliers.Ejected)
        {
            if (member.Target.Id == session && member.Target.IsHealthy && Outliers.KeepsSessions(member))
            {
                return member.Target;
            }
        }

        return null;
    }

    /// <param name="ready">Those that are ready.</param>
    /// <param name="leaving">Those that terminate and still serve: they get requests when no other can.</param>
    public void Set(Target[] ready, Target[] leaving)
    {
        // One that passes from one list to the other is in either at any moment.
        _leaving = [.. leaving, .. ready];
        _ready = ready;
        Outliers.Set(ready);
        _leaving = leaving;
    }

    /// <summary>Counts a request in, to be counted out by <see cref="Leave"/> in any case; false when they are too many.</summary>
    public bool Enter() => Interlocked.Increment(ref _requests) <= MaxRequests;

    public void Leave() => Interlocked.Decrement(ref _requests);

    /// <summary>The target for the first try of a request. Null when there is none at all.</summary>
    public Target? PickFor(IProxiedRequest request) => Outliers.TakeTrial(request) ?? Balance(avoidsHung: false) ?? LastResort(null);

    /// <summary>The session's own target, unless that keeps failing this client while its siblings work.</summary>
    public Target PickForSession(IProxiedRequest request, Target pinned)
    {
        if (!Outliers.FailsSession(pinned, request) || SiblingOf(pinned) is not { } sibling)
        {
            return pinned;
        }

        Retries.Add(pinned, RetryCause.FailingSession);
        return sibling;
    }

    /// <summary>A healthy target, and another than the one that has just failed, as far as there is one: a try is better than a certain error. Null when there is none at all.</summary>
    public Target? Pick(Target? failed = null) => (failed is null ? Balance(avoidsHung: true) : SiblingOf(failed)) ?? LastResort(failed);

    /// <summary>The next healthy target in rotation, so that each retry goes to a new one. It uses no turn, which would bring the failed one's closer.</summary>
    public Target? SiblingOf(Target failed)
    {
        var members = Outliers.InRotation;
        var position = 0;
        while (position < members.Length && members[position].Target != failed)
        {
            position++;
        }

        for (var i = 1; i <= members.Length; i++)
        {
            var member = members[(position + i) % members.Length];
            if (member.Target != failed && member.Target.IsHealthy && !member.MayBeHung)
            {
                return member.Target;
            }
        }

        return null;
    }

    private static Target? Next(Target[] targets, uint turn, Target? failed, bool mustBeHealthy)
    {
        for (var i = 0u; i < targets.Length; i++)
        {
            var target = targets[(turn + i) % (uint)targets.Length];
            if (target != failed && (!mustBeHealthy || target.IsHealthy))
            {
                return target;
            }
        }

        return null;
    }

    // In turns, but of two neighbours the one that owes fewer answers: a slow one gets less.
    private Target? Balance(bool avoidsHung)
    {
        var members = Outliers.InRotation;
        var turn = NextTurn(members.Length);
        Target? first = null;
        for (var i = 0u; i < members.Length; i++)
        {
            var member = members[(turn + i) % (uint)members.Length];
            var target = member.Target;

            // One that fails quickly owes few answers, and must not win its neighbour's turn by that.
            if (!target.IsHealthy || (avoidsHung && member.MayBeHung) || (first is not null && member.MayBeFailing))
            {
                continue;
            }

            if (first is not null)
            {
                return target.Waiting < first.Waiting ? target : first;
            }

            // Only further requests can tell a hung replica from one slow request.
            first = target;
            if (first.Waiting == 0 || (member.MayBeHung && first.Waiting < OutlierPolicy.TimeoutsInARow))
            {
                break;
            }
        }

        return first;
    }

    // After a failure the next round starts elsewhere. Otherwise a client whose every third request is bad would always hit the same of three replicas.
    private uint NextTurn(int count)
    {
        var turn = Interlocked.Increment(ref _turn);
        if (count > 1 && turn % count == 0 && Outliers.TakeNewFailure())
        {
            lock (random)
            {
                _shift += (uint)random.Next(1, count);
            }
        }

        return turn + _shift;
    }

    private Target? LastResort(Target? failed)
    {
        var (ready, leaving, turn) = (_ready, _leaving, Interlocked.Increment(ref _lastResortTurn));
        return Next(leaving, turn, failed, mustBeHealthy: true)
            ?? (failed is { IsHealthy: true } ? failed : null)
            ?? Next(ready, turn, failed, mustBeHealthy: true)
            ?? Next(ready, turn, failed, mustBeHealthy: false)
            ?? Next(leaving, turn, failed, mustBeHealthy: false)
            ?? failed;
    }
}
