using Trireme.Primitives;

namespace Trireme.Kubelet.Eviction;

/// <summary>Paces a guard, so that its next check comes before a fast pod could use up what is left.</summary>
internal static class Headroom
{
    private const long BytesPerMillisecond = 4 << 20;

    /// <summary>The time to the next check. A second or more ends on the shared tick.</summary>
    public static TimeSpan Pause(long bytes, TimeSpan shortest, TimeSpan longest)
    {
        var milliseconds = Math.Clamp(
            bytes / BytesPerMillisecond,
            (long)shortest.TotalMilliseconds,
            (long)longest.TotalMilliseconds
        );
        var latest = TimeSpan.FromMilliseconds(milliseconds);
        var onTick = milliseconds < 1000 ? latest : Polling.Align(TimeSpan.FromSeconds(milliseconds / 1000));

        // One earlier tick keeps the phase, where cutting the pause would lose it for good.
        return onTick > latest ? onTick - Polling.Tick : onTick;
    }
}
