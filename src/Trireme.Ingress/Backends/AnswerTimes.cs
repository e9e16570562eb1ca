namespace Trireme.Ingress.Backends;

/// <summary>Learns how long each kind of request may take on a healthy replica. Not thread-safe.</summary>
internal sealed class AnswerTimes
{
    private const int LateFactor = 4;
    private const float MaxLimitSeconds = 300;

    // Slow requests that are rarer than this hardly ever reach one replica several times in a row.
    private const int PromptAnswersToForget = 100;

    // With each late answer, so that one very slow request does not set the limit for good.
    private const float SlowDecay = 0.9f;

    private readonly Timing[] _kinds = new Timing[RequestKind.Count];
    private TimeSpan _answeredAt;

    /// <summary>Four times the usual time, and at least a second.</summary>
    public TimeSpan UsualLimitOf(int kind) => TimeSpan.FromSeconds(Math.Max(1, _kinds[kind].LimitSeconds));

    /// <summary>When an answer is late.</summary>
    public TimeSpan LimitOf(int kind)
    {
        var slowLimit = Math.Min(MaxLimitSeconds, 2 * _kinds[kind].SlowSeconds);
        return TimeSpan.FromSeconds(Math.Max(UsualLimitOf(kind).TotalSeconds, slowLimit));
    }

    /// <summary>Whether healthy replicas are slow with it at times, as with a long poll or a report.</summary>
    public bool IsSlowAtTimes(int kind) => _kinds[kind].SlowSeconds > 0;

    /// <summary>Whether a replica should have answered a request that its client gives up now.</summary>
    public bool HadTime(Member member, int kind, TimeSpan began, TimeSpan now)
    {
        var wasSilent = member.AnsweredAt <= began && now - began >= UsualLimitOf(kind);
        return wasSilent || now - began >= LimitOf(kind) / LateFactor;
    }

    public void Observe(Member member, int kind, TimeSpan began, TimeSpan now)
    {
        ref var timing = ref _kinds[kind];
        var (took, limit) = (now - began, UsualLimitOf(kind));
        if (took >= limit)
        {
            timing.AddLate(member, (float)took.TotalSeconds, wasOvertaken: _answeredAt > began);
        }
        else if (took < limit / 2)
        {
            timing.AddPrompt(member);
        }

        // Steps down are larger, so the limit follows the faster answers and a slow replica cannot raise it.
        var step = LateFactor * took > limit ? 1.25 : 0.7;
        timing.LimitSeconds = Math.Min(MaxLimitSeconds, (float)(limit.TotalSeconds * step));
        _answeredAt = member.AnsweredAt = now;
    }

    // A late answer is put down to its request, not its replica, if nothing else was answered meanwhile,
    // if the same replica then answers promptly, or if another one is late too.
    private struct Timing
    {
        private Member? _lateMember;
        private float _lateSeconds;
        private int _promptAnswers;

        public float LimitSeconds { get; set; }

        public float SlowSeconds { get; private set; }

        public void AddLate(Member member, float seconds, bool wasOvertaken)
        {
            if (_lateMember is not null && _lateMember != member)
            {
                Allow(Math.Min(seconds, _lateSeconds));
            }

            (_lateMember, _lateSeconds) = (member, seconds);
            if (!wasOvertaken)
            {
                Allow(seconds);
            }
        }

        public void AddPrompt(Member member)
        {
            if (_lateMember == member)
            {
                Allow(_lateSeconds);
                _lateMember = null;
            }
            else if (_lateMember?.Ejection is not null)
            {
                _lateMember = null;
            }

            if (SlowSeconds > 0 && ++_promptAnswers >= PromptAnswersToForget)
            {
                SlowSeconds = 0;
            }
        }

        private void Allow(float seconds) =>
            (SlowSeconds, _promptAnswers) = (Math.Max(SlowDecay * SlowSeconds, seconds), 0);
    }
}
