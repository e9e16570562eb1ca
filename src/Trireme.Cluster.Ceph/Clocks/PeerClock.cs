namespace Trireme.Cluster.Clocks;

/// <summary>A peer's clock is ahead of this machine's by an offset between the two bounds.</summary>
internal sealed record PeerClock(TimeSpan MinOffset, TimeSpan MaxOffset)
{
    /// <summary>Whether the peer said that its monitor is in a quorum. It is not asked while the clocks agree.</summary>
    public bool IsInQuorum { get; init; }

    /// <summary>Whether the clocks certainly differ by less than this.</summary>
    public bool IsWithin(TimeSpan limit) => MinOffset > -limit && MaxOffset < limit;

    /// <summary>Whether the clocks certainly differ by more than this.</summary>
    public bool IsBeyond(TimeSpan limit) => MinOffset > limit || MaxOffset < -limit;
}
