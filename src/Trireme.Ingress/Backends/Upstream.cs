namespace Trireme.Ingress.Backends;

/// <summary>One port of a Service: the targets that it has now. Thread-safe.</summary>
internal sealed class Upstream
{
    /// <summary>Requests and streams at a time, so that a Service that hangs cannot take all connections of the process.</summary>
    private const int MaxRequests = 16384;

    private volatile Target[] _ready = [];
    private volatile Target[] _leaving = [];
    private uint _turn;
    private int _requests;

    public IEnumerable<Target> Targets => _ready.Concat(_leaving);

    public bool IsEmpty => _ready.Length + _leaving.Length == 0;

    /// <summary>The target of a session, while it is ready and healthy.</summary>
    public Target? Find(string? session)
    {
        foreach (var target in session is null ? [] : _ready)
        {
            if (target.Id == session && target.IsHealthy)
            {
                return target;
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
        _leaving = leaving;
    }

    /// <summary>Counts a request in, to be counted out by <see cref="Leave"/> in any case; false when they are too many.</summary>
    public bool Enter() => Interlocked.Increment(ref _requests) <= MaxRequests;

    public void Leave() => Interlocked.Decrement(ref _requests);

    /// <summary>A healthy target, and another than the one that has just failed, as far as there is one: a try is better than a certain error. Null when there is none at all.</summary>
    public Target? Pick(Target? failed = null)
    {
        var turn = Interlocked.Increment(ref _turn);
        var (ready, leaving) = (_ready, _leaving);
        return Healthy(ready, turn, failed) ?? Healthy(leaving, turn, failed) ?? (failed is { IsHealthy: true } ? failed : Any(ready, turn, failed) ?? Any(leaving, turn, failed) ?? failed);
    }

    // In turns, but of two neighbours the one that owes fewer answers: a slow one gets less.
    private static Target? Healthy(Target[] targets, uint turn, Target? failed)
    {
        Target? first = null;
        for (var i = 0u; i < targets.Length; i++)
        {
            var target = targets[(turn + i) % (uint)targets.Length];
            if (target == failed || !target.IsHealthy)
            {
                continue;
            }

            if (first is not null)
            {
                return target.Waiting < first.Waiting ? target : first;
            }

            first = target;
            if (first.Waiting == 0)
            {
                break;
            }
        }

        return first;
    }

    private static Target? Any(Target[] targets, uint turn, Target? failed) => targets.Length == 0 ? null
        : targets[turn % (uint)targets.Length] is var target && target != failed ? target
        : targets.Length > 1 ? targets[(turn + 1) % (uint)targets.Length] : null;
}
