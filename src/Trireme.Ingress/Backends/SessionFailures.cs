namespace Trireme.Ingress.Backends;

/// <summary>Finds the sessions whose replica fails them while its siblings work. Not thread-safe.</summary>
/// <remarks>A client with a cookie chooses its replica, so its failures may move no session but its own.</remarks>
internal sealed class SessionFailures
{
    private const int MaxRemembered = 1024;

    private static readonly TimeSpan s_memory = TimeSpan.FromMinutes(1);

    private readonly Dictionary<(int Session, int Kind), (Member Member, TimeSpan At)> _latest = [];
    private readonly TimeSpan[] _servedAt = new TimeSpan[RequestKind.Count];

    public void AddServed(int kind, TimeSpan now) => _servedAt[kind] = now;

    public void AddFailure(Member member, IProxiedRequest request, TimeSpan now)
    {
        // An outage or a path that is broken everywhere counts once.
        var hasSiblingServed = _servedAt[request.Kind] > member.SessionFailedAt;
        if (member.SessionFailuresInARow == 0 || hasSiblingServed)
        {
            member.SessionFailuresInARow++;
            member.SessionFailedAt = now;
        }

        if (_latest.Count >= MaxRemembered)
        {
            _latest.Clear();
        }

        // A failure on a sibling replaces the entry, which sends the session back to its own replica.
        _latest[(request.Session, request.Kind)] = (member, now);
    }

    public bool ShouldLeave(Member member, IProxiedRequest request, TimeSpan now) =>
        member.SessionFailuresInARow >= OutlierPolicy.FailuresInARow
        && _latest.TryGetValue((request.Session, request.Kind), out var failure)
        && failure.Member == member
        && now - failure.At < s_memory;
}
