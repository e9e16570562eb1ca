using System.Numerics;

namespace Trireme.Proxy.Detection;

/// <summary>Notices that a path has become slow. One that always was, as to a remote site, is normal.</summary>
internal sealed class PathDelay
{
    /// <summary>Milliseconds: two steps of the detector's clock, which cannot measure less.</summary>
    public const int LateAfter = 2 * FailureDetector.StepInterval;

    // Of the last 32 replies.
    private const int SlowFrom = 28;
    private const int SlowUntil = 16;
    private const int FastUntil = 4;

    private uint _lateReplies = uint.MaxValue;
    private bool _wasFast;

    public bool IsSlow { get; private set; }

    public void Record(long roundTrip)
    {
        _lateReplies = (_lateReplies << 1) | (roundTrip >= LateAfter ? 1u : 0);
        var late = BitOperations.PopCount(_lateReplies);
        _wasFast |= late <= FastUntil;
        IsSlow = _wasFast && late >= (IsSlow ? SlowUntil + 1 : SlowFrom);
    }
}
