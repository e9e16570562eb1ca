using Trireme.Api.Volumes;

namespace Trireme.Volumes.Controllers;

/// <summary>Decides how many deleted volumes are erased for space, so that no more go than are needed.</summary>
/// <remarks>
/// Ceph tells a volume's size only by reading it, and reports freed space late. So volumes go in rounds with a pause
/// between them, and each round takes twice as many as the last.
/// </remarks>
internal sealed class ErasurePace(TimeProvider time)
{
    // Old volumes in the trash must not be the cause of the warning that storage is filling up.
    private const int ShortPercent = StorageUsage.WarningPercent - 5;
    private const int MaxRound = 1024;

    private static readonly TimeSpan s_pause = TimeSpan.FromMinutes(1);

    // Time to notice a mistake.
    private static readonly TimeSpan s_minAge = TimeSpan.FromHours(1);

    private bool _isCritical;
    private int _round = 1;
    private int _allowed;
    private long? _erasedAt;

    /// <param name="percent">How full the fullest disk is.</param>
    public void BeginSweep(int percent)
    {
        (_isCritical, _allowed) = (percent >= StorageUsage.CriticalPercent, 0);
        if (percent < ShortPercent)
        {
            (_round, _erasedAt) = (1, null);
            return;
        }

        if (_erasedAt is { } last)
        {
            if (time.GetElapsedTime(last) < s_pause)
            {
                return;
            }

            (_round, _erasedAt) = (Math.Min(_round * 2, MaxRound), null);
        }

        _allowed = _round;
    }

    /// <summary>Whether a volume has to go. Ask for the oldest first.</summary>
    public bool TryTake(DateTimeOffset deleted)
    {
        if (_isCritical)
        {
            return true;
        }

        if (_allowed == 0 || time.GetUtcNow() - deleted < s_minAge)
        {
            return false;
        }

        (_allowed, _erasedAt) = (_allowed - 1, time.GetTimestamp());
        return true;
    }
}
